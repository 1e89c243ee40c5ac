apiVersion: v2
name: strongroom
description: A highly available secrets server that speaks the API of HashiCorp Vault and OpenBao
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.25.0-0"
