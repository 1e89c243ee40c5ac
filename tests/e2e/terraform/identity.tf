# Identity

resource "vault_identity_entity" "ann" {
  name     = "ann"
  policies = local.shrinking
  metadata = { round = var.round }
}

resource "vault_identity_entity" "bob" {
  name              = "bob"
  external_policies = true
}

resource "vault_identity_entity_policies" "it" {
  entity_id = vault_identity_entity.bob.id
  policies  = ["p${var.round}"]
  exclusive = false
}

resource "vault_identity_entity_alias" "it" {
  name            = "ann${var.round}"
  mount_accessor  = vault_auth_backend.userpass.accessor
  canonical_id    = vault_identity_entity.ann.id
  custom_metadata = { desk = "1" }
}

resource "vault_identity_group" "team" {
  name              = "team"
  policies          = local.shrinking
  member_entity_ids = [vault_identity_entity.ann.id]
  member_group_ids  = [vault_identity_group.external.id]
  metadata          = { round = var.round }
}

resource "vault_identity_group" "external" {
  name     = "external"
  type     = "external"
  policies = ["p${var.round}"]
}

resource "vault_identity_group" "open" {
  name                       = "open"
  external_policies          = true
  external_member_entity_ids = true
  external_member_group_ids  = true
}

resource "vault_identity_group_alias" "it" {
  name           = "staff${var.round}"
  mount_accessor = vault_jwt_auth_backend.it.accessor
  canonical_id   = vault_identity_group.external.id
}

resource "vault_identity_group_policies" "it" {
  group_id = vault_identity_group.open.id
  policies = ["p${var.round}"]
}

resource "vault_identity_group_member_entity_ids" "it" {
  group_id          = vault_identity_group.open.id
  member_entity_ids = [vault_identity_entity.bob.id]
  exclusive         = false
}

resource "vault_identity_group_member_group_ids" "it" {
  group_id         = vault_identity_group.open.id
  member_group_ids = [vault_identity_group.team.id]
}

data "vault_identity_entity" "it" {
  alias_id = vault_identity_entity_alias.it.id
}

data "vault_identity_group" "team" {
  group_name = vault_identity_group.team.name
}

data "vault_identity_group" "external" {
  alias_id = vault_identity_group_alias.it.id
}

resource "vault_identity_oidc" "it" {
  issuer = "https://vault${var.round}.example.com"
}

resource "vault_identity_oidc_key" "it" {
  name            = "services"
  rotation_period = 86400 * var.round
}

resource "vault_identity_oidc_role" "it" {
  name     = "service"
  key      = vault_identity_oidc_key.it.name
  ttl      = local.ttl
  template = "{\"name\": {{identity.entity.name}}}"
}

resource "vault_identity_oidc_key_allowed_client_id" "it" {
  key_name          = vault_identity_oidc_key.it.name
  allowed_client_id = vault_identity_oidc_role.it.client_id
}

resource "vault_identity_oidc_assignment" "it" {
  name       = "team"
  entity_ids = [vault_identity_entity.ann.id]
  group_ids  = [vault_identity_group.team.id]
}

resource "vault_identity_oidc_scope" "it" {
  name        = "groups"
  description = "round ${var.round}"
  template    = "{\"groups\": {{identity.entity.groups.names}}}"
}

resource "vault_identity_oidc_client" "it" {
  name          = "wiki"
  key           = vault_identity_oidc_key.it.name
  redirect_uris = ["https://wiki.example.com/back"]
  assignments   = [vault_identity_oidc_assignment.it.name]
  id_token_ttl  = local.ttl
}

resource "vault_identity_oidc_provider" "it" {
  name               = "company"
  issuer_host        = "vault.example.com"
  allowed_client_ids = [vault_identity_oidc_client.it.client_id]
  scopes_supported   = [vault_identity_oidc_scope.it.name]
}

data "vault_identity_oidc_client_creds" "it" {
  name = vault_identity_oidc_client.it.name
}

data "vault_identity_oidc_openid_config" "it" {
  name = vault_identity_oidc_provider.it.name
}

data "vault_identity_oidc_public_keys" "it" {
  name = vault_identity_oidc_provider.it.name
}
