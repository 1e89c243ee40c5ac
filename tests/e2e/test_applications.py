"""Onboarding an application as the manual describes it, and what the agent then leaves on its disk."""

import pathlib
import re
import subprocess
import tempfile

import harness
import manual
from harness import DevCase, wait_for

PAGE = "applications/README.md"
LOGIN = """auto_auth {
  method "token_file" { config = { token_file_path = "token" } }
  sink "file" { config = { path = "sink", mode = 400 } }
}
"""


class Onboarding(DevCase):
    def setUp(self):
        super().setUp()
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        (self.home / "token").write_text(self.server.token)
        self.log = self.home / "log"

    def start_agent(self, *flags):
        with self.log.open("w") as log:
            agent = subprocess.Popen(
                [pathlib.Path(harness.STRONGROOM).resolve(), "agent", "-config=agent.hcl", *flags],
                cwd=self.home,
                env=harness.clean_env(self.home, VAULT_ADDR=self.server.address),
                stdout=log,
                stderr=log,
            )
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        return agent

    def render_once(self):
        status = self.start_agent("-exit-after-auth").wait(harness.COMMAND_SECONDS_MAX)
        self.assertEqual(status, 0, self.log.read_text())
        return self.log.read_text()

    def follow(self, heading, replace=None):
        return manual.run_example(self.server, PAGE, heading, self.home, replace=replace)

    def test_the_page_works_on_a_machine_and_hands_over_in_a_pod(self):
        self.follow("The policy")
        self.follow("Create the role")
        places = {"https://strongroom.example.com:8200": self.server.address, "/run/shop": f"{self.home}/run"}
        self.assertIn("password = first\n", self.follow("Configure the agent", places))
        self.assertEqual(self.follow("Run a single command"), "first\n")

        # The agent logs in again with the same files, and the policy lets it follow events.
        file = self.home / "run/shop.ini"
        file.unlink()
        agent = self.start_agent()
        wait_for("the first render", file.exists)
        self.expect(self.server.write("secret/data/shop", {"data": {"password": "second"}}), 200)
        wait_for("the change", lambda: file.read_text() == "password = second\n")
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        agent.terminate()
        self.assertEqual(agent.wait(harness.COMMAND_SECONDS_MAX), 0)

        pod_page = (manual.DOCS / "applications/kubernetes.md").read_text()
        config = re.search(r"```hcl\n(.*?)```", pod_page, re.DOTALL)[1]
        for shown, used in {
            'ca_cert = "/etc/agent/ca.crt"': "",
            "https://demo-strongroom.prod.svc:8200": self.server.address,
            'method "kubernetes"': 'method "token_file"',
            'role = "shop", token_path = "/var/run/strongroom/token"': 'token_file_path = "token"',
            '"/handover"': '".", service_account_token_file = "role-id"',
            "/secrets/": "",
        }.items():
            self.assertIn(shown, config)
            config = config.replace(shown, used)
        (self.home / "agent.hcl").write_text(config)
        self.render_once()
        self.assertEqual((self.home / "shop.ini").read_text(), "password = second\n")
        self.assertIn("taking over the token", self.render_once())

    def test_no_secret_reaches_a_backup_a_group_or_the_log(self):
        (self.home / "private").write_text("another file")
        (self.home / "out").symlink_to("private")
        template = 'contents = "new"\ndestination = "out"\nbackup = true\ncommand = "PASSWORD=hunter2 false"'
        (self.home / "agent.hcl").write_text(f"{LOGIN}template {{\n{template}\n}}\n")
        log = self.render_once()
        self.assertIn("ended with status 1", log)
        self.assertNotIn("hunter2", log)
        self.assertEqual((self.home / "sink").stat().st_mode & 0o777, 0o400)
        self.assertEqual((self.home / "out").read_text(), "new")
        self.assertEqual((self.home / "private").read_text(), "another file")
        self.assertFalse((self.home / "out.bak").exists())

    def test_a_listing_finds_a_mount_that_is_created_later(self):
        template = 'contents = "{{ secrets `later/apps` }}"\ndestination = "out"'
        interval = 'template_config { static_secret_render_interval = "1s" }'
        (self.home / "agent.hcl").write_text(f"{LOGIN}template {{\n{template}\n}}\n{interval}\n")
        self.start_agent()
        wait_for("the empty listing", (self.home / "out").exists)
        self.mount("later", "kv", options={"version": "2"})
        self.expect(self.server.write("later/data/apps/shop", {"data": {"a": "b"}}), 200)
        wait_for("the new name", lambda: (self.home / "out").read_text() == "[shop]")
