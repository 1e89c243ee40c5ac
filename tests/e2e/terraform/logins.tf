# Logins

resource "vault_auth_backend" "approle" {
  type        = "approle"
  description = "round ${var.round}"
}

resource "vault_auth_backend" "userpass" {
  type = "userpass"
  path = "people"
  tune {
    default_lease_ttl            = "${var.round}h"
    max_lease_ttl                = "24h"
    listing_visibility           = "unauth"
    audit_non_hmac_response_keys = local.shrinking
  }
}

resource "vault_auth_backend" "kubernetes" {
  type = "kubernetes"
  path = "clusters/one"
}

resource "vault_auth_backend" "cert" {
  type = "cert"
}

resource "vault_auth_backend" "moved" {
  type = "userpass"
  path = "moved-${var.round}"
}

data "vault_auth_backend" "it" {
  path = vault_auth_backend.userpass.path
}

data "vault_auth_backends" "it" {
  type = vault_auth_backend.approle.type
}

resource "vault_generic_endpoint" "user" {
  path                 = "auth/${vault_auth_backend.userpass.path}/users/ann"
  ignore_absent_fields = true
  data_json            = jsonencode({ password = "s3cret", policies = ["app"], token_ttl = local.ttl })
}

resource "vault_approle_auth_backend_role" "it" {
  backend               = vault_auth_backend.approle.path
  role_name             = "app"
  token_policies        = ["app"]
  token_ttl             = local.ttl
  secret_id_ttl         = local.ttl
  secret_id_bound_cidrs = ["127.0.0.1/32"]
  token_bound_cidrs     = ["127.0.0.0/8"]
}

resource "vault_approle_auth_backend_role" "fixed" {
  backend    = vault_auth_backend.approle.path
  role_name  = "fixed"
  role_id    = "fixed-${var.round}"
  token_type = "batch"
}

data "vault_approle_auth_backend_role_id" "it" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.it.role_name
}

resource "vault_approle_auth_backend_role_secret_id" "it" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.it.role_name
  ttl       = 600
  metadata  = jsonencode({ host = "a" })
  cidr_list = ["127.0.0.1/32"]
}

resource "vault_approle_auth_backend_role_secret_id" "plain" {
  backend   = vault_auth_backend.approle.path
  role_name = vault_approle_auth_backend_role.fixed.role_name
}

resource "vault_approle_auth_backend_role_secret_id" "wrapped" {
  backend      = vault_auth_backend.approle.path
  role_name    = vault_approle_auth_backend_role.fixed.role_name
  wrapping_ttl = "1h"
}

resource "vault_approle_auth_backend_role_secret_id" "accessor" {
  backend               = vault_auth_backend.approle.path
  role_name             = vault_approle_auth_backend_role.fixed.role_name
  wrapping_ttl          = "1h"
  with_wrapped_accessor = true
}

resource "vault_approle_auth_backend_login" "it" {
  backend   = vault_auth_backend.approle.path
  role_id   = vault_approle_auth_backend_role.it.role_id
  secret_id = vault_approle_auth_backend_role_secret_id.it.secret_id
}

resource "vault_jwt_auth_backend" "it" {
  path                   = "jwt"
  bound_issuer           = "https://ci${var.round}.example.com"
  default_role           = "ci"
  jwt_validation_pubkeys = [trimspace(vault_transit_secret_backend_key.signing.keys[0].public_key)]
  tune {
    default_lease_ttl = "1h"
    max_lease_ttl     = "4h"
    token_type        = "default-service"
  }
}

resource "vault_jwt_auth_backend_role" "ci" {
  backend           = vault_jwt_auth_backend.it.path
  role_name         = "ci"
  role_type         = "jwt"
  user_claim        = "sub"
  bound_audiences   = ["vault"]
  bound_claims_type = "glob"
  bound_claims      = { ref = "main,release/*" }
  claim_mappings    = { ref = "ref" }
  token_policies    = ["app"]
  token_ttl         = local.ttl
}

resource "vault_jwt_auth_backend_role" "people" {
  backend               = vault_jwt_auth_backend.it.path
  role_name             = "people"
  user_claim            = "email"
  groups_claim          = "groups"
  oidc_scopes           = ["email"]
  allowed_redirect_uris = ["http://localhost:8250/oidc/callback"]
  token_policies        = ["app"]
  token_ttl             = local.ttl
}

resource "vault_kubernetes_auth_backend_config" "it" {
  backend              = vault_auth_backend.kubernetes.path
  kubernetes_host      = "https://127.0.0.1:644${var.round}"
  kubernetes_ca_cert   = vault_pki_secret_backend_root_cert.it.certificate
  disable_local_ca_jwt = true
}

resource "vault_kubernetes_auth_backend_role" "it" {
  backend                          = vault_auth_backend.kubernetes.path
  role_name                        = "app"
  bound_service_account_names      = ["app"]
  bound_service_account_namespaces = ["default"]
  audience                         = "vault"
  token_policies                   = ["app"]
  token_ttl                        = local.ttl
}

data "vault_kubernetes_auth_backend_config" "it" {
  backend = vault_kubernetes_auth_backend_config.it.backend
}

data "vault_kubernetes_auth_backend_role" "it" {
  backend   = vault_auth_backend.kubernetes.path
  role_name = vault_kubernetes_auth_backend_role.it.role_name
}

resource "vault_cert_auth_backend_role" "it" {
  backend              = vault_auth_backend.cert.path
  name                 = "hosts"
  certificate          = vault_pki_secret_backend_root_cert.it.certificate
  allowed_common_names = ["*.example.com"]
  token_policies       = ["app"]
  token_ttl            = local.ttl
}

resource "vault_token_auth_backend_role" "it" {
  role_name           = "jobs"
  allowed_policies    = ["app"]
  disallowed_policies = local.shrinking
  orphan              = true
  token_period        = local.ttl
  path_suffix         = "jobs"
}

resource "vault_token" "role" {
  role_name = vault_token_auth_backend_role.it.role_name
  policies  = [vault_policy.it.name]
}

resource "vault_token" "it" {
  policies     = [vault_policy.it.name]
  no_parent    = true
  renewable    = true
  ttl          = "${var.round}h"
  display_name = "job"
  metadata     = { purpose = "test" }
}

resource "vault_token" "wrapped" {
  policies     = [vault_policy.it.name]
  ttl          = "1h"
  wrapping_ttl = "1h"
}
