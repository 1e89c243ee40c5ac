"""Logins by TLS certificate: at the active node and at standbys, by curl, both command lines and
hvac, with certificates that openssl made."""

import json
import subprocess
import time

import harness
from harness import Case, Client
from over_tls import Authority, ClusterOverTls, openssl

try:
    import hvac
except ImportError:
    hvac = None

HEADER = "X-Client-Certificate"


class CertificateLogins(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.authority = Authority(cls.folder, "ca")
        cls.stranger = Authority(cls.folder, "stranger")
        # The listeners without TLS stand behind a proxy, which is on this machine.
        proxy = (
            '  x_forwarded_for_authorized_addrs = "127.0.0.1"\n'
            "  x_forwarded_for_reject_not_present = false\n"
            f'  x_forwarded_for_client_cert_header = "{HEADER}"\n'
        )
        cls.cluster = ClusterOverTls(cls.folder, cls.authority, more_listener=proxy)
        cls.addClassCleanup(cls.cluster.stop)
        cls.cluster.start()
        cls.client = cls.authority.issue("app")
        active = cls.cluster.active()
        for path, body in [
            ("sys/auth/cert", {"type": "cert"}),
            ("auth/cert/certs/web", {
                "certificate": cls.authority.certificate.read_text(), "token_policies": "default",
                "allowed_common_names": "app", "allowed_organizational_units": "e2e",
            }),
        ]:
            answer = active.write(path, body)
            assert answer.status == 204, answer

    def curl(self, node, client, *more):
        """The answer to a login: its status, and what it says."""
        shown = ["--cert", client[0], "--key", client[1]] if client else []
        done = subprocess.run(
            [harness.needs("curl"), "-sS", "--cacert", self.authority.certificate, *shown, *more,
             "-w", "\n%{http_code}", "-X", "POST", f"{node.tls_address}/v1/auth/cert/login"],
            capture_output=True, text=True, timeout=60,
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        body, status = done.stdout.rsplit("\n", 1)
        return int(status), json.loads(body)

    def test_a_metric_tells_when_the_listeners_certificate_ends(self):
        text = self.expect(self.cluster.active().read("sys/metrics?format=prometheus"), 200).body.decode()
        [line] = [line for line in text.splitlines() if line.startswith("vault_listener_cert_not_after_seconds")]
        self.assertAlmostEqual(float(line.split()[-1]), time.time() + 24 * 3600, delta=3600)

    def test_every_node_knows_who_connects_to_it(self):
        for node in self.cluster.nodes:
            with self.subTest(node.name, active=node.is_active()):
                status, body = self.curl(node, self.client)
                self.assertEqual((status, body["auth"]["metadata"]["common_name"]), (200, "app"), body)
                for client in (None, self.stranger.issue("app"), self.authority.issue("else")):
                    status, body = self.curl(node, client)
                    self.assertEqual((status, "auth" in body), (400, False), body)

    def test_command_lines_and_hvac_log_in(self):
        node = self.cluster.standbys()[0]
        certificate, key = map(str, self.client)
        env = {
            "VAULT_ADDR": node.tls_address, "BAO_ADDR": node.tls_address,
            "VAULT_CACERT": str(self.authority.certificate), "BAO_CACERT": str(self.authority.certificate),
        }
        for program in (harness.bao_program(), harness.STRONGROOM):
            with self.subTest(program):
                client = Client(program, node, self.folder, token="")
                client.ok(
                    "login", "-method=cert", f"-client-cert={certificate}", f"-client-key={key}",
                    "name=web", **env,
                )
                shown = client.json("token", "lookup", **env)["data"]
                self.assertEqual((shown["display_name"], shown["meta"]["cert_name"]), ("cert-web", "web"))
                # Without the certificate the token is good, and is not renewed.
                refused = client.run("token", "renew", **env)
                self.assertIn("client certificate must be supplied", refused.err)
                client.ok("token", "renew", f"-client-cert={certificate}", f"-client-key={key}", **env)
        if hvac is None:
            self.skipTest("hvac is missing: tests/run installs it")
        client = hvac.Client(url=node.tls_address, token=node.token, verify=str(self.authority.certificate))
        self.addCleanup(client.adapter.close)
        client.auth.cert.create_ca_certificate_role(
            "hvac", certificate_file=str(self.authority.certificate), token_ttl=600)
        self.assertEqual(client.auth.cert.read_ca_certificate_role("hvac")["data"]["token_ttl"], 600)
        self.assertIn("hvac", client.auth.cert.list_certificate_roles()["data"]["keys"])
        auth = client.auth.cert.login("hvac", cert_pem=certificate, key_pem=key, use_token=False)["auth"]
        self.assertEqual((auth["lease_duration"], auth["metadata"]["cert_name"]), (600, "hvac"))
        client.auth.cert.delete_certificate_role("hvac")

    def test_a_proxy_passes_on_who_its_client_is_where_it_is_trusted(self):
        der = openssl("x509", "-in", self.client[0], "-outform", "PEM")
        one_line = "".join(line for line in der.splitlines() if "CERTIFICATE" not in line)
        told = {HEADER: one_line, "X-Forwarded-For": "192.0.2.1"}
        for node in self.cluster.nodes:
            answer = node.write("auth/cert/login", token="", headers=told)
            self.expect(answer, 200)
            self.assertEqual(answer.json()["auth"]["metadata"]["common_name"], "app")
        # This listener trusts nobody.
        headers = [word for name, value in told.items() for word in ("-H", f"{name}: {value}")]
        status, body = self.curl(node, None, *headers)
        self.assertEqual(status, 400, body)

    def test_openssl_s_lists_and_responder_say_what_is_revoked(self):
        active = self.cluster.active()
        ca = Authority(self.folder, "revoking")
        good, bad = ca.issue("good"), ca.issue("bad")
        revoked = ca.revoke(bad[0], valid=[good[0]])
        role = {"certificate": ca.certificate.read_text(), "allowed_organizational_units": "e2e"}
        self.expect(active.write("auth/cert/certs/revoking", role), 204)
        logins = lambda: [self.curl(active, client)[0] for client in (good, bad)]
        self.assertEqual(logins(), [200, 200])
        self.expect(active.write("auth/cert/crls/one", {"crl": revoked}), 204)
        self.assertEqual(logins(), [200, 400])
        self.expect(active.delete("auth/cert/crls/one"), 204)
        port = harness.free_port()
        responder = harness.Process(
            [harness.needs("openssl"), "ocsp", "-port", str(port), "-index", ca.index,
             "-CA", ca.certificate, "-rsigner", ca.certificate, "-rkey", ca.key, "-ndays", "1"],
            self.folder, "ocsp",
        )
        self.addCleanup(responder.kill)
        responder.wait_for_output("(?i)waiting for|accept")
        ocsp = {"ocsp_enabled": True, "ocsp_servers_override": f"http://127.0.0.1:{port}"}
        self.expect(active.write("auth/cert/certs/revoking", ocsp), 204)
        self.assertEqual(logins(), [200, 400])
        self.expect(active.delete("auth/cert/certs/revoking"), 204)
