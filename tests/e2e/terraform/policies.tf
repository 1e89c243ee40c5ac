# Policies, quotas, audit

data "vault_policy_document" "it" {
  rule {
    path             = "kv1/${var.round}/*"
    capabilities     = ["read", "list", "update"]
    description      = "The application's"
    max_wrapping_ttl = "1h"
    allowed_parameter {
      key   = "*"
      value = []
    }
  }
}

resource "vault_policy" "it" {
  name   = "app"
  policy = data.vault_policy_document.it.hcl
}

resource "vault_password_policy" "it" {
  name   = "letters"
  policy = "length = ${20 * var.round}\nrule \"charset\" {\n charset = \"abcdefgh\"\n min-chars = 1\n}\n"
}

resource "vault_quota_rate_limit" "all" {
  name = "all"
  rate = 5000 * var.round

  # The provider refuses this unless the server reports Vault 1.20 or later.
  group_by = "ip"
}

resource "vault_quota_rate_limit" "mount" {
  name           = "mount"
  path           = "${vault_mount.kv1.path}/"
  rate           = 1000
  interval       = var.round
  block_interval = 5
}

resource "vault_quota_rate_limit" "role" {
  name = "role"
  path = "auth/${vault_auth_backend.approle.path}/"
  role = vault_approle_auth_backend_role.it.role_name
  rate = 100
}

resource "vault_quota_lease_count" "it" {
  name       = "leases"
  path       = "${vault_mount.database.path}/"
  max_leases = 100 * var.round
}

resource "vault_audit" "it" {
  type        = "file"
  description = "To a file"
  options     = { file_path = abspath("audit.jsonl") }
}

resource "vault_audit_request_header" "it" {
  name = "X-Forwarded-For"
  hmac = local.updated
}
