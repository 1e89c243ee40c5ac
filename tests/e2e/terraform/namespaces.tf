# Namespaces

resource "vault_namespace" "team" {
  path            = "unit"
  custom_metadata = { round = var.round }
}

resource "vault_namespace" "child" {
  namespace = vault_namespace.team.path
  path      = "child"
}

resource "vault_mount" "inner" {
  namespace = vault_namespace.child.path_fq
  path      = "kv"
  type      = "kv-v2"
}

resource "vault_kv_secret_v2" "inner" {
  namespace = vault_mount.inner.namespace
  mount     = vault_mount.inner.path
  name      = "app"
  data_json = local.secret
}

resource "vault_auth_backend" "inner" {
  namespace = vault_namespace.child.path_fq
  type      = "approle"
}

data "vault_namespace" "it" {
  path = vault_namespace.team.path
}

data "vault_namespaces" "it" {
  namespace = vault_namespace.child.namespace
}
