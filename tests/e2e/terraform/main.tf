# What teams commonly manage with the Vault provider. The server is VAULT_ADDR, with VAULT_TOKEN.

terraform {
  required_providers {
    vault = { source = "registry.terraform.io/hashicorp/vault" }
  }
}

provider "vault" {}

variable "round" {
  description = "1 creates, 2 updates."
  type        = number
  default     = 1
}

locals {
  updated   = var.round > 1
  ttl       = 3600 * var.round
  shrinking = local.updated ? ["a"] : ["a", "b"]
  secret    = jsonencode({ user = "app", password = "s3cret-${var.round}" })
}
