"""Tests of the `rabbitmq` secrets engine that run against both the stand-in and a real broker."""

import json
import urllib.parse
from typing import Any

import hvac

import harness
from cloud import Response
from harness import Server, wait_for
from manual import run_example
from oracles import Vault
from rabbitmq_broker import ADMINISTRATOR
from rabbitmq_stand_in import StandIn

HOST = "rabbitmq.example.com"
CONNECTION = {"connection_uri": f"https://{HOST}", "username": ADMINISTRATOR[0], "password": ADMINISTRATOR[1]}
ODD_VHOST = "a/b c?#%"
PERMISSIONS = {"configure": "^app-", "write": "^amq.topic$", "read": "^app-in"}
TOPICS = {"write": "^orders", "read": "^events"}
ROLE = {
    "tags": "management, monitoring",
    "vhosts": json.dumps({"/": PERMISSIONS, ODD_VHOST: {"read": ".*"}}),
    "vhost_topics": json.dumps({"/": {"amq.topic": TOPICS}}),
}


def segment(name: str) -> str:
    return urllib.parse.quote(name, safe="")


class Scenarios:
    """A mixin for a `LeasingCase` that has a `broker`, which `handler` serves at `HOST`."""

    def mount(self, server: Server | None = None, **connection: Any) -> str:
        """Returns a mount with the role `app`. The names of its users start with its path."""
        server = server or self.server
        mount = self.enable("rabbitmq", server)
        self.broker.ok("PUT", f"vhosts/{segment(ODD_VHOST)}")
        template = {"username_template": mount + "-{{.RoleName}}-{{random 20}}"}
        self.expect(server.write(f"{mount}/config/connection", CONNECTION | template | connection), 204)
        self.expect(server.write(f"{mount}/roles/app", ROLE), 204)
        return mount

    def issue(self, mount: str, **options: Any) -> dict[str, Any]:
        return self.expect(self.server.read(f"{mount}/creds/app", **options), 200).json()

    def users(self, prefix: str) -> list[str]:
        return sorted(user["name"] for user in self.broker.ok("GET", "users/") if user["name"].startswith(prefix))

    def add_user(self, name: str) -> dict[str, Any]:
        """Creates a user that does not belong to the engine."""
        self.broker.ok("PUT", f"users/{name}", {"password": "their own", "tags": "policymaker"})
        return self.broker.ok("GET", f"users/{name}")

    def test_a_user_has_the_roles_permissions_until_its_lease_ends(self) -> None:
        mount = self.mount(username_template="../odd name?/{{uuid}}")
        issued = self.issue(mount)
        name = issued["data"]["username"]
        self.assertRegex(issued["data"]["password"], "^[A-Za-z0-9]{36}$")
        self.assertEqual(self.broker.ok("GET", f"users/{segment(name)}")["tags"], ["management", "monitoring"])
        self.assertCountEqual(
            self.broker.ok("GET", f"users/{segment(name)}/permissions"),
            [
                {"user": name, "vhost": "/"} | PERMISSIONS,
                {"user": name, "vhost": ODD_VHOST, "configure": "", "write": "", "read": ".*"},
            ],
        )
        topics = self.broker.ok("GET", f"users/{segment(name)}/topic-permissions")
        self.assertEqual(topics, [{"user": name, "vhost": "/", "exchange": "amq.topic"} | TOPICS])
        # Neither a deleted role nor a changed password keeps the user alive.
        self.expect(self.server.delete(f"{mount}/roles/app"), 204)
        self.add_user(segment(name))
        self.expect(self.server.write("sys/leases/renew", {"lease_id": issued["lease_id"], "increment": 1}), 200)
        wait_for("the lease to expire", lambda: not self.users(name))

    def test_a_password_follows_its_policy(self) -> None:
        policy = 'length = 30\nrule "charset" { charset = "äb\\":" }'
        self.expect(self.server.write("sys/policies/password/odd", {"policy": policy}), 204)
        mount = self.mount(password_policy="odd")
        self.assertRegex(self.issue(mount)["data"]["password"], '^[äb":]{30}$')
        # A rollback recognises the user by that password.
        self.expect(self.server.write(f"{mount}/roles/app", {"vhosts": '{"/": {}, "missing": {}}'}), 204)
        self.refused(self.server.read(f"{mount}/creds/app"), 500, "for missing: vhost_or_user_not_found")
        wait_for("the rollback", lambda: len(self.users(mount)) == 1)

    def test_a_name_that_is_taken_is_neither_overwritten_nor_deleted(self) -> None:
        mount = self.mount(username_template="fixed")
        issued = self.issue(mount)
        self.refused(self.server.read(f"{mount}/creds/app"), 500, "already exists")
        self.expect(self.revoke(issued), 204)
        self.assertEqual(self.users("fixed"), [])

        # Somebody replaces a leased user.
        issued = self.issue(mount)
        self.broker.ok("DELETE", "users/fixed")
        theirs = self.add_user("fixed")
        self.expect(self.revoke(issued), 204)
        self.refused(self.server.read(f"{mount}/creds/app"), 500, "already exists")
        self.assertEqual(self.broker.ok("GET", "users/fixed"), theirs)

        # Somebody takes the name after it was looked up.
        self.broker.ok("DELETE", "users/fixed")
        hold = self.internet.hold(lambda it: it.path == "/api/users/fixed")
        answer = self.in_background(hold, lambda: self.server.read(f"{mount}/creds/app"))
        self.refused(self.server.read(f"{mount}/creds/app"), 500, "already exists")
        theirs = self.add_user("fixed")
        hold.release()
        self.refused(answer.result(), 500, "already exists")
        self.expect(self.server.write(f"{mount}/config/connection", CONNECTION | {"username_template": mount}), 204)
        self.expect(self.server.write(f"{mount}/roles/lost", {"vhosts": '{"missing": {}}'}), 204)
        self.await_rollbacks(lambda: self.server.read(f"{mount}/creds/lost"), lambda: not self.users(mount))
        self.assertEqual(self.broker.ok("GET", "users/fixed"), theirs)
        self.assertEqual(self.broker.ok("GET", "users/fixed/permissions"), [])

    def test_a_lease_is_revoked_only_by_the_broker_that_has_its_user(self) -> None:
        self.internet.serve("other.example.com", StandIn())
        self.internet.serve("alias.example.com", self.handler)
        mount = self.mount()
        issued = self.issue(mount)
        for host, status, users in (("other", 500, 1), ("alias", 204, 0)):
            moved = CONNECTION | {"connection_uri": f"https://{host}.example.com"}
            self.expect(self.server.write(f"{mount}/config/connection", moved), 204)
            self.expect(self.revoke(issued), status)
            self.assertEqual(len(self.users(mount)), users)

    def test_a_user_is_removed_if_the_response_to_its_creation_is_lost(self) -> None:
        def lose(request):
            response = self.handler(request)
            return Response(502, {"reason": request.body.decode()}) if request.method == "PUT" else response

        self.internet.serve("lossy.example.com", lose)
        mount = self.mount(connection_uri="https://lossy.example.com")
        self.refused(self.server.read(f"{mount}/creds/app"), 503, '"password":"[redacted]"')
        wait_for("the rollback", lambda: not self.users(mount))

    def test_a_broker_that_hangs_slows_only_its_own_request(self) -> None:
        slow, other = self.mount(), self.mount()
        hold = self.internet.hold(lambda it: it.method == "PUT" and slow in it.path)
        answer = self.in_background(hold, lambda: self.server.read(f"{slow}/creds/app"))
        self.issue(other)
        self.issue(slow)
        hold.release()
        self.assertIn(answer.result().status, (200, 503))

    def test_hvac_and_the_vault_cli_configure_and_use_it(self) -> None:
        engine, at = hvac.Client(self.server.address, self.server.token).secrets.rabbitmq, self.enable("rabbitmq")
        engine.configure(**CONNECTION, mount_point=at)
        engine.configure_lease(600, 1200, mount_point=at)
        engine.create_role("app", vhosts=json.dumps({"/": PERMISSIONS}), mount_point=at)
        self.assertEqual(engine.read_role("app", mount_point=at)["data"]["vhosts"], {"/": PERMISSIONS})
        issued = engine.generate_credentials("app", mount_point=at)
        self.assertEqual((issued["lease_duration"], len(self.users(issued["data"]["username"]))), (600, 1))
        engine.delete_role("app", mount_point=at)

        vault = harness.Client(Vault().program(), self.server, self.folder)
        vault.ok("write", f"{at}/config/connection", *(f"{key}={value}" for key, value in CONNECTION.items()))
        vault.ok("write", f"{at}/roles/cli", "tags=management")
        issued = vault.json("read", f"{at}/creds/cli")
        self.assertEqual(len(self.users(issued["data"]["username"])), 1)
        vault.ok("lease", "revoke", "-sync", issued["lease_id"])
        self.assertEqual(self.users(issued["data"]["username"]), [])

    def test_the_example_of_the_manual(self) -> None:
        before, folder = self.users(""), self.fresh()
        with open(f"{folder}/password.txt", "w") as password:
            password.write(ADMINISTRATOR[1])
        run_example(self.server, "secrets/rabbitmq.md", "Set-up", folder)
        output = run_example(self.server, "secrets/rabbitmq.md", "Example", folder)
        self.assertRegex(output, r"username +root-[0-9a-f-]{36}")
        self.assertLessEqual(set(self.users("")), set(before))
