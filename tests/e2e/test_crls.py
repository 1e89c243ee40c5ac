"""Delta CRLs and caller-built CRLs, checked against Vault and with OpenSSL."""

import email.utils
import pathlib
import subprocess
import time

import hvac
from cryptography import x509

import harness
from cloud import CloudCase
from opentofu import OpenTofu
from requests_of_crls import DELTA_URLS, REQUESTS, load_crl

DELTAS = {"auto_rebuild": True, "enable_delta": True}


def set_up(server: harness.Server, mount: str, key_type: str = "ec") -> str:
    """Mounts a root CA with delta CRLs and a role, and returns its certificate."""
    for path, body in [
        (f"sys/mounts/{mount}", {"type": "pki"}),
        (f"{mount}/config/urls", DELTA_URLS),
        (f"{mount}/config/crl", DELTAS),
        (f"{mount}/roles/any", {"allow_any_name": True, "key_type": "ec", "ttl": "1h"}),
        (f"{mount}/root/generate/internal", {"common_name": "Root", "key_type": key_type, "ttl": "700h"}),
    ]:
        answer = server.write(path, body)
        assert answer.status < 300, answer
    return answer.data()["certificate"]


def revoke_new(server: harness.Server, mount: str) -> int:
    """Issues and revokes a certificate, and returns its serial number."""
    serial = server.write(f"{mount}/issue/any", {"common_name": "a.test"}).data()["serial_number"]
    assert server.write(f"{mount}/revoke", {"serial_number": serial}).data()["state"] == "revoked"
    return int(serial.replace(":", ""), 16)


def number(crl: x509.CertificateRevocationList, kind: type = x509.CRLNumber) -> int:
    return crl.extensions.get_extension_for_class(kind).value.crl_number


class Crls(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def test_answers_match_vaults(self):
        self.addCleanup(self.server.delete, "sys/mounts/pki")
        self.compare("crls", REQUESTS, (self.server, self.start_vault()))

    def test_openssl_finds_a_revocation_only_with_the_delta_crl(self):
        for key_type in ("rsa", "ec", "ed25519"):
            with self.subTest(key_type):
                folder = pathlib.Path(self.fresh())
                (folder / "ca").write_text(set_up(self.server, key_type, key_type))
                for name in ("good", "old", "new"):
                    issued = self.server.write(f"{key_type}/issue/any", {"common_name": "a.test"}).data()
                    (folder / name).write_text(issued["certificate"])
                self.server.write(f"{key_type}/revoke", {"certificate": (folder / "old").read_text()})
                self.server.read(f"{key_type}/crl/rotate")
                complete = self.server.read(f"{key_type}/crl/pem").body
                self.server.write(f"{key_type}/revoke", {"certificate": (folder / "new").read_text()})
                (folder / "crls").write_bytes(complete + b"\n" + self.server.read(f"{key_type}/crl/delta/pem").body)
                self.assertIn("new: OK", self.verify(folder, "new"))
                self.assertIn("good: OK", self.verify(folder, "-use_deltas", "good"))
                for name in ("old", "new"):
                    self.assertIn("certificate revoked", self.verify(folder, "-use_deltas", name))

    def verify(self, folder, *arguments):
        # Without -extended_crl, OpenSSL takes a delta CRL that is a second newer for the complete one.
        checks = ["-CAfile", "ca", "-CRLfile", "crls", "-crl_check", "-extended_crl"]
        command = [harness.needs("openssl"), "verify", *checks, *arguments]
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    def test_hvac_enables_deltas_and_combines_crls_as_editors_save_them(self):
        ca = x509.load_pem_x509_certificate(set_up(self.server, "hvac").encode())
        client = hvac.Client(self.server.address, self.server.token)
        client.secrets.pki.set_crl_configuration(extra_params={"delta_rebuild_interval": "1h"}, mount_point="hvac")
        self.assertTrue(client.secrets.pki.read_crl_configuration("hvac")["data"]["enable_delta"])
        old = revoke_new(self.server, "hvac")
        client.secrets.pki.rotate_crl("hvac")
        new = revoke_new(self.server, "hvac")
        crls = [client.read(f"hvac/issuer/default/{path}")["data"]["crl"] for path in ("crl", "crl/delta")]
        saved = ["\ufeff" + crl.replace("\n", " \r\n") + "\r\n" for crl in crls]
        combined = client.write_data("hvac/issuer/default/resign-crls", data={"crls": saved})["data"]["crl"]
        combined = x509.load_pem_x509_crl(combined.encode())
        self.assertTrue(combined.is_signature_valid(ca.public_key()))
        self.assertEqual({entry.serial_number for entry in combined}, {old, new})

    def test_a_conditional_request_never_hides_a_change(self):
        set_up(self.server, "cached")
        other = self.server.write("cached/root/generate/internal", {"common_name": "Other", "key_type": "ec"}).data()
        self.server.write("sys/mounts/cached/tune", {"passthrough_request_headers": "if-modified-since"})
        for path, change in [
            ("crl/delta", lambda: revoke_new(self.server, "cached")),
            ("crl", lambda: self.server.write("cached/config/issuers", {"default": other["issuer_id"]})),
        ]:
            headers = {}

            def is_cached(path=path, headers=headers):
                headers["If-Modified-Since"] = email.utils.formatdate(time.time() - 1, usegmt=True)
                return self.server.read(f"cached/{path}", headers=headers).status == 304

            harness.wait_for("the CRL to be older than the request", is_cached, every=0.2)
            change()
            self.expect(self.server.read(f"cached/{path}", headers=headers), 200)

    def test_auto_tidy_removes_an_expired_revocation_from_both_crls(self):
        set_up(self.server, "tidied")
        self.server.write("tidied/config/crl", {"allow_expired_cert_revocation": True})
        brief = self.server.write("tidied/issue/any", {"common_name": "a.test", "ttl": "1s"}).data()
        self.server.write("tidied/revoke", {"serial_number": brief["serial_number"]})
        kept = revoke_new(self.server, "tidied")
        self.assertEqual(len(load_crl(self.server.read("tidied/crl/delta"))), 2)
        tidy = {"enabled": True, "tidy_revoked_certs": True, "safety_buffer": 1, "interval_duration": 1}
        self.expect(self.server.write("tidied/config/auto-tidy", tidy), 200)
        path = f"tidied/cert/{brief['serial_number']}"
        harness.wait_for("auto-tidy", lambda: self.server.read(path).status == 404, every=0.2)
        # In CVE-2021-29653, Vault's tidy also removed revocations that had not expired.
        self.assertEqual([entry.serial_number for entry in load_crl(self.server.read("tidied/crl"))], [kept])
        self.assertEqual(len(load_crl(self.server.read("tidied/crl/delta"))), 0)

    def test_terraform_configures_delta_crls(self):
        backend = {"backend": "${vault_mount.it.path}"}
        resources = {
            "vault_mount": {"path": "tofu", "type": "pki"},
            "vault_pki_secret_backend_root_cert": backend | {"type": "internal", "common_name": "Root"},
            "vault_pki_secret_backend_config_urls": backend | {"crl_distribution_points": ["http://ca.test/crl"]},
            "vault_pki_secret_backend_crl_config": backend | DELTAS | {"expiry": "48h", "delta_rebuild_interval": "5m"},
        }
        configuration = {
            "terraform": {"required_providers": {"vault": {"source": "registry.terraform.io/hashicorp/vault"}}},
            "resource": {kind: {"it": one} for kind, one in resources.items()},
        }
        tofu = OpenTofu(self.server, self.folder, configuration)
        tofu.apply()
        self.server.write("tofu/roles/any", {"allow_any_name": True, "key_type": "ec", "ttl": "1h"})
        serial = revoke_new(self.server, "tofu")
        self.assertEqual([entry.serial_number for entry in load_crl(self.server.read("tofu/crl/delta"))], [serial])
        tofu.destroy()

    def test_a_killed_leader_loses_no_revocation_and_repeats_no_number(self):
        cluster = self.cluster()
        cluster.start()
        set_up(cluster.active(), "pki")
        revoked, numbers = set(), []
        for kills in (False, True, False):
            revoked.add(revoke_new(cluster.active(), "pki"))
            if kills:
                cluster.active().process.kill()
                cluster.active()
            pairs = [
                [node.read(f"pki/{path}", token="") for path in ("crl", "crl/delta")] for node in cluster.running()
            ]
            self.assertEqual(len({(complete.body, delta.body) for complete, delta in pairs}), 1)
            complete, delta = map(load_crl, pairs[0])
            self.assertEqual(number(delta, x509.DeltaCRLIndicator), number(complete))
            self.assertEqual({entry.serial_number for entry in delta}, revoked)
            numbers.append(number(delta))
        cluster.active().read("pki/crl/rotate")
        complete = load_crl(cluster.active().read("pki/crl"))
        self.assertEqual({entry.serial_number for entry in complete}, revoked)
        numbers.append(number(complete))
        self.assertEqual(numbers, sorted(set(numbers)))
