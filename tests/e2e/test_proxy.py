"""The API proxy and the lease cache of `strongroom proxy` and `strongroom agent`."""

import base64
import concurrent.futures
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess

import harness
import manual
from cloud import Internet, Response
from cluster import Cluster
from event_stream import Stream
from harness import Server, wait_for
from oracles import Vault
from over_tls import Authority, ServerOverTls
from proxies import CACHE, CREDENTIALS, ProxyCase, call, own_token, verdict

HIT, MISS = "200 HIT", "200 MISS"


class Observing(ProxyCase):
    def observe(self, proxy):
        """What Vault's proxy and ours must both do."""
        seen = {}

        def twice(name, method, path, **more):
            first, second = (proxy.send(method, path, **more) for _ in range(2))
            seen[name] = (verdict(first), verdict(second), first.body == second.body, "age" in second.headers)
            return first

        self.ok("secret/data/plain", {"data": {"a": "b"}})
        twice("static secret", "GET", "secret/data/plain")
        twice("missing secret", "GET", "secret/data/missing")
        twice("lease", "GET", CREDENTIALS)
        twice("lease with another query", "GET", f"{CREDENTIALS}?a=1")
        twice("lease with another header", "GET", CREDENTIALS, headers={"X-Instance": "2"})
        twice("lease of a foreign token", "GET", CREDENTIALS, token=self.server.token)
        twice("lease of a wrong token", "GET", CREDENTIALS, token="wrong")
        twice("wrapped lease", "GET", CREDENTIALS, headers={"X-Vault-Wrap-TTL": "60"})
        token = twice("login", "PUT", "auth/approle/login", body=self.login).json()["auth"]["client_token"]
        twice("lease of a cached token", "GET", CREDENTIALS, token=token)
        twice("child", "PUT", "auth/token/create", body={"ttl": "1h"})
        twice("batch child", "PUT", "auth/token/create", body={"type": "batch"})
        twice("child of a foreign token", "PUT", "auth/token/create", body={"ttl": "1h"}, token=self.server.token)
        seen["lookup-self"] = {"id", "accessor", "policies"} & set(proxy.read("auth/token/lookup-self").data())
        renewed = proxy.write("auth/token/renew-self").json()["auth"]
        seen["renew-self"] = (renewed["client_token"], renewed["accessor"])
        seen["lookup of another"] = proxy.write("auth/token/lookup", {"token": token}).data()["id"] == token
        for name, body in {"all": {"type": "all"}, "unknown": {"type": "x"}, "empty": None}.items():
            seen[f"clear {name}"] = call(proxy, "POST", "/proxy/v1/cache-clear", body).status
        seen["quit"] = call(proxy, "POST", "/proxy/v1/quit").status
        seen["metrics"] = [call(proxy, method, "/proxy/v1/metrics").status for method in ("GET", "POST")]
        return seen


class Proxy(Observing):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        server = harness.start_dev(cls.folder)
        cls.addClassCleanup(server.stop)
        cls.prepare(server)

    def test_caches_tokens_and_leases_for_their_caller_only(self):
        seen = self.observe(self.start())
        cached, passed = (MISS, HIT, True, True), (MISS, MISS, False, False)
        expected = {
            "static secret": passed,
            "missing secret": ("404 -", "404 -", True, False),
            "lease": cached,
            "lease with another query": cached,
            "lease with another header": cached,
            "lease of a foreign token": passed,
            "lease of a wrong token": ("403 -", "403 -", True, False),
            "wrapped lease": passed,
            "login": cached,
            "lease of a cached token": cached,
            "child": cached,
            "batch child": passed,
            "child of a foreign token": passed,
            "lookup-self": {"policies"},
            "renew-self": ("", ""),
            "lookup of another": True,
            "clear all": 200,
            "clear unknown": 400,
            "clear empty": 400,
            "quit": 404,
            "metrics": [200, 405],
        }
        self.assertEqual(seen, expected)

    def test_vault_proxy_does_the_same(self):
        self.assertEqual(self.observe(self.start()), self.observe(self.start(program=Vault().program())))

    def test_every_revocation_evicts(self):
        proxy = self.start(command="agent")
        root, path = {"token": self.server.token}, self.mount("evicted")

        def clear(kind, value):
            return call(proxy, "POST", "/agent/v1/cache-clear", {"type": kind, "value": value})

        of_lease = {
            "revoke": lambda: proxy.write("sys/leases/revoke", {"lease_id": lease}),
            "revoke in the path": lambda: proxy.write(f"sys/leases/revoke/{lease}"),
            "old revoke": lambda: proxy.write(f"sys/revoke/{lease}"),
            "prefix": lambda: proxy.write("sys/leases/revoke-prefix/evicted/creds"),
            "force": lambda: proxy.write("sys/leases/revoke-force/evicted/"),
            "clear lease": lambda: clear("lease", lease),
            "clear path": lambda: clear("request_path", "/v1/evicted/cr"),
        }
        self.assertEqual(verdict(proxy.read(CREDENTIALS)), MISS)
        lease = proxy.read(path).json()["lease_id"]
        for name, evict in of_lease.items():
            self.assertEqual(verdict(proxy.read(path)), HIT, name)
            self.assertLess(evict().status, 300, name)
            answer = proxy.read(path)
            self.assertEqual(verdict(answer), MISS, name)
            lease = answer.json()["lease_id"]
        self.expect(proxy.delete("sys/mounts/evicted"), 204)
        self.expect(proxy.read(path), 404)

        of_token = {
            "self": (lambda: proxy.write("auth/token/revoke-self", token=token), "403 -"),
            "revoke": (lambda: proxy.write("auth/token/revoke", {"token": token}), "403 -"),
            "accessor": (lambda: proxy.write("auth/token/revoke-accessor", {"accessor": accessor}), "403 -"),
            "orphan": (lambda: proxy.write("auth/token/revoke-orphan", {"token": token}, **root), HIT),
            "login prefix": (lambda: proxy.write("sys/leases/revoke-prefix/auth/other", {"sync": True}), "403 -"),
            "clear token": (lambda: clear("token", token), MISS),
            "clear accessor": (lambda: clear("token_accessor", accessor), MISS),
        }
        self.ok("sys/auth/other", {"type": "approle"})
        self.ok(
            "auth/other/role/app",
            {"role_id": "r", "bind_secret_id": False, "token_bound_cidrs": "127.0.0.0/8", "token_policies": "app"},
        )
        for name, (evict, of_child) in of_token.items():
            login = proxy.write("auth/other/login", {"role_id": "r"})
            self.assertEqual(verdict(login), MISS, name)
            token, accessor = (login.json()["auth"][key] for key in ("client_token", "accessor"))
            child = proxy.write("auth/token/create", token=token).json()["auth"]["client_token"]
            for caller in (token, child):
                self.assertEqual([verdict(proxy.read(CREDENTIALS, token=caller)) for _ in range(2)], [MISS, HIT], name)
            self.assertLess(evict().status, 300, name)
            self.assertNotEqual(verdict(proxy.read(CREDENTIALS, token=token)), HIT, name)
            self.assertNotEqual(verdict(proxy.write("auth/token/create", token=token)), HIT, name)
            self.assertEqual(verdict(proxy.read(CREDENTIALS, token=child)), of_child, name)
        self.assertEqual(verdict(proxy.read(CREDENTIALS)), HIT)

        first = own_token(proxy)
        self.expect(proxy.write("auth/token/revoke-self"), 204)
        wait_for("a new login", lambda: own_token(proxy) != first)
        self.expect(proxy.read(CREDENTIALS, token=first), 403)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            answers = list(pool.map(lambda _: proxy.read(CREDENTIALS), range(8)))
        self.assertEqual(sorted(map(verdict, answers)), [HIT] * 7 + [MISS])
        self.assertEqual(len({answer.body for answer in answers}), 1)

    def test_never_reveals_the_auto_auth_token(self):
        proxy = self.start('api_proxy { use_auto_auth_token = "force" }')
        token = own_token(proxy)
        accessor = self.server.read("auth/token/lookup-self", token=token).data()["accessor"]
        for method, path, more in [
            ("GET", "auth/token/lookup-self", {"token": self.server.token}),
            ("GET", "auth/token/lookup-self", {"headers": {"Authorization": f"Bearer {self.server.token}"}}),
            ("GET", "auth/token/lookup%2Dself?a=b", {"headers": {"Accept-Encoding": "gzip"}}),
            ("PUT", "auth/token/lookup", {"body": {"token": "", "padding": "x" * 1_200_000}}),
            ("GET", "auth/token/lookup", {}),
            ("PUT", "auth/token/lookup", {"body": {"token": token}}),
            ("PUT", "auth/token/renew-self", {}),
            ("PUT", "auth/token/renew", {"body": {"token": token}}),
        ]:
            text = self.expect(proxy.send(method, path, **more), 200).body.decode()
            self.assertIn('"app"', text, path)
            self.assertNotIn(token, text, path)
            self.assertNotIn(accessor, text, path)
        wrapped = self.expect(proxy.read("auth/token/lookup-self", headers={"X-Vault-Wrap-TTL": "60"}), 400)
        self.assertIn("cannot be wrapped", wrapped.errors()[0])
        self.assertNotIn(token, proxy.process.output())
        self.expect(self.start("").read("auth/token/lookup-self"), 403)

    def test_forwards_requests_unchanged(self):
        internet, replies = Internet(self.folder), []
        self.addCleanup(internet.stop)

        def answer(request):
            if "/auth/" in request.path:
                return Response(200, {"auth": {"client_token": "own"}}, {"Content-Type": "application/json"})
            return replies.pop(0) if replies else Response(418, "teapot", {"X-Answer": "a"})

        def received():
            return [request for request in internet.requests if "/auth/" not in request.path]

        address = internet.listen(answer)
        settings = 'use_auto_auth_token = true\nenforce_consistency = "always"\nwhen_inconsistent = "forward"'
        proxy = self.start(f"api_proxy {{\n{settings}\n}}", address=address)
        target, body = "a%2Fb//c%20d/?x=1&x=%2f&y", os.urandom(3 << 20)
        teapot = self.expect(proxy.send("PUT", target, raw=body, headers={"X-Mine": "1", "Keep-Alive": "5"}), 418)
        self.assertEqual((teapot.body, teapot.headers["x-answer"]), (b"teapot", "a"))
        (sent,) = received()
        self.assertEqual((sent.method, sent.target, sent.body == body), ("PUT", f"/v1/{target}", True))
        self.assertEqual([sent.headers[name] for name in ("X-Mine", "Keep-Alive", "X-Vault-Token")], ["1", None, "own"])

        newer, older = (base64.b64encode(b"v1:c:%d:0:" % index).decode() for index in (9, 8))
        replies += [Response(200, "", {"X-Vault-Index": index}) for index in (newer, older)] + [Response(412)]
        self.assertEqual([proxy.read("a").status for _ in range(3)], [200, 200, 418])
        demanded = [received()[-1].headers[name] for name in ("X-Vault-Index", "X-Vault-Inconsistent")]
        self.assertEqual(demanded, [newer, "forward-active-node"])

        for method, reply, status in [
            ("GET", Response(503), 418),
            ("PUT", Response(503), 503),
            ("PUT", Response(307, "", {"Location": f"{address}/v1/a"}), 418),
            ("GET", Response(307, "", {"Location": f"{address}/elsewhere"}), 307),
        ]:
            replies.append(reply)
            self.assertEqual(proxy.send(method, "a").status, status, (method, reply))

    def test_streams_logs_and_events(self):
        proxy = self.start()
        connection = proxy.connection()
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/sys/monitor?log_level=debug&log_format=json")
        logs = connection.getresponse()
        self.assertEqual(logs.status, 200)
        self.server.process.signal(signal.SIGHUP)
        self.assertIn("@message", json.loads(next(line for line in logs if line.strip())))
        connection.close()

        events = Stream(proxy, "kv*")
        self.addCleanup(events.close)
        self.assertEqual(events.status, 101, events.error)
        self.ok("secret/data/tunnelled", {"data": {"a": "b"}})
        self.assertEqual(events.take(1), ["kv-v2/data-write secret/data/tunnelled"])
        self.assertEqual(proxy.process.stop(), 0)

    def test_listeners(self):
        ca, path = Authority(self.folder, "ca"), pathlib.Path(self.folder, "proxy.sock")
        certificate, key = ca.issue("first", "subjectAltName=IP:127.0.0.1", file="proxy")
        secure, scraped = harness.free_port(), harness.free_port()
        proxy = self.start(
            f"""{CACHE}
            listener "unix" {{ address = "{path}", socket_mode = "640", tls_disable = true }}
            listener "tcp" {{ address = "127.0.0.1:{secure}", tls_cert_file = "{certificate}", tls_key_file = "{key}" }}
            listener "tcp" {{ address = "127.0.0.1:{scraped}", tls_disable = true, role = "metrics_only" }}
            telemetry {{ metrics_prefix = "edge", disable_hostname = true }}""",
            "require_request_header = true\nmax_request_size = 100\nproxy_api { enable_quit = true }",
        )
        header = {"X-Vault-Request": "true"}
        self.assertEqual(self.expect(proxy.read(CREDENTIALS), 412).errors(), ['missing "X-Vault-Request" header'])
        self.expect(proxy.read(CREDENTIALS, headers=header), 200)
        self.expect(proxy.write("secret/data/a", {"data": {"a": "x" * 100}}, headers=header), 413)

        self.assertEqual(path.stat().st_mode & 0o777, 0o640)
        local = http.client.HTTPConnection("localhost")
        self.addCleanup(local.close)
        local.sock = socket.socket(socket.AF_UNIX)
        local.sock.connect(str(path))
        local.request("GET", f"/v1/{CREDENTIALS}", headers=header)
        self.assertEqual(local.getresponse().getheader("X-Cache"), "HIT")

        metrics = Server(f"http://127.0.0.1:{scraped}", "")
        self.expect(metrics.read(CREDENTIALS), 404)
        text = call(metrics, "GET", "/proxy/v1/metrics?format=prometheus").body.decode()
        self.assertLessEqual({"edge_agent_cache_hit 1", "edge_agent_proxy_success 2"}, set(text.splitlines()))
        counters = call(metrics, "GET", "/proxy/v1/metrics").json()["Counters"]
        self.assertIn("edge.agent.proxy.client_error", [counter["Name"] for counter in counters])

        self.expect(ServerOverTls(f"https://127.0.0.1:{secure}", ca).read("auth/token/lookup-self"), 200)
        url = f"https://127.0.0.1:{secure}/v1/auth/token/lookup-self"
        curl = [harness.needs("curl"), "-sfo/dev/null", "--http2", "--cacert", ca.certificate, "-w%{http_version}", url]
        self.assertEqual(subprocess.run(curl, capture_output=True, check=True).stdout, b"2")
        ca.issue("second", "subjectAltName=IP:127.0.0.1", file="proxy")
        proxy.process.signal(signal.SIGHUP)
        wait_for(
            "the new certificate", lambda: ssl.get_server_certificate(("127.0.0.1", secure)) == certificate.read_text()
        )

        self.expect(call(proxy, "POST", "/proxy/v1/quit"), 412)
        self.expect(call(proxy, "POST", "/proxy/v1/quit", headers=header), 200)
        self.assertEqual(proxy.process.popen.wait(harness.STOP_SECONDS_MAX), 0)
        self.assertFalse(path.exists())

    def test_prepends_the_configured_namespace(self):
        self.ok("sys/namespaces/team", {})
        self.ok("team/sys/namespaces/app", {})
        self.ok("team/app/sys/mounts/inner", {"type": "kv"})
        port, folder = harness.free_port(), pathlib.Path(self.folder)
        (folder / "namespace.hcl").write_text(f"""
            vault {{ address = "{self.server.address}", namespace = "team" }}
            api_proxy {{ prepend_configured_namespace = true }}
            listener "tcp" {{ address = "127.0.0.1:{port}", tls_disable = true }}""")
        arguments = [harness.STRONGROOM, "proxy", "-config=namespace.hcl"]
        process = harness.Process(arguments, folder, "namespace", harness.clean_env(folder))
        self.addCleanup(process.kill)
        process.wait_for_output(str(port))
        proxy = Server(f"http://127.0.0.1:{port}", self.server.token)
        self.assertIn("inner/", proxy.read("sys/mounts", headers={"X-Vault-Namespace": "app"}).data())
        self.assertEqual(proxy.list("sys/namespaces").data()["keys"], ["app/"])

    def test_refuses_what_it_cannot_honour(self):
        listener = 'listener "tcp" {{\naddress = "127.0.0.1:{}"\ntls_disable = true\n{}\n}}\n'.format
        for text, named in [
            (listener(0, "") + "cache { cache_static_secrets = true }", "`cache_static_secrets`"),
            (listener(0, "") + 'cache { persist "bolt" { path = "x" } }', "`persist`"),
            (listener(0, "") + 'telemetry { statsd_address = "x:1" }', "`statsd_address`"),
            (listener(0, "") + 'api_proxy { use_auto_auth_token = "always" }', 'true, false or "force"'),
            (listener(0, "") + CACHE.replace("{}", '{ use_auto_auth_token = "force" }'), "differs"),
            (listener(0, 'chroot_namespace = "a"'), "`chroot_namespace`"),
            (listener(0, 'role = "admin"'), "`role`"),
            (listener(self.server.port, ""), f"cannot listen on 127.0.0.1:{self.server.port}"),
            ('listener "tcp" { address = "127.0.0.1:0" }', "`tls_cert_file`"),
            ("api_proxy {}", "needs a `listener`"),
        ]:
            done = harness.run_strongroom(
                "proxy", f"-config={self.configure(text)}", env=harness.clean_env(self.folder)
            )
            self.assertNotEqual(done.returncode, 0, text)
            self.assertIn(named, done.stderr, text)

    def test_a_sidecar_takes_over_from_an_init_container(self):
        pod = pathlib.Path(self.folder, "pod")
        pod.mkdir()
        saved, account = pod / "strongroom-agent-cache", pod / "account"
        account.write_text("service-account-token\n")

        def run(more=""):
            """The token and the rendered lease, or the error."""
            config = self.configure(f"""
                exit_after_auth = true
                cache {{
                  persist = {{ type = "kubernetes", path = "{pod}", service_account_token_file = "{account}", {more} }}
                }}
                template {{
                  contents = "{{{{ with secret \\"{CREDENTIALS}\\" }}}}{{{{ .LeaseID }}}}{{{{ end }}}}"
                  destination = "{pod}/lease"
                }}""")
            done = harness.run_strongroom("agent", f"-config={config}", env=harness.clean_env(self.folder))
            if done.returncode:
                return done.stderr
            return (config.parent / "token").read_text(), (pod / "lease").read_text()

        token, lease = run()
        self.assertEqual(saved.stat().st_mode & 0o777, 0o600)
        self.assertFalse([text for text in (token, lease) if text.encode() in saved.read_bytes()])
        self.assertEqual(run(), (token, lease))
        self.assertFalse(saved.exists())

        token, lease = run()
        self.ok("sys/leases/revoke", {"lease_id": lease, "sync": True})
        kept = run("keep_after_import = true")
        self.assertEqual((kept[0] == token, kept[1] == lease), (True, False))
        self.assertEqual(run("keep_after_import = true"), kept)
        self.ok("auth/token/revoke", {"token": token})
        renewed = run("keep_after_import = true")
        self.assertFalse(set(renewed) & set(kept))

        account.write_text("another")
        self.assertIn("another service account token", run("exit_on_err = true"))
        self.assertFalse(set(run()) & set(renewed))

    def test_example_of_the_manual(self):
        folder, port = pathlib.Path(self.folder, "manual"), harness.free_port()
        folder.mkdir()
        replace = {"127.0.0.1:8100": f"127.0.0.1:{port}"}
        output = manual.run_example(self.server, "applications/proxy.md", "Example", folder, replace=replace)
        self.assertEqual(re.findall(r"X-Cache: (\w+)", output), ["MISS", "HIT"])


class InFrontOfVault(Observing):
    def test_vault_proxy_does_the_same_in_front_of_vault(self):
        vault = Vault().program()
        server = harness.start_bao(self.folder, program=vault)
        self.addCleanup(server.stop)
        self.prepare(server)
        self.assertEqual(self.observe(self.start()), self.observe(self.start(program=vault)))


class Lifetimes(ProxyCase):
    def setUp(self):
        self.cluster = Cluster(self.folder)
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        self.prepare(self.cluster.standbys()[0])

    def test_a_leader_is_killed_while_leases_are_renewed_until_their_end(self):
        proxy = self.start(CACHE.replace("true", 'true, enforce_consistency = "always", when_inconsistent = "retry"'))
        long, short = self.mount("long", ttl=12), self.mount("short", ttl=4, max_ttl=9)
        lease = {"lease_id": proxy.read(long).json()["lease_id"]}
        snapshot = self.expect(proxy.read("sys/storage/raft/snapshot"), 200).body
        self.cluster.active().process.kill()
        self.assertEqual(verdict(proxy.read(long)), HIT)
        self.expect(proxy.write("cubbyhole/a", {"a": "b"}), 204)
        first = proxy.read(short).json()["lease_id"]
        renewals = set()

        def is_renewed_twice():
            self.assertEqual(verdict(proxy.read(long)), HIT)
            renewals.add(self.expect(self.server.write("sys/leases/lookup", lease), 200).data()["last_renewal"])
            return len(renewals - {None}) >= 2

        wait_for("two renewals", is_renewed_twice, every=0.2)
        wait_for("the end of the short lease", lambda: proxy.read(short).json()["lease_id"] != first, every=0.2)

        self.ok("sys/leases/revoke", lease | {"sync": True})
        wait_for("the renewal to notice a revocation", lambda: verdict(proxy.read(long)) == MISS, every=0.2)

        self.assertLess(proxy.send("POST", "sys/storage/raft/snapshot", raw=snapshot).status, 300)
        wait_for("the restored state", lambda: proxy.read("cubbyhole/a").status == 404, every=0.2)
