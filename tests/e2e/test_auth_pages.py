"""The examples of the auth methods' pages that need TLS or an OpenID Connect provider."""

import json
import pathlib
import tempfile
import urllib.request

import harness
from harness import DevCase, Process, clean_env, free_port
from manual import run_example
from openid_provider import CLIENT, sign_in, start_provider


class Pages(DevCase):
    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))

    def test_a_certificate_logs_in(self):
        flags = ["-dev", "-dev-tls", f"-dev-tls-cert-dir={self.home}", "-dev-listen-address=127.0.0.1:0"]
        process = Process([harness.STRONGROOM, "server", *flags], self.home, "server", clean_env(self.home))
        self.addCleanup(process.kill)
        address = process.wait_for_output(r"VAULT_ADDR='([^']+)'")[1]
        env = {"VAULT_CACERT": process.wait_for_output(r"VAULT_CACERT='([^']+)'")[1]}
        server = harness.Server(address, process.wait_for_output(r"Root Token: (\S+)")[1])
        for heading in ("Set-up", "Example"):
            run_example(server, "auth/cert.md", heading, self.home, env=env)

    def test_single_sign_on_gives_the_policy_of_the_providers_group(self):
        port = free_port()
        replace = {
            "https://sso.example.com": start_provider(self, f"http://localhost:{port}/oidc/callback"),
            "oidc_client_id=strongroom": f"oidc_client_id={CLIENT['oidc_client_id']}",
        }
        (self.home / "client-secret").write_text(CLIENT["oidc_client_secret"])
        run_example(self.server, "auth/jwt.md", "Single sign-on with OIDC", self.home, replace=replace)

        arguments = [harness.STRONGROOM, "login", "-method=oidc", "-format=json", "skip_browser=true"]
        arguments += [f"port={port}", "listenaddress=127.0.0.1"]
        login = Process(arguments, self.home, "login", clean_env(self.home, VAULT_ADDR=self.server.address))
        self.addCleanup(login.kill)
        callback = sign_in(login.wait_for_output(r"(http\S+/auth\?\S+)")[1], "ann")
        urllib.request.urlopen(callback, timeout=harness.COMMAND_SECONDS_MAX).close()
        policies = login.wait_for_output(r'"identity_policies": (\[[^]]*\])')[1]
        self.assertEqual(json.loads(policies), ["operator"])
