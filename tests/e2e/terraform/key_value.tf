# Mounts and key-value

resource "vault_mount" "kv1" {
  path                        = "kv1"
  type                        = "kv"
  description                 = "round ${var.round}"
  options                     = { version = "1" }
  default_lease_ttl_seconds   = local.ttl
  audit_non_hmac_request_keys = local.shrinking
}

resource "vault_mount" "kv2" {
  path               = "team/kv2"
  type               = "kv"
  options            = { version = "2" }
  listing_visibility = "hidden"
}

resource "vault_mount" "short" {
  path        = "short"
  type        = "kv-v2"
  description = "round ${var.round}"
}

resource "vault_mount" "moved" {
  path      = "moved-${var.round}"
  type      = "kv"
  local     = true
  seal_wrap = true
}

resource "vault_mount" "old" {
  path = "old"
  type = "generic"
}

resource "vault_kv_secret" "it" {
  path      = "${vault_mount.kv1.path}/app/db"
  data_json = local.secret
}

resource "vault_kv_secret_backend_v2" "it" {
  mount                = vault_mount.kv2.path
  max_versions         = 5 * var.round
  delete_version_after = local.ttl
}

resource "vault_kv_secret_v2" "it" {
  mount               = vault_kv_secret_backend_v2.it.mount
  name                = "app/db"
  data_json           = local.secret
  delete_all_versions = true
  custom_metadata {
    max_versions = 3
    data         = { owner = "team-${var.round}" }
  }
}

resource "vault_kv_secret_v2" "plain" {
  mount     = vault_mount.short.path
  name      = "plain"
  data_json = local.secret
}

resource "vault_generic_secret" "v1" {
  path      = "${vault_mount.kv1.path}/generic"
  data_json = local.secret
}

resource "vault_generic_secret" "v2" {
  path      = "${vault_mount.short.path}/generic"
  data_json = local.secret
}

data "vault_kv_secret" "it" {
  path = vault_kv_secret.it.path
}

data "vault_kv_secret_v2" "it" {
  mount = vault_mount.kv2.path
  name  = vault_kv_secret_v2.it.name
}

data "vault_kv_secret_subkeys_v2" "it" {
  mount = vault_mount.kv2.path
  name  = vault_kv_secret_v2.it.name
}

data "vault_kv_secrets_list" "it" {
  path = dirname(vault_kv_secret.it.path)
}

data "vault_kv_secrets_list_v2" "it" {
  mount = vault_kv_secret_v2.it.mount
}

data "vault_generic_secret" "it" {
  path = vault_generic_secret.v2.path
}
