"""The examples of the pages on Terraform and client libraries, with the real clients."""

import os
import pathlib
import sys
import tempfile

import harness
from databases import program
from harness import DevCase
from manual import run_example


class Terraform(DevCase):
    def test_terraform_onboards_an_application_and_keeps_its_secret_out_of_the_state(self):
        programs, home = pathlib.Path(program("tofu")).parent, pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        env = {
            "PATH": f"{os.environ['PATH']}:{programs}",
            "TF_CLI_ARGS": "-no-color",
            "TF_CLI_ARGS_init": f"-plugin-dir={programs.parent}/plugins",
        }
        replace = {'"hashicorp/vault"': '"registry.terraform.io/hashicorp/vault"'}
        run_example(self.server, "applications/terraform.md", "Example", home, env=env, replace=replace)
        self.assertNotIn("correct-horse", (home / "terraform.tfstate").read_text())


class Clients(DevCase):
    def test_each_client_logs_in_and_reads_the_secret(self):
        modules = os.environ.get("STRONGROOM_NODE_MODULES")
        if not modules:
            self.skipTest("node-vault is missing: tests/run installs it")
        python, vault, bao = (
            pathlib.Path(one).parent for one in (sys.executable, program("vault"), harness.bao_program())
        )
        env = {"PATH": f"{python}:{os.environ['PATH']}:{vault}:{bao}", "NODE_PATH": modules, "LC_ALL": "C.UTF-8"}
        for heading in ("Set-up", "Python", "Node.js", "Ansible", "The vault and bao commands"):
            with self.subTest(heading):
                run_example(self.server, "applications/client-libraries.md", heading, self.folder, env=env)
