"""Terraform's provider for Vault, run by OpenTofu, manages what is in `terraform/`."""

import os
import pathlib
import shutil
import subprocess

from harness import DevCase, clean_env


class Terraform(DevCase):
    def setUp(self):
        self.programs = pathlib.Path(os.environ.get("STRONGROOM_SERVERS", "/nowhere"))
        if not (self.programs / "tofu").exists():
            self.skipTest("OpenTofu is missing: tests/run installs it where there is micromamba")
        self.work = shutil.copytree(pathlib.Path(__file__).with_name("terraform"), pathlib.Path(self.folder) / "work")

    def tofu(self, *arguments):
        env = clean_env(self.folder, VAULT_ADDR=self.server.address, VAULT_TOKEN=self.server.token)
        done = subprocess.run([self.programs / "tofu", *arguments, "-no-color", "-input=false"],
                              cwd=self.work, env=env, capture_output=True, text=True, timeout=240)
        self.assertEqual(done.returncode, 0, f"{arguments}\n{done.stdout[-5000:]}{done.stderr}")
        return done.stdout

    def test_what_is_applied_does_not_drift_is_missed_when_deleted_and_is_destroyed(self):
        self.tofu("init", f"-plugin-dir={self.programs.parent}/plugins")
        for values in ("-var=round=1", "-var=round=2"):
            self.tofu("apply", "-auto-approve", values)
            self.tofu("plan", "-detailed-exitcode", values)
        self.expect(self.server.delete("auth/approle/role/app"), 204)
        self.expect(self.server.delete("pki/issuer/root"), 200)
        gone = ["vault_approle_auth_backend_role_secret_id.it", "vault_pki_secret_backend_root_cert.it"]
        plan = self.tofu("plan", values, *(f"-target={name}" for name in gone))
        for name in gone:
            self.assertRegex(plan, f"# {name} (will be created|must be replaced)")
        self.tofu("destroy", "-auto-approve", values)
        self.assertEqual(list(self.server.read("sys/auth").data()), ["token/"])
