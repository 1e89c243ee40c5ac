"""The `transit import` and `transit import-version` commands of both command lines, against both servers."""

import base64
import itertools
import os

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

import harness
from cloud import CloudCase
from manual import run_example
from oracles import Vault


def b64(data):
    return base64.b64encode(data).decode()


class Import(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.servers = cls.start_dev(), cls.start_vault()
        for server in cls.servers:
            assert server.write("sys/mounts/transit", {"type": "transit"}).status == 204

    def clients(self):
        pairs = itertools.product((harness.STRONGROOM, Vault().program()), self.servers)
        return [harness.Client(program, server, self.folder) for program, server in pairs]

    def test_both_programs_import_keys_and_versions_into_both_servers(self):
        outputs, signing = set(), ec.generate_private_key(ec.SECP256R1())
        public = signing.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
        for number, client in enumerate(self.clients()):
            versions = {version: b64(os.urandom(32)) for version in "12"}
            der = signing.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
            (client.home / "key.b64").write_bytes(base64.encodebytes(der))
            for arguments in [
                ("import", f"transit/keys/aes{number}", versions["1"], "exportable=true"),
                ("import-version", f"transit/keys/aes{number}", versions["2"]),
                ("import", f"transit/keys/ec{number}", "@key.b64", "type=ecdsa-p256"),
            ]:
                outputs.add(client.ok("transit", *arguments).out)
            self.assertEqual(client.server.read(f"transit/export/encryption-key/aes{number}").data()["keys"], versions)
            self.assertEqual(client.server.read(f"transit/keys/ec{number}").data()["keys"]["1"]["public_key"], public)
        self.assertEqual(len(outputs), 1, outputs)

    def test_failures_have_the_exit_status_of_vault_and_do_not_show_the_key(self):
        key = b64(os.urandom(32))
        for client in self.clients()[::2]:
            for status, *arguments in [
                (1, "import", "transit/a", key),
                (1, "import", "transit/keys/a", f"{key}!"),
                (1, "import", "transit/keys/a", "@missing"),
                (1, "import", "transit/keys/a"),
                (3, "import", "nowhere/keys/a", key),
                (3, "import", "transit/keys/a", key, "type=rsa-2048"),
                (3, "import-version", "transit/keys/a", key),
            ]:
                ran = client.run("transit", *arguments)
                self.assertEqual(ran.status, status, ran)
                self.assertNotIn(key, ran.out + ran.err)

    def test_the_hash_function_is_honoured_and_the_key_may_come_from_standard_input(self):
        key = b64(os.urandom(32))
        for client in self.clients()[:2]:
            arguments = "transit/keys/sha512", "-", "hash_function=SHA512", "exportable=true"
            client.ok("transit", "import", *arguments, stdin=f"\ufeff{key} \r\n\r\n")
            self.assertEqual(client.server.read("transit/export/encryption-key/sha512").data()["keys"], {"1": key})

    def test_the_example_of_the_manual_imports_keys(self):
        server = self.servers[0]
        run_example(server, "secrets/transit-import.md", "Example", self.fresh())
        self.assertEqual(server.read("transit/keys/orders").data()["latest_version"], 2)
        self.assertEqual(server.read("transit/keys/releases").data()["type"], "ecdsa-p256")
