"""Every command either honours -field or refuses it before it acts."""

import re
import shlex

import harness
from harness import Client, DevCase
from reference.cli import Command

# These run in order, with a field that no response has.
HONOURED = {
    "write": "sys/tools/random",
    "read": "sys/mounts",
    "patch": "pki/roles/any ttl=1h",
    "unwrap": "{wrapped}",
    "login": "-no-store {token}",
    "status": "",
    "explain": "secret/data/a",
    "who-can": "secret/data/a",
    "kv put": "secret/a k=1",
    "kv patch": "secret/a k=2",
    "kv get": "secret/a",
    "kv rollback": "-version=1 secret/a",
    "kv metadata get": "secret/a",
    "lease lookup": "{lease}",
    "namespace create": "team",
    "namespace lookup": "team",
    "namespace patch": "-custom-metadata=a=b team",
    "operator unseal": "-reset",
    "pki issue": "pki/issuer/default child common_name=child key_type=ec",
    "pki reissue": "pki/issuer/default child/issuer/default child",
    "plugin info": "secret kv",
    "token create": "",
    "token lookup": "",
    "token renew": "{token}",
}
# These print through the same functions, but need a cluster, a renewable lease or a response with data.
ACCEPTED = [
    "delete",
    "kv delete",
    "lease renew",
    "recover",
    "operator raft autopilot get-config",
    "operator raft snapshot inspect",
    "operator raft snapshot load",
    "operator raft snapshot verify",
]


class FieldFlag(DevCase):
    def setUp(self):
        self.client = Client(harness.STRONGROOM, self.server, self.folder)

    def assert_refused(self, words):
        ran = self.client.run(*words)
        self.assertEqual((ran.status, ran.out), (1, ""), ran)
        self.assertIn("-field does not apply to", ran.err, ran)

    def test_every_other_command_refuses_it(self):
        commands = [command for command in Command([]).descendants() if "Commands" not in command.sections]
        self.assertGreater(len(commands), 100)
        self.assertLessEqual({*HONOURED, *ACCEPTED}, {command.name for command in commands})
        for command in commands:
            if command.name in HONOURED or command.name in ACCEPTED:
                continue
            with self.subTest(command.name):
                example = re.split(r"[|<>\n]", command.sections["Examples"].strip())[0]
                rest = shlex.split(example)[1 + len(command.words) :]
                self.assert_refused([*command.words, "-field=absent", *rest])

    def test_flags_that_change_the_output_decide(self):
        for line in [
            "status -all",
            "operator unseal -all -reset",
            "recover -recursive -snapshot-id=a secret/",
            "agent",
        ]:
            self.assert_refused([*line.split(), "-field=absent"])
        self.assertEqual(self.client.ok("status", "-all=false", "-field=sealed").out, "false")
        self.assertRegex(self.client.ok("list", "-wrap-ttl=1m", "-field=wrapping_token", "sys/policy").out, r"^\S+$")
        self.client.ok("namespace", "create", "locked")
        self.assert_refused(["namespace", "lock", "-field=unlock-key", "locked"])
        key = self.client.ok("namespace", "lock", "-field=unlock_key", "locked").out
        self.client.ok("namespace", "unlock", f"-unlock-key={key}", "locked")

    def test_commands_that_accept_it_print_nothing_else(self):
        for mount in ("pki", "child"):
            self.mount(mount, "pki")
        self.server.write("pki/root/generate/internal", {"common_name": "CA", "key_type": "ec", "ttl": "700h"})
        role = {"allow_any_name": True, "key_type": "ec", "generate_lease": True, "ttl": "1h"}
        self.server.write("pki/roles/any", role)
        values = {
            "lease": self.server.write("pki/issue/any", {"common_name": "a"}).json()["lease_id"],
            "token": self.client.ok("token", "create", "-ttl=1h", "-policy=default", "-field=token").out,
            "wrapped": self.client.ok("read", "-wrap-ttl=10m", "-field=wrapping_token", "sys/mounts").out,
        }
        for name, rest in HONOURED.items():
            with self.subTest(name):
                force = ["-force"] if name == "write" else []
                ran = self.client.run(*name.split(), "-field=absent", *force, *rest.format(**values).split())
                self.assertEqual((ran.status, ran.out), (1, ""), ran)
                self.assertIn('Field "absent" not present', ran.err, ran)
