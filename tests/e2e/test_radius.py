"""The `radius` auth method, against FreeRADIUS."""

import concurrent.futures
import pathlib
import socket

import hvac

import harness
from cloud import CloudCase
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault
from radius_servers import SECRET, FreeRadius
from requests_to_compare import row

LONG = "a password of more than one block, with ü"
PASSWORDS = {"ann": "pw", "bob": LONG}


def requests(config):
    def at(title, method, path, body=None, **more):
        return row(f"radius: {title}", method, f"auth/radius/{path}", body, **more)

    settings = {"unregistered_user_policies": "guest,other", "token_policies": "all", "token_ttl": "1h"}
    settings |= {"nas_port": 7, "nas_identifier": "here", "dial_timeout": "20s", "read_timeout": 60}
    return [
        row("radius: enable", "POST", "sys/auth/radius", {"type": "radius"}),
        at("read no configuration", "GET", "config"),
        at("log in without a configuration", "POST", "login/ann", {"password": "pw"}),
        at("configure without a host", "POST", "config", {}),
        at("configure without a secret", "POST", "config", {"host": "a"}),
        at("configure", "POST", "config", config),
        at("read the defaults", "GET", "config"),
        at("configure more", "POST", "config", settings),
        at("read the settings", "GET", "config"),
        at("grant root to everybody", "POST", "config", {"unregistered_user_policies": "root"}),
        at("list no users", "LIST", "users"),
        at("register", "POST", "users/ann", {"policies": "Dev,ops"}),
        at("register without policies", "POST", "users/a@example.com", {}),
        at("grant root", "POST", "users/bob", {"policies": "root"}),
        at("list users", "LIST", "users"),
        at("read a user", "GET", "users/ann"),
        at("read a user without policies", "GET", "users/a@example.com"),
        at("log in", "POST", "login/ann", {"password": "pw"}),
        at("log in unregistered", "POST", "login", {"username": "bob", "password": LONG}),
        at("log in with two names", "POST", "login/bob", {"username": "ann", "password": "pw"}),
        at("log in with a wrong password", "POST", "login/ann", {"password": "wrong"}),
        at("log in as nobody", "POST", "login/a/b", {"password": "pw"}),
        at("log in without a password", "POST", "login/ann", {}),
        at("log in without a name", "POST", "login", {"password": "pw"}),
        at("delete a user", "DELETE", "users/ann"),
        at("read a deleted user", "GET", "users/ann"),
        at("bind to another network", "POST", "config", {"token_bound_cidrs": "192.0.2.0/24"}),
        at("log in from outside", "POST", "login/ann", {"password": "wrong"}),
    ]


class Radius(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.radius, cls.server = FreeRadius(cls.folder, PASSWORDS), cls.start_dev()
        cls.addClassCleanup(cls.radius.stop)

    def enable(self, path, server=None, **settings):
        server = server or self.server
        self.expect(server.write(f"sys/auth/{path}", {"type": "radius"}), 204)
        self.expect(server.write(f"auth/{path}/config", self.radius.config | {"read_timeout": 60} | settings), 204)

    def log_in(self, path, name="ann", server=None):
        return (server or self.server).write(f"auth/{path}/login/{name}", {"password": "pw"}, token="")

    def test_answers_are_vault_s(self):
        lenient = FreeRadius(self.folder, PASSWORDS, is_strict=False)
        self.addCleanup(lenient.stop)
        self.compare("radius", requests(lenient.config), (self.start_dev(), self.start_vault()))
        self.assertEqual(lenient.process.output().count('NAS-Identifier = "here"'), 10)

    def test_the_manual_s_example_works(self):
        folder = pathlib.Path(self.fresh())
        (folder / "radius-secret").write_text(f"{SECRET}\n")
        replace = {"radius.example.com": "localhost", "1812": str(self.radius.port)}
        run_example(self.server, "auth/radius.md", "Set-up", folder, replace=replace)
        replace = {"username=ann": "username=ann password=pw"}
        run_example(self.server, "auth/radius.md", "Example", folder, replace=replace)

    def test_hvac_and_the_vault_cli_configure_and_use_it(self):
        client = hvac.Client(self.server.address, self.server.token)
        client.sys.enable_auth_method("radius", path="clients")
        client.auth.radius.configure(**self.radius.config, unregistered_user_policies=["guest"], mount_point="clients")
        client.auth.radius.register_user("bob", ["dev"], mount_point="clients")
        self.assertEqual(
            client.auth.radius.login("bob", LONG, mount_point="clients")["auth"]["policies"], ["default", "dev"]
        )
        vault = harness.Client(Vault().program(), self.server, self.folder)
        vault.ok("write", "auth/clients/users/ann", "policies=ops")
        login = vault.json("login", "-method=radius", "-path=clients", "username=ann", "password=pw")
        self.assertEqual(login["auth"]["policies"], ["default", "ops"])

    def test_the_case_of_a_name_changes_neither_entity_nor_policies(self):
        self.enable("case", unregistered_user_policies="everything")
        entity = self.log_in("case", "Ann").json()["auth"]["entity_id"]
        self.expect(self.server.write("auth/case/users/ann", {"policies": "little"}), 204)
        for name in ("ann", "ANN"):
            auth = self.log_in("case", name).json()["auth"]
            self.assertEqual((auth["entity_id"], auth["policies"]), (entity, ["default", "little"]))

    def test_a_renewal_asks_the_server_again(self):
        self.enable("renewal")
        token = self.log_in("renewal").json()["auth"]["client_token"]
        self.assertNotIn('"pw"', str(self.expect(self.server.read("auth/token/lookup-self", token=token), 200)))
        self.expect(self.server.write("auth/token/renew-self", token=token), 200)
        self.server.write("auth/renewal/users/ann", {"policies": "new"})
        self.assertIn("policies have changed", str(self.server.write("auth/token/renew-self", token=token)))
        self.server.delete("auth/renewal/users/ann")
        changed = FreeRadius(self.folder, {"ann": "another"})
        self.addCleanup(changed.stop)
        self.expect(self.server.write("auth/renewal/config", changed.config), 204)
        self.assertIn("access denied", str(self.server.write("auth/token/renew-self", token=token)))
        self.expect(self.server.write("auth/renewal/config", self.radius.config | {"host": "localhost"}), 204)
        self.assertIn("host has changed", str(self.server.write("auth/token/renew-self", token=token)))

    def test_a_silent_server_holds_up_only_its_own_mount(self):
        with socket.socket(type=socket.SOCK_DGRAM) as silent, concurrent.futures.ThreadPoolExecutor() as pool:
            silent.bind(("127.0.0.1", 0))
            silent.settimeout(harness.START_SECONDS_MAX)
            self.enable("silent", port=silent.getsockname()[1])
            self.enable("healthy")
            waiting = pool.submit(self.log_in, "silent")
            silent.recv(4096)
            self.expect(self.log_in("healthy"), 200)
            self.assertFalse(waiting.done())
            silent.close()
            self.assertIn("cannot be reached", self.expect(waiting.result(), 400).errors()[0])

    def test_a_wrong_secret_is_named_as_a_cause(self):
        self.enable("wrong", secret="another", read_timeout=1)
        self.assertIn("check host, port and secret", self.expect(self.log_in("wrong"), 400).errors()[0])

    def test_terraform_manages_it_without_drift(self):
        tofu = OpenTofu(self.server, self.folder, "radius.tf", radius=self.radius.config)
        for policy in ("first", "second"):
            tofu.apply(policy=policy)
            self.assertEqual(self.log_in("terraform").json()["auth"]["policies"], ["default", policy])
        tofu.destroy()

    def test_a_token_renews_after_its_leader_is_killed(self):
        cluster = self.cluster().start()
        leader = cluster.active()
        standby = next(node for node in cluster.nodes if node is not leader)
        self.enable("radius", standby)
        token = self.expect(self.log_in("radius", server=standby), 200).json()["auth"]["client_token"]
        leader.process.kill()
        self.expect(standby.write("auth/token/renew-self", token=token), 200)
        self.expect(self.log_in("radius", server=standby), 200)
