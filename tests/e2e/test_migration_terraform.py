"""Terraform finds nothing to change after what it manages has been migrated."""

import pathlib
import re
import shutil

import migration
from opentofu import OpenTofu


class FromVault(migration.Migrated):
    @classmethod
    def fill_with_terraform(cls):
        files = shutil.copytree(pathlib.Path(__file__).with_name("terraform"), cls.source.folder / "terraform")
        # Only Vault Enterprise has namespaces and lease count quotas.
        (files / "namespaces.tf").unlink()
        policies = files / "policies.tf"
        policies.write_text(re.sub(r'(?ms)^resource "vault_quota_lease_count".*?^}', "", policies.read_text()))
        cls.tofu = OpenTofu(cls.source, cls.folder, files)
        # Vault with raft storage has refused mounts that were enabled at the same time.
        cls.tofu.run("apply", "-auto-approve", "-parallelism=1")

    def test_the_plan_is_empty_and_the_next_change_applies(self):
        self.source.stop()
        self.tofu.env["VAULT_ADDR"] = self.target.address
        self.tofu.run("plan", "-detailed-exitcode")
        self.tofu.apply(round=2)
