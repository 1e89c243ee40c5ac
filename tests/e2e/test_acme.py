"""The PKI engine's ACME server: beside Vault, with real clients, and through a failover."""

import itertools
import json
import pathlib
import socket
import ssl
import subprocess
import threading

import hvac
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

import comparison
import deployed
import harness
import requests_of_acme
from acme_client import AcmeClient, csr, identifiers, jwk, jws, new_key, problem, revocation
from acme_targets import CHALLENGES, CLIENT, WEB, WEB6, Targets
from cloud import CloudCase
from harness import wait_for
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault

NAME = "www.example.com"
MOUNTS = (f"pki-{number}" for number in itertools.count())
CERTBOT = ["-n", "--config-dir", ".", "--work-dir", "work", "--logs-dir", "logs", "--http-01-address", CLIENT]


def names_in(certificate):
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    return [str(name.value) for name in names.value]


def certificate_in(file):
    return x509.load_pem_x509_certificate(pathlib.Path(file).read_bytes())


class AcmeCase(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.targets = Targets(cls.folder)
        cls.addClassCleanup(cls.targets.stop)

    def enable(self, server, **config):
        """Mounts an engine with a CA and the role `web`, and returns its path."""
        mount = next(MOUNTS)
        self.expect(server.write(f"sys/mounts/{mount}", {"type": "pki"}), 204)
        for path, body in {
            "root/generate/internal": {"common_name": "Root", "key_type": "ec", "ttl": "700h"},
            "config/cluster": {"path": f"{server.address}/v1/{mount}"},
            "roles/web": {"allowed_domains": "example.com", "allow_subdomains": True, "key_type": "any"},
            "config/acme": {"enabled": True, "dns_resolver": self.targets.resolver} | config,
        }.items():
            self.expect(server.write(f"{mount}/{path}", body), 200)
        return mount

    def program(self, name, *arguments, folder):
        done = subprocess.run(
            [harness.needs(name), *arguments],
            cwd=folder,
            env=harness.clean_env(folder),
            capture_output=True,
            text=True,
            timeout=harness.COMMAND_SECONDS_MAX,
            check=False,
        )
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def lego(self, folder, directory, name, *arguments):
        common = ["--server", directory, "--accept-tos", "--email", "ops@example.com", "--domains", name]
        self.program("lego", *common, "--path", folder, *arguments, folder=folder)


class BesideVault(AcmeCase):
    def test_requests_get_the_answers_of_vault(self):
        pair = self.start_dev(), self.start_vault()
        for server in pair:
            server.clients = requests_of_acme.signers(server, self.targets)
            comparison.KEPT[server.address] = {"@origin@": server.address}
        self.compare("acme", requests_of_acme.requests(self.targets), pair)


class OneServer(AcmeCase):
    """Gives each test a mount of its own, which is not tuned, and an account in its default directory."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev()

    def setUp(self):
        self.mount = self.enable(self.server)
        self.client = self.new_client().register()
        self.addCleanup(self.server.delete, f"sys/mounts/{self.mount}")

    def new_client(self, prefix="", key=None):
        return AcmeClient(self.server, f"{self.mount}/{prefix}acme/", self.targets, key)

    def write(self, path, **body):
        return self.server.write(f"{self.mount}/{path}", body)

    def respond(self, name, kind="http-01", page=None):
        """Starts a validation. `page` receives the path of `http-01`, whose right response moves below `/moved`."""
        challenge = self.client.prepare(self.client.order(name)["authorizations"][0], kind)
        if page:
            path = CHALLENGES + challenge["token"]
            self.targets.pages["/moved" + path] = self.targets.pages[path]
            self.targets.pages[path] = page(path)
        self.expect(self.client.post(challenge["url"], {}), 200)
        return challenge["url"]

    def revoked_serials(self):
        return [one.serial_number for one in x509.load_der_x509_crl(self.server.read(f"{self.mount}/crl").body)]


class Guards(OneServer):
    def test_a_validation_reaches_loopback_only_where_that_is_permitted(self):
        self.targets.addresses |= {
            "loopback.example.com": ["127.0.0.1"],
            "mapped.example.com": ["::ffff:127.0.0.1"],
            "rebinding.example.com": [WEB, "127.0.0.1"],
        }
        self.targets.requests.clear()
        refused = [
            self.respond(name, kind)
            for name in ("127.0.0.1", "loopback.example.com", "mapped.example.com")
            for kind in ("http-01", "tls-alpn-01")
        ]
        for origin in ("http://127.0.0.1", "https://loopback.example.com", "http://[::ffff:127.0.0.1]"):
            refused.append(self.respond(NAME, page=lambda path, origin=origin: (302, f"{origin}/moved{path}", "")))
        refused.append(self.respond("rebinding.example.com", page=lambda path: (302, f"/moved{path}", "")))
        for url in refused:
            self.assertIn("challenge_permitted_ip_ranges", self.client.outcome(url)["error"]["detail"])
        self.assertEqual({address for address, _ in self.targets.requests}, {WEB})

        self.expect(self.write("config/acme", challenge_permitted_ip_ranges="127.0.0.1"), 200)
        permitted, other = self.respond("loopback.example.com"), self.respond(NAME)
        self.assertEqual(self.client.outcome(permitted)["status"], "valid")
        self.assertIn("challenge_permitted_ip_ranges", self.client.outcome(other)["error"]["detail"])

    def test_a_wrong_response_fails_and_is_not_quoted(self):
        secret = "internal-secret"
        pages = {
            "incorrectResponse": [(200, "", secret), (200, "", secret * 100_000), (500, "", secret)],
            "connection": [(302, f"http://{self.targets.resolver}/{secret}", "")],
        }
        urls = [(kind, self.respond(NAME, page=lambda _, page=page: page)) for kind in pages for page in pages[kind]]
        urls.append(("connection", self.respond(NAME, page=lambda path: (302, path, ""))))
        # Nothing is published for these two, except a TXT record of another value.
        self.targets.provide("dns-01", "bare.example.com", "", "", secret)
        for kind, index in (("incorrectResponse", 1), ("tls", 2)):
            authorization = self.client.get(self.client.order("bare.example.com")["authorizations"][0])
            url = authorization["challenges"][index]["url"]
            self.expect(self.client.post(url, {}), 200)
            urls.append((kind, url))
        for kind, url in urls:
            challenge = self.client.outcome(url)
            self.assertEqual(challenge["error"]["type"], f"urn:ietf:params:acme:error:{kind}", challenge)
            self.assertNotIn(secret, json.dumps(challenge))

    def test_a_certificate_has_nothing_that_was_not_validated(self):
        wide = {"allow_any_name": True, "key_type": "any", "allowed_uri_sans": "*", "allowed_other_sans": "*"}
        self.expect(self.write("roles/wide", allowed_serial_numbers="*", **wide), 200)
        for client in (self.client, self.new_client("roles/wide/").register()):
            order = client.ready_order(NAME)
            for payload in (
                csr([NAME, x509.UniformResourceIdentifier("spiffe://example.com/admin")]),
                csr([NAME, x509.RFC822Name("admin@example.com")]),
                csr([NAME, x509.OtherName(x509.ObjectIdentifier("1.3.6.1.4.1.311.20.2.3"), b"\x0c\x05admin")]),
                csr([NAME, x509.RegisteredID(x509.ObjectIdentifier("1.2.3"))]),
                csr([NAME], subject="CN=admin@example.com"),
                csr([NAME], extensions=(x509.BasicConstraints(ca=True, path_length=None),)),
                csr([NAME], key=client.key),
            ):
                self.assertEqual(problem(client.post(order["finalize"], payload)), "badCSR")
            wishes = (
                x509.ExtendedKeyUsage([ExtendedKeyUsageOID.OCSP_SIGNING]),
                x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), b"\x05\x00"),
            )
            leaf = client.finalize(order, csr([NAME], None, f"CN={NAME},O=Admins,2.5.4.5=1", wishes))
            self.assertEqual((leaf.subject.rfc4514_string(), names_in(leaf)), (f"CN={NAME}", [NAME]))
            usages = leaf.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
            self.assertEqual(list(usages), [ExtendedKeyUsageOID.SERVER_AUTH])
            self.assertNotIn("1.2.3.4", [one.oid.dotted_string for one in leaf.extensions])
            self.assertEqual(problem(client.post(order["finalize"], csr([NAME]))), "orderNotReady")

    def test_the_directory_decides_on_role_and_issuer(self):
        self.expect(self.write("roles/wide", allow_any_name=True), 200)
        self.expect(self.write("config/acme", default_directory_policy="role:web"), 200)
        body = self.client.sign("new-order", identifiers("www.example.org")) | {"role": "wide"}
        self.assertEqual(problem(self.client.deliver("new-order", body)), "rejectedIdentifier")
        order = self.client.ready_order(NAME)
        self.expect(self.write("roles/web", allowed_domains="example.org", key_type="any"), 200)
        self.assertEqual(problem(self.client.post(order["finalize"], csr([NAME]))), "rejectedIdentifier")
        self.expect(self.write("root/generate/internal", common_name="Other", issuer_name="other", key_type="ec"), 200)
        self.expect(self.write("config/acme", allowed_issuers="default"), 200)
        self.expect(self.server.read(f"{self.mount}/issuer/other/acme/directory"), 500)
        self.expect(self.server.read(f"{self.mount}/issuer/default/acme/directory"), 200)

    def test_a_role_decides_on_the_form_of_the_common_name(self):
        role = {"allow_any_name": True, "key_type": "any", "cn_validations": "email", "require_cn": False}
        self.expect(self.write("roles/mail", **role), 200)
        client = self.new_client("roles/mail/").register()
        order = client.ready_order(NAME)
        self.assertEqual(problem(client.post(order["finalize"], csr([NAME], subject=f"CN={NAME}"))), "badCSR")
        self.assertEqual(client.finalize(order, csr([NAME])).subject.rfc4514_string(), "")

    def test_a_look_alike_certificate_revokes_nothing(self):
        leaf, key = self.client.finalize(self.client.ready_order(NAME), csr([NAME])), new_key()
        times = leaf.not_valid_before_utc, leaf.not_valid_after_utc
        builder = x509.CertificateBuilder(leaf.issuer, leaf.subject, key.public_key(), leaf.serial_number, *times)
        forged = builder.sign(key, leaf.signature_hash_algorithm)
        self.assertEqual(problem(self.new_client(key=key).post("revoke-cert", revocation(forged))), "malformed")
        self.assertEqual(self.revoked_serials(), [])
        self.expect(self.client.post("revoke-cert", revocation(leaf)), 200)
        self.assertEqual(self.revoked_serials(), [leaf.serial_number])

    def test_bad_requests_get_a_problem_and_a_fresh_nonce(self):
        good = self.client.sign("orders")
        self.expect(self.client.deliver("orders", good), 200)
        new, many = self.new_client(), [f"n{number}.example.com" for number in range(101)]
        for kind, answer in (
            ("badNonce", self.client.deliver("orders", good)),
            ("malformed", self.client.deliver("orders", self.client.sign("orders") | {"payload": "e30"})),
            ("malformed", self.client.deliver("orders", good | {"protected": "!"})),
            ("malformed", self.client.post("orders", crit=["b64"])),
            ("malformed", self.client.post("new-order", [])),
            ("malformed", self.client.post("new-order", identifiers(*many))),
            ("malformed", self.client.post("new-order", identifiers(NAME) | {"more": "a" * 200_000})),
            ("accountDoesNotExist", self.client.post("orders", kid="..")),
            ("badSignatureAlgorithm", self.client.post("orders", alg="HS256")),
            ("badPublicKey", new.post("new-account", {}, jwk={"kty": "oct", "k": "AAAA"})),
            ("invalidContact", new.post("new-account", {"contact": ["mailto:" + "a" * 2000]})),
            ("unauthorized", self.new_client().register().post(self.client.kid, {"status": "deactivated"})),
        ):
            self.assertEqual(problem(answer), kind, answer)
            self.expect(self.client.post("orders", nonce=answer.headers["replay-nonce"]), 200)

    def test_a_refused_binding_does_not_use_up_its_key(self):
        self.expect(self.server.write(f"{self.mount}/acme/new-eab", token=""), 403)
        eab, client = self.write("acme/new-eab").data(), self.new_client()
        for kind, payload in (
            ("unauthorized", client.binding(eab | {"key": "AAAA"})),
            ("unauthorized", client.binding(eab, url="https://other.example.com/")),
            ("malformed", client.binding(eab, alg="none")),
            ("malformed", self.new_client().binding(eab)),
            ("invalidContact", client.binding(eab) | {"contact": ["\n"]}),
        ):
            self.assertEqual(problem(client.post("new-account", payload)), kind)
        client.register(client.binding(eab))
        self.expect(self.server.list(f"{self.mount}/eab"), 404)

    def test_the_environment_can_demand_bindings(self):
        server = self.start_dev(VAULT_DISABLE_PUBLIC_ACME="true")
        mount = self.enable(server, eab_policy="always-required")
        self.expect(server.read(f"{mount}/acme/directory"), 200)
        refused = self.expect(server.write(f"{mount}/config/acme", {"eab_policy": "new-account-required"}), 400)
        self.assertIn("VAULT_DISABLE_PUBLIC_ACME", refused.errors()[0])


class Protocol(OneServer):
    def test_addresses_and_redirects_are_validated(self):
        self.targets.addresses["six.example.com"] = [WEB6]
        names = (WEB, WEB6, "six.example.com")
        urls = [self.respond(name, kind) for name in names for kind in ("http-01", "tls-alpn-01")]
        urls.append(self.respond(NAME, page=lambda path: (301, f"https://other.example.com/moved{path}", "")))
        for url in urls:
            challenge = self.client.outcome(url)
            self.assertEqual(challenge["status"], "valid", challenge)

    def test_a_wildcard_and_its_domain_share_a_certificate_that_ends_with_its_issuer(self):
        names = ["example.com", "*.example.com"]
        leaf = self.client.finalize(self.client.ready_order(*names, kind="dns-01"), csr(names))
        root = x509.load_der_x509_certificate(self.server.read(f"{self.mount}/ca").body)
        self.assertEqual((names_in(leaf), leaf.not_valid_after_utc), (names, root.not_valid_after_utc))
        leaf.verify_directly_issued_by(root)

    def test_a_target_that_hangs_delays_no_other_validation(self):
        released = threading.Event()
        self.addCleanup(released.set)

        def hanging(path):
            return lambda: released.wait() and self.targets.pages["/moved" + path]

        waiting = [self.respond(f"slow{number}.example.com", page=hanging) for number in range(12)]
        self.assertEqual(self.client.outcome(self.respond(NAME))["status"], "valid")
        self.assertEqual({self.client.get(url)["status"] for url in waiting}, {"processing"})
        released.set()
        wait_for("the validations", lambda: all(self.client.get(url)["status"] == "valid" for url in waiting))

    def test_an_account_keeps_its_contacts_and_changes_its_key(self):
        client, other, contact = self.client, self.new_client().register(), ["mailto:ops@example.com"]
        self.expect(client.post(client.kid, {"contact": contact}), 200)
        self.assertEqual(client.get(client.get(client.kid)["orders"]), {"orders": []})

        def change(key, signer=None, old=None):
            header = {"jwk": jwk(key), "url": client.url("key-change")}
            inner = jws(signer or key, header, {"account": client.kid, "oldKey": jwk(old or client.key)})
            return client.post("key-change", inner)

        self.assertEqual(self.expect(change(other.key), 409).headers["location"], other.kid)
        key, old = new_key(), client.key
        self.expect(change(key, signer=new_key()), 400)
        self.expect(change(key, old=other.key), 400)
        self.expect(change(key), 200)
        self.expect(client.post(client.kid), 400)
        client.key = key
        self.assertEqual(client.get(client.kid)["contact"], contact)
        found = [self.new_client(key=one).post("new-account", {"onlyReturnExisting": True}) for one in (key, old)]
        self.assertEqual([answer.headers.get("location") for answer in found], [client.kid, None])

    def test_a_validation_moves_to_another_namespace_with_its_mount(self):
        moved = threading.Event()
        self.addCleanup(moved.set)
        self.respond(NAME, page=lambda path: lambda: moved.wait() and self.targets.pages["/moved" + path])
        self.expect(self.server.write("sys/namespaces/team"), 200)
        self.expect(self.server.write("sys/remount", {"from": self.mount, "to": "team/pki"}), 200)
        public = {"path": f"{self.server.address}/v1/team/pki"}
        wait_for("the mount to move", lambda: self.server.write("team/pki/config/cluster", public).status == 200)
        moved.set()
        self.client.directory = "team/pki/acme/"
        (url,) = self.client.get("orders")["orders"]
        wait_for("the order to be ready", lambda: self.client.get(url)["status"] == "ready")
        self.assertEqual(names_in(self.client.finalize(self.client.get(url), csr([NAME]))), [NAME])

    def test_tidy_removes_the_order_of_an_expired_certificate(self):
        self.expect(self.write("config/acme", max_ttl=2), 200)
        order = self.client.ready_order(NAME)
        self.client.finalize(order, csr([NAME]))

        def tidied():
            self.expect(self.write("tidy", tidy_acme=True, safety_buffer=1), 202)
            return self.server.read(f"{self.mount}/tidy-status").data()["acme_orders_deleted_count"]

        self.assertEqual(wait_for("the order to be tidied", tidied, every=0.2), 1)
        for url in (order["url"], *order["authorizations"]):
            self.assertEqual(problem(self.client.post(url)), "malformed")

    def test_hvac_and_the_vault_command_manage_bindings_and_accounts(self):
        api = hvac.Client(self.server.address, self.server.token)
        command = harness.Client(Vault().program(), self.server, self.folder)
        api.write(f"{self.mount}/config/acme", eab_policy="always-required")
        command.ok("write", f"{self.mount}/config/acme", "max_ttl=24h")
        config = api.read(f"{self.mount}/config/acme")["data"]
        self.assertEqual((config["eab_policy"], config["max_ttl"]), ("always-required", 86400))
        path = f"{self.mount}/acme/new-eab"
        for eab in (api.write(path)["data"], command.json("write", "-f", path)["data"]):
            client = self.new_client()
            client.register(client.binding(eab))
            account = f"{self.mount}/acme/mgmt/account/keyid/{client.kid.rpartition('/')[2]}"
            self.assertEqual(api.read(account)["data"]["eab"]["eab_id"], eab["id"])
            command.ok("write", account, "status=revoked")
            self.assertEqual(problem(client.post("orders")), "unauthorized")

    def test_the_example_of_the_manual_gets_a_certificate_with_certbot(self):
        harness.needs("certbot")
        folder, name = self.fresh(), "www.client.example.com"
        run_example(self.server, "secrets/acme.md", "Set-up", folder, replace={"10.0.0.2:53": self.targets.resolver})
        replace = {"certbot certonly": f"certbot certonly {' '.join(CERTBOT)}", "www.example.com": name}
        run_example(self.server, "secrets/acme.md", "Get a certificate with certbot", folder, replace=replace)
        self.assertEqual(names_in(certificate_in(f"{folder}/live/{name}/cert.pem")), [name])


class RealClients(OneServer):
    def test_real_clients_certbot_gets_a_wildcard_revokes_it_and_unregisters(self):
        folder = self.fresh()

        def certbot(*arguments):
            self.program("certbot", *arguments, *CERTBOT, "--server", self.client.url("directory"), folder=folder)

        hook = f'echo "_acme-challenge.$CERTBOT_DOMAIN $CERTBOT_VALIDATION" >> {self.targets.txt_file}'
        manual = ["--manual", "--preferred-challenges", "dns", "--manual-auth-hook", hook]
        certbot("certonly", *manual, "--agree-tos", "-m", "ops@example.com", "-d", "*.example.com", "-d", "example.com")
        file = f"{folder}/live/example.com/cert.pem"
        leaf = certificate_in(file)
        self.assertEqual(names_in(leaf), ["*.example.com", "example.com"])
        certbot("update_account", "-m", "other@example.com")
        certbot("revoke", "--cert-path", file, "--key-path", file.replace("cert.pem", "privkey.pem"))
        self.assertEqual(self.revoked_serials(), [leaf.serial_number])
        certbot("unregister")
        accounts = f"{self.mount}/acme/mgmt/account/keyid"
        shown = [self.server.read(f"{accounts}/{one}").data() for one in self.server.list(accounts).data()["keys"]]
        expected = ("deactivated", ["mailto:other@example.com"])
        self.assertIn(expected, [(one["status"], one["contacts"]) for one in shown])

    def test_real_clients_lego_registers_with_a_binding_renews_and_revokes(self):
        self.expect(self.write("config/acme", eab_policy="always-required"), 200)
        eab, folder, name = self.write("roles/web/acme/new-eab").data(), self.fresh(), "lego.client.example.com"
        directory, file = self.new_client("roles/web/").url("directory"), f"{folder}/certificates/{name}.crt"
        binding = ["--eab", "--kid", eab["id"], "--hmac", eab["key"]]
        self.lego(folder, directory, name, *binding, "--tls", "--tls.port", f"{CLIENT}:443", "run")
        first = certificate_in(file)
        renew = ["renew", "--days", "999", "--no-random-sleep"]
        self.lego(folder, directory, name, *binding, "--http", "--http.port", f"{CLIENT}:80", *renew)
        second = certificate_in(file)
        self.assertEqual((names_in(first), names_in(second)), ([name], [name]))
        self.assertNotEqual(first.serial_number, second.serial_number)
        self.lego(folder, directory, name, *binding, "revoke")
        self.assertEqual(self.revoked_serials(), [second.serial_number])

    def test_real_clients_caddy_serves_its_certificates(self):
        folder = self.fresh()
        names = {"http.client.example.com": "tls-alpn", "alpn.client.example.com": "http"}
        issuer = {"module": "acme", "ca": self.client.url("directory")}
        policies = [
            {"subjects": [name], "issuers": [issuer | {"challenges": {other: {"disabled": True}, "bind_host": CLIENT}}]}
            for name, other in names.items()
        ]
        site = {"listen": [f"{CLIENT}:443"], "routes": [{"match": [{"host": list(names)}]}]}
        apps = {"http": {"servers": {"site": site}}, "tls": {"automation": {"policies": policies}}}
        pathlib.Path(folder, "caddy.json").write_text(json.dumps({"admin": {"disabled": True}, "apps": apps}))
        arguments = [harness.needs("caddy"), "run", "--config", "caddy.json"]
        caddy = harness.Process(arguments, folder, "caddy", harness.clean_env(folder))
        self.addCleanup(caddy.kill)
        trust = ssl.create_default_context(cadata=self.server.read(f"{self.mount}/ca").body)

        def is_served(name):
            try:
                with trust.wrap_socket(socket.create_connection((CLIENT, 443)), server_hostname=name):
                    return True
            except OSError:
                self.assertTrue(caddy.is_running(), caddy.output())
                return False

        wait_for("Caddy's certificates", lambda: all(map(is_served, names)), every=0.2)

    def test_terraform_configures_the_server_and_creates_a_binding(self):
        config = {
            "backend": self.mount,
            "enabled": True,
            "allowed_roles": ["web"],
            "default_directory_policy": "role:web",
            "dns_resolver": self.targets.resolver,
            "eab_policy": "${var.policy}",
            "max_ttl": 7200,
        }
        tidy = {"backend": self.mount, "enabled": True, "tidy_acme": True, "acme_account_safety_buffer": "48h"}
        source = {
            "terraform": {"required_providers": {"vault": {"source": "registry.terraform.io/hashicorp/vault"}}},
            "variable": {"policy": {}},
            "resource": {
                "vault_pki_secret_backend_config_acme": {"it": config},
                "vault_pki_secret_backend_config_auto_tidy": {"it": tidy},
                "vault_pki_secret_backend_acme_eab": {"it": {"backend": self.mount, "role": "web"}},
            },
        }
        tofu = OpenTofu(self.server, self.folder, source)
        tofu.apply(policy="not-required")
        tofu.apply(policy="always-required")
        # The provider creates a new key at each refresh, so an output of it would always show drift.
        resources = json.loads(tofu.run("show", "-json"))["values"]["root_module"]["resources"]
        eab = next(one["values"] for one in resources if one["type"].endswith("_eab"))
        client = self.new_client("roles/web/")
        client.register(client.binding({"id": eab["eab_id"], "key": eab["key"]}))
        leaf = client.finalize(client.ready_order(NAME), csr([NAME]))
        self.assertAlmostEqual((leaf.not_valid_after_utc - leaf.not_valid_before_utc).total_seconds(), 7230, delta=2)
        tofu.destroy()


class Failover(AcmeCase):
    def start_proxy(self, cluster):
        folder, port = self.fresh(), harness.free_port()
        pathlib.Path(folder, "haproxy.cfg").write_text(deployed.haproxy(cluster.nodes, port, harness.free_port()))
        process = harness.Process([harness.needs("haproxy"), "-f", "haproxy.cfg"], folder, "haproxy")
        self.addCleanup(process.kill)
        proxy = harness.Server(f"http://127.0.0.1:{port}", cluster.root_token)
        wait_for("the proxy", proxy.is_up)
        return proxy

    def test_a_killed_leader_loses_no_order_and_no_validation(self):
        cluster = self.cluster(more_configuration="disable_standby_reads = false\n").start()
        proxy = self.start_proxy(cluster)
        client = AcmeClient(proxy, f"{self.enable(proxy)}/acme/", self.targets).register()

        # A nonce of any node works once, at any node, and costs no log entry.
        for giver, taker in itertools.product(cluster.nodes, repeat=2):
            client.server = giver
            used = client.sign("orders")
            client.server = taker
            self.assertEqual([problem(client.deliver("orders", used)) for _ in range(2)], ["", "badNonce"])
        client.server, leader = proxy, cluster.active()
        before = leader.read("sys/leader").json()["raft_committed_index"]
        self.assertEqual(len({client.nonce() for _ in range(200)}), 200)
        self.assertLess(leader.read("sys/leader").json()["raft_committed_index"] - before, 100)

        ready, running = client.ready_order(NAME), client.order("slow.example.com")
        challenge = client.prepare(running["authorizations"][0])
        path, killed = CHALLENGES + challenge["token"], threading.Event()
        self.addCleanup(killed.set)
        page = self.targets.pages[path]
        self.targets.pages[path] = lambda: killed.wait() and page
        self.expect(client.post(challenge["url"], {}), 200)
        wait_for("the validation to connect", lambda: (WEB, path) in self.targets.requests)
        cluster.active().process.kill()
        killed.set()
        cluster.active()

        self.assertEqual(problem(client.deliver("orders", used)), "badNonce")
        wait_for("the order to be ready", lambda: client.post(running["url"]).json().get("status") == "ready")
        for order, name in ((ready, NAME), (running, "slow.example.com")):
            self.assertEqual(names_in(client.finalize(order, csr([name]))), [name])
        folder, name = self.fresh(), "lego.client.example.com"
        self.lego(folder, client.url("directory"), name, "--http", "--http.port", f"{CLIENT}:80", "run")
        self.assertEqual(names_in(certificate_in(f"{folder}/certificates/{name}.crt")), [name])
