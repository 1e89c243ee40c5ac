"""Transit backups move in both directions between Strongroom and a real Vault or OpenBao."""

import base64
import json

import harness
import transit_keys
from manual import run_example
from migration import Api
from oracles import OpenBao, Vault
from transit_keys import ASSOCIATED, CONTEXT, CONVERGENT, MESSAGE, NONCE, OPEN, Pair, b64

# Backups in the first release's format, and what these keys computed for MESSAGE and CONTEXT.
FIRST_KEY = {"latest": 1, "min_available": 0, "min_decryption": 1, "min_encryption": 0, "deletion_allowed": False}
FIRST_KEY |= {"derived": True, "auto_rotate_period": 0, "imported": False, "allow_imported_rotation": False}
FIRST_KEY |= {"hmac_bytes": None, "rotated": 1799558369652, "soft_deleted": False, **OPEN}
FIRST_HMAC_KEY = "IcvAjTHO8DpDAmTxrH/YRhD6ya1+UiFIF/YDAMjL0Mw="
FIRST_SECRETS = {
    "aes256-gcm96": "Um3iunhiMJeR1StFcmQkUD7TuUfmDBaZMnXuKITWdME=",
    "ed25519": "9A/SlyfvhPaqOGawEBssKlCYYdUprnqpE+Su+LB9hYk=",
}
FIRST_CIPHERTEXT = "vault:v1:rI7XGhYOP6XRkcY+jmBv9JH8q1RkVrrnlfLWuTHKtNOP7A=="
FIRST_HMAC = "vault:v1:AYgYV9XNmPovLg7aRv4lUPvsndbSLaFmvbLMtNvYbvk="
FIRST_SIGNATURE = "vault:v1:l81Jx1rtqd8f2aAwgQSoWOZEepGwpPmGLSNolfbVoHRJ7hUCsSbzCh7t0bdfVtLeyeSZhQaA5aqWNOH1mW2dCg=="


class Exchange:
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        other = harness.start_bao(cls.folder, "", cls.oracle.program())
        cls.addClassCleanup(other.stop)
        cls.ours, cls.theirs = Api(cls.server), Api(other)

    def copy(self, source, target, mount, names):
        target.mount(mount, "transit")
        query = f"?format={self.oracle.name}" if source is self.ours else ""
        for name in names:
            backup = source.read(f"{mount}/backup/{name}{query}")["backup"]
            self.assertEqual(target.send("POST", f"{mount}/restore", {"backup": backup}), {}, name)

    def test_their_keys_restore_here_and_go_back(self):
        names = transit_keys.create(self.theirs, "a", self.more_types)
        names += transit_keys.create_early(self.theirs, "a", self.oracle.name)
        self.copy(self.theirs, self.ours, "a", names)
        pair = Pair(self, (self.theirs, "a"), (self.ours, "a"))
        for name in names:
            pair.assert_same_key(name)
        self.theirs.send("DELETE", "sys/mounts/a")
        self.copy(self.ours, self.theirs, "a", names)
        for name in names:
            pair.assert_same_key(name)
        pair.assert_same_archive()

    def test_our_keys_restore_there_and_rotate(self):
        names = transit_keys.create(self.ours, "b", self.more_types)
        self.copy(self.ours, self.theirs, "b", names)
        pair = Pair(self, (self.ours, "b"), (self.theirs, "b"), same_with_data=False)
        for name in names:
            pair.assert_same_key(name)
        pair.assert_same_archive()
        for name, latest in [("hmac", 3), ("trimmed", 6), ("ecdsa-p521", 3)]:
            self.assertEqual(pair.each("latest_version", f"keys/{name}/rotate"), [latest, latest])

    def test_large_rsa_keys_move_both_ways(self):
        for mount, kind, source, target in [
            ("c", "rsa-3072", self.ours, self.theirs),
            ("d", "rsa-4096", self.theirs, self.ours),
        ]:
            source.mount(mount, "transit")
            source.write(f"{mount}/keys/k", type=kind, **OPEN)
            self.copy(source, target, mount, ["k"])
            source.write(f"{mount}/restore", backup=target.read(f"{mount}/backup/k")["backup"], force=True)
            Pair(self, (source, mount), (target, mount)).assert_same_key("k")

    def test_backups_of_the_first_release_restore_and_move_on(self):
        self.ours.mount("e", "transit")
        for kind, secret in FIRST_SECRETS.items():
            key = FIRST_KEY | {"name": kind, "kind": kind, "convergent": kind != "ed25519"}
            version = {"kind": kind, "secret": secret, "hmac": FIRST_HMAC_KEY, "created": key["rotated"]}
            backup = {"format": 1, "key": key, "versions": [version]}
            self.ours.write("e/restore", backup=b64(json.dumps(backup).encode()))
        self.copy(self.ours, self.theirs, "e", FIRST_SECRETS)
        pair = Pair(self, (self.ours, "e"), (self.theirs, "e"))
        self.assertEqual(pair.each("signature", "sign/ed25519", input=MESSAGE, context=CONTEXT), [FIRST_SIGNATURE] * 2)
        self.assertEqual(pair.each("hmac", "hmac/aes256-gcm96", input=MESSAGE), [FIRST_HMAC] * 2)
        opened = pair.each("plaintext", "decrypt/aes256-gcm96", ciphertext=FIRST_CIPHERTEXT, context=CONTEXT)
        self.assertEqual(opened, [MESSAGE] * 2)
        # The version keeps its nonces through a backup in Vault's format, which warns about them.
        answer = self.ours.send("GET", "e/backup/aes256-gcm96")
        self.assertIn("another ciphertext", answer["warnings"][0])
        self.ours.write("e/restore/again", backup=answer["data"]["backup"])
        for name in ("aes256-gcm96", "again"):
            sealed = self.ours.write(f"e/encrypt/{name}", plaintext=MESSAGE, context=CONTEXT)
            self.assertEqual(sealed["ciphertext"], FIRST_CIPHERTEXT)


class WithOpenBao(Exchange, harness.DevCase):
    oracle = OpenBao()
    more_types = ["xchacha20-poly1305"]

    def test_early_convergent_keys_decrypt_there_or_the_backup_says_why_not(self):
        self.ours.mount("f", "transit")
        transit_keys.create_early(self.ours, "f", "vault")
        self.copy(self.ours, self.theirs, "f", ["convergent-2"])
        for version in (1, 2):
            sealed = self.ours.write("f/encrypt/convergent-2", plaintext=MESSAGE, context=CONTEXT, key_version=version)
            opened = self.theirs.write("f/decrypt/convergent-2", ciphertext=sealed["ciphertext"], context=CONTEXT)
            self.assertEqual(opened["plaintext"], MESSAGE)
        for name, warning in [("convergent-1", "OpenBao refuses"), ("convergent-2", "another ciphertext")]:
            self.assertIn(warning, self.ours.send("GET", f"f/backup/{name}?format=openbao")["warnings"][0])


class WithVault(Exchange, harness.DevCase):
    oracle = Vault()
    more_types = []

    def test_the_example_in_the_manual_works(self):
        for heading in ("Set-up", "Example"):
            run_example(self.server, "secrets/transit-backup.md", heading, self.folder)
        self.assertEqual(self.ours.list("transit/keys"), ["orders", "orders-copy"])

    def test_a_type_that_vault_lacks_is_backed_up_for_openbao(self):
        self.ours.mount("f", "transit")
        self.ours.write("f/keys/k", type="xchacha20-poly1305", **OPEN)
        answer = self.ours.send("GET", "f/backup/k")
        self.assertIn("Vault has no xchacha20-poly1305 keys", answer["warnings"][0])
        self.ours.write("f/restore/again", backup=answer["data"]["backup"])
        self.assertEqual(self.ours.read("f/keys/again")["type"], "xchacha20-poly1305")
        for name, reason in [("vault", "use format=openbao"), ("other", "format must be")]:
            self.assertIn(reason, self.expect(self.server.read(f"f/backup/k?format={name}"), 400).errors()[0])

    def test_a_rotation_ends_vaults_reuse_of_nonces(self):
        self.theirs.mount("g", "transit")
        self.theirs.write("g/keys/k", **CONVERGENT, **OPEN)
        self.copy(self.theirs, self.ours, "g", ["k"])
        for distinct in (1, 3):
            body = {"plaintext": MESSAGE, "context": CONTEXT}
            sealed = [self.ours.write("g/encrypt/k", associated_data=data, **body) for data in ("", ASSOCIATED, NONCE)]
            self.assertEqual(len({one["ciphertext"][:25] for one in sealed}), distinct)
            self.ours.write("g/keys/k/rotate")

    def test_a_key_that_takes_nonces_decrypts_and_keeps_taking_them(self):
        self.theirs.mount("h", "transit")
        self.copy(self.theirs, self.ours, "h", transit_keys.create_early(self.theirs, "h", "vault"))
        body = {"context": CONTEXT, "nonce": NONCE}
        sealed = self.theirs.write("h/encrypt/convergent-1", plaintext=MESSAGE, **body)["ciphertext"]
        self.ours.write("h/keys/convergent-1/rotate")
        rewrapped = self.ours.write("h/rewrap/convergent-1", ciphertext=sealed, **body)["ciphertext"]
        for ciphertext in (sealed, rewrapped):
            opened = self.ours.write("h/decrypt/convergent-1", ciphertext=ciphertext, **body)
            self.assertEqual(opened["plaintext"], MESSAGE)
        for name, nonce in [("convergent-1", ""), ("convergent-1", CONTEXT), ("convergent-2", NONCE)]:
            self.expect(self.server.write(f"h/encrypt/{name}", body | {"plaintext": MESSAGE, "nonce": nonce}), 400)

    def test_a_backup_that_no_key_can_match_is_refused(self):
        self.ours.mount("i", "transit")
        self.theirs.mount("i", "transit")
        self.theirs.write("i/keys/k", type="ecdsa-p256", **OPEN)
        text = base64.b64decode(self.theirs.read("i/backup/k")["backup"])
        for settings, version, reason in [
            ({"type": 12}, {}, "its type has the number 12"),
            ({"type": 3}, {}, "a version is invalid"),
            ({"version_template": "x{{version}}:"}, {}, "version_template"),
            ({"latest_version": 2}, {}, "a version is missing"),
            ({"latest_version": 2**32 - 1}, {}, "too large"),
            ({"min_available_version": 2}, {}, "does not match"),
            ({"min_encryption_version": 2}, {}, "out of range"),
            ({"convergent_encryption": True}, {}, "convergent"),
            ({"kdf": 2}, {}, "derivation function"),
            ({}, {"ec_d": 1}, "a version is invalid"),
            ({}, {"ec_d": -1}, "a version is invalid"),
            ({}, {"ec_x": 10**2000}, "a version is invalid"),
            ({}, {"hmac_key": "YQ=="}, "a version is invalid"),
        ]:
            backup = json.loads(text)
            backup["policy"] |= settings
            backup["policy"]["keys"]["1"] |= version
            answer = self.server.write("i/restore", {"backup": b64(json.dumps(backup).encode())})
            self.assertIn(reason, self.expect(answer, 500).errors()[0])
        backup = json.loads(text)
        backup["policy"]["new_setting"] = True
        answer = self.ours.send("POST", "i/restore", {"backup": b64(json.dumps(backup).encode())})
        self.assertIn("new_setting", answer["warnings"][0])
