# Databases (none is reached)

resource "vault_mount" "database" {
  path = "database"
  type = "database"
}

resource "vault_database_secret_backend_connection" "postgres" {
  backend           = vault_mount.database.path
  verify_connection = false
  allowed_roles     = ["app"]
  name              = "postgres"
  postgresql {
    connection_url          = "postgresql://{{username}}:{{password}}@127.0.0.1:1/app"
    username                = "admin"
    password                = "s3cret"
    max_open_connections    = 5 * var.round
    max_connection_lifetime = 60
  }
}

resource "vault_database_secret_backend_connection" "mysql" {
  backend           = vault_mount.database.path
  verify_connection = false
  allowed_roles     = ["app"]
  name              = "mysql"
  mysql {
    connection_url = "{{username}}:{{password}}@tcp(127.0.0.1:${var.round})/"
    username       = "admin"
    password       = "s3cret"
  }
}

resource "vault_database_secret_backend_connection" "mongodb" {
  backend           = vault_mount.database.path
  verify_connection = false
  allowed_roles     = ["app"]
  name              = "mongodb"
  mongodb {
    connection_url = "mongodb://{{username}}:{{password}}@127.0.0.1:${var.round}/admin"
    username       = "admin"
    password       = "s3cret"
  }
}

resource "vault_database_secret_backend_connection" "redis" {
  backend           = vault_mount.database.path
  verify_connection = false
  allowed_roles     = ["app"]
  name              = "redis"
  redis {
    host     = "127.0.0.1"
    port     = var.round
    username = "admin"
    password = "s3cret"
  }
}

resource "vault_database_secret_backend_role" "it" {
  backend             = vault_mount.database.path
  name                = "app"
  db_name             = vault_database_secret_backend_connection.postgres.name
  default_ttl         = local.ttl
  creation_statements = ["CREATE ROLE \"{{name}}\" LOGIN PASSWORD '{{password}}'"]
}

resource "vault_database_secrets_mount" "it" {
  path = "databases"
  postgresql {
    name              = "one"
    connection_url    = "postgresql://{{username}}:{{password}}@127.0.0.1:${var.round}/app"
    username          = "admin"
    password          = "s3cret"
    verify_connection = false
  }
}
