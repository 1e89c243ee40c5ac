"""Events over WebSocket: what is emitted, who may see it, and how a subscription survives a failover."""

import itertools
import json
import pathlib
import resource
import socket
import tempfile

import deployed
import harness
from cluster import Cluster
from databases import Postgres
from directories import Slapd
from event_stream import BINARY, Stream, summary
from harness import Case, DevCase, Process, Server, clean_env, free_port, wait_for
from manual import example, run_example
from oracles import program
from requests_of_ldap_secrets import LDIF

V2 = {"options": {"version": "2"}}
SUBSCRIBE = 'path "sys/events/subscribe/*" { capabilities = ["read"] }\n'
NUMBERS = itertools.count()


def ok(answer):
    assert answer.status in (200, 204), answer
    return answer


def put(server, path, value="hunter2", **more):
    return ok(server.write(path, {"data": {"password": value}}, **more))


def rule(path, capabilities=("list", "subscribe"), types=("*",)):
    body = f"capabilities = {json.dumps(capabilities)}\nsubscribe_event_types = {json.dumps(types)}"
    return f'path "{path}" {{\n{body}\n}}\n'


def token_with(server, name, policy, prefix="", **more):
    ok(server.write(f"{prefix}sys/policies/acl/{name}", {"policy": policy}))
    return ok(server.write(f"{prefix}auth/token/create", {"policies": [name], **more})).json()["auth"]["client_token"]


def subscribe(case, server, *arguments, **more):
    stream = Stream(server, *arguments, **more)
    case.addCleanup(stream.close)
    case.assertEqual(stream.status, 101, stream.error)
    return stream


def command(case, binary, server, *arguments, token=None):
    """Starts `events subscribe`, and returns once it prints the events of `secret/`."""
    env = clean_env(case.folder, VAULT_ADDR=server.address, VAULT_TOKEN=token or server.token)
    process = Process([binary, "events", "subscribe", *arguments], case.folder, f"events-{next(NUMBERS)}", env)
    case.addCleanup(process.kill)

    def prints():
        assert process.is_running(), process.output()
        put(server, "secret/data/myapp/ready")
        return "myapp/ready" in process.output()

    wait_for("the command to print an event", prints, every=0.1)
    return process


def printed(process, last):
    """Returns the events that the command has printed, once one has the path `last`."""
    process.wait_for_output(rf'"path":"{last}".*\n')
    events = [summary(json.loads(line)) for line in process.output().splitlines()]
    return [event for event in events if not event.endswith("/ready")]


class Journeys(DevCase):
    def test_every_change_of_a_secret_is_one_event(self):
        server = self.server
        self.mount("a", "kv", **V2)
        self.mount("old", "kv")
        stream = subscribe(self, server, "kv*")
        put(server, "a/data/x")
        event = stream.event()
        self.assertNotIn("hunter2", json.dumps(event))
        self.assertEqual((event["specversion"], event["type"], event["id"]), ("1.0", "*", event["data"]["event"]["id"]))
        paths = dict.fromkeys(("path", "data_path", "read_path"), "a/data/x")
        versions = {"current_version": "1", "oldest_version": "0"}
        self.assertEqual(
            event["data"]["event"]["metadata"], paths | versions | {"modified": "true", "operation": "data-write"}
        )
        accessor = server.read("sys/mounts/a").data()["accessor"]
        mount = {
            "mount_class": "secret",
            "mount_accessor": accessor,
            "mount_path": "a/",
            "plugin": "kv",
            "version": "2",
        }
        self.assertEqual(event["data"]["plugin_info"], mount)

        # A failed request and one that changes nothing have no event.
        self.expect(server.write("a/data/x", {"data": {}, "options": {"cas": 9}}), 400)
        ok(server.delete("a/metadata/none"))
        ok(server.delete("old/none"))
        merge = {"Content-Type": "application/merge-patch+json"}
        for method, path, body, kind in [
            ("PUT", "a/config", {"max_versions": 5, "recycle_window": "1h"}, "kv-v2/config-write"),
            ("PATCH", "a/data/x", {"data": {"b": "c"}}, "kv-v2/data-patch"),
            ("DELETE", "a/data/x", None, "kv-v2/data-delete"),
            ("PUT", "a/undelete/x", {"versions": [2]}, "kv-v2/undelete"),
            ("PUT", "a/delete/x", {"versions": [1]}, "kv-v2/delete"),
            ("PUT", "a/destroy/x", {"versions": [1]}, "kv-v2/destroy"),
            ("PUT", "a/metadata/x", {"max_versions": 3}, "kv-v2/metadata-write"),
            ("PATCH", "a/metadata/x", {"max_versions": 4}, "kv-v2/metadata-patch"),
            ("DELETE", "a/metadata/x", None, "kv-v2/metadata-delete"),
            ("PUT", "a/undelete/x", {"recycled": True}, "kv-v2/undelete"),
            ("PUT", "old/y", {"b": "c"}, "kv-v1/write"),
            ("DELETE", "old/y", None, "kv-v1/delete"),
        ]:
            ok(server.send(method, path, body, headers=merge if method == "PATCH" else None))
            self.assertEqual(stream.take(1), [f"{kind} {path}"])
        ok(server.write("sys/kv/copy", {"from": "a/x", "to": "a/copy"}))
        ok(server.write("sys/kv/move", {"from": "a/x", "to": "a/moved"}))
        ok(server.write("sys/kv/rotation/a/moved", {"keys": ["password"], "rotation_period": "1h"}))
        ok(server.write("sys/kv/rotate/a/moved"))
        moved = "kv-v2/data-write a/data/moved"
        self.assertEqual(stream.take(3), ["kv-v2/data-write a/data/copy", "kv-v2/metadata-delete a/metadata/x", moved])
        self.assertEqual(stream.event()["data"]["event"]["metadata"]["cause"], "rotation")

    def test_policies_are_checked_at_each_delivery(self):
        server = self.server
        self.mount("p", "kv", **V2)
        policy = SUBSCRIBE + rule("p/data/mine/*") + rule("p/data/mine/hidden", ["deny"])
        policy += rule("p/data/unlisted", ["subscribe"]) + rule("p/data/typeless", types=[])
        policy += rule("p/data/deleted", types=["kv-v2/data-del*"])
        token = token_with(server, "watcher", policy)
        stream = subscribe(self, server, token=token)
        for name in ("other", "mine/hidden", "unlisted", "typeless", "deleted", "mine/a"):
            put(server, f"p/data/{name}")
        ok(server.delete("p/data/deleted"))
        ok(server.write("p/destroy/mine/a", {"versions": [1]}))
        expected = [
            "kv-v2/data-write p/data/mine/a",
            "kv-v2/data-delete p/data/deleted",
            "kv-v2/destroy p/destroy/mine/a",
        ]
        self.assertEqual(stream.take(3), expected)

        ok(server.write("sys/policies/acl/watcher", {"policy": SUBSCRIBE + rule("p/data/other")}))
        put(server, "p/data/mine/a")
        put(server, "p/data/other")
        self.assertEqual(stream.take(1), ["kv-v2/data-write p/data/other"])
        ok(server.write("auth/token/revoke", {"token": token}))
        put(server, "p/data/other")
        self.assertEqual(stream.closing(), (1008, "permission denied"))

    def test_namespaces_filters_cursors_and_protobuf(self):
        server = self.server
        for namespace in ("t/", "t/u/"):
            parent, _, name = namespace.rstrip("/").rpartition("/")
            ok(server.write(f"{parent}/sys/namespaces/{name}".lstrip("/")))
            ok(server.write(f"{namespace}sys/mounts/secret", {"type": "kv", **V2}))
        tenant = token_with(server, "tenant", SUBSCRIBE + rule("secret/*") + rule("u/secret/data/b"), prefix="t/")
        own = subscribe(self, server, headers={"X-Vault-Namespace": "t"})
        below = subscribe(self, server, prefix="t/", token=tenant, namespaces="*")
        filtered = subscribe(
            self, server, namespaces=["t", "t/*"], filter='data_path == secret/data/b and "u" in namespace'
        )
        binary = subscribe(self, server, json="false")
        start = binary.cursor
        for path in ("secret/data/b", "t/u/secret/data/a", "t/u/secret/data/b", "t/secret/data/a"):
            put(server, path)
        self.assertEqual(own.take(1), ["kv-v2/data-write t/secret/data/a"])
        self.assertEqual(below.take(2), ["kv-v2/data-write t/u/secret/data/b", "kv-v2/data-write t/secret/data/a"])
        self.assertEqual(filtered.take(1), ["kv-v2/data-write t/u/secret/data/b"])
        opcode, message = binary.frame()
        self.assertEqual(opcode, BINARY)
        self.assertIn(b"\x1a\x10kv-v2/data-write", message)
        self.assertIn(b"\x0a\x04path\x12\x0f\x1a\x0dsecret/data/b", message)
        self.assertEqual(subscribe(self, server, cursor=start).take(1), ["kv-v2/data-write secret/data/b"])
        foreign = subscribe(self, server, "kv*", cursor="c.another.1.0")
        self.assertEqual(foreign.take(1), ["events/missed sys/events/subscribe/kv*"])

    def test_locked_and_deleted_namespaces_show_no_events(self):
        server = self.server

        def create(namespace):
            ok(server.write(f"sys/namespaces/{namespace}"))
            ok(server.write(f"{namespace}/sys/mounts/secret", {"type": "kv", **V2}))

        start = subscribe(self, server).cursor
        for namespace in ("locked", "reused"):
            create(namespace)
            put(server, f"{namespace}/secret/data/old")
        ok(server.write("sys/namespaces/api-lock/lock/locked"))
        ok(server.delete("sys/namespaces/reused"))
        wait_for("the namespace to be gone", lambda: server.read("sys/namespaces/reused").status == 404, every=0.1)
        create("reused")
        put(server, "reused/secret/data/new")
        for more in ({"prefix": "reused/"}, {"namespaces": "*"}):
            stream = subscribe(self, server, cursor=start, **more)
            self.assertEqual(stream.take(1), ["kv-v2/data-write reused/secret/data/new"])

    def test_refusals_name_their_cause(self):
        self.assertIn("HTTP/1.1", self.expect(self.server.read("sys/events/subscribe/kv*"), 426).errors()[0])
        for more, status, text in [
            ({"token": token_with(self.server, "nothing", rule("secret/*"))}, 403, "permission denied"),
            ({"token": ""}, 403, "permission denied"),
            ({"event_type": ""}, 400, "did not specify eventType"),
            ({"filter": "colour == red"}, 400, "unsupported selector"),
            ({"cursor": "yesterday"}, 400, "invalid cursor"),
            ({"headers": {"Origin": "https://elsewhere.example"}}, 403, "origin not allowed"),
            ({"headers": {"Sec-WebSocket-Version": "8"}}, 400, "Sec-WebSocket-Version"),
            ({"headers": {"X-Vault-Wrap-TTL": "1m"}}, 400, "cannot be wrapped"),
        ]:
            stream = Stream(self.server, **more)
            stream.close()
            self.assertEqual(stream.status, status, (more, stream.error))
            self.assertIn(text, stream.error)
        subscribe(self, self.server, headers={"Origin": self.server.address})

    def test_the_example_of_the_manual_works_with_both_commands(self):
        run_example(self.server, "applications/events.md", "What a token needs", self.folder)
        token = ok(self.server.write("auth/token/create", {"policies": ["myapp"]})).json()["auth"]["client_token"]
        self.assertEqual(example("applications/events.md", "Subscribing").strip(), "strongroom events subscribe 'kv*'")
        both = [
            command(self, binary, self.server, "kv*", token=token) for binary in (harness.STRONGROOM, program("vault"))
        ]
        put(self.server, "secret/data/unrelated")
        put(self.server, "secret/data/myapp/db")
        for process in both:
            self.assertEqual(printed(process, "secret/data/myapp/db"), ["kv-v2/data-write secret/data/myapp/db"])
        ok(self.server.write("auth/token/revoke", {"token": token}))
        both[0].wait_for_output("permission denied")
        self.assertEqual(both[0].popen.wait(harness.STOP_SECONDS_MAX), 2)


class Limits(DevCase):
    def test_an_expired_token_ends_its_subscription(self):
        stream = subscribe(self, self.server, token=token_with(self.server, "brief", SUBSCRIBE, ttl="4s"))
        self.assertEqual(stream.closing(), (1008, "permission denied"))

    def test_a_thousand_subscribers_get_an_event(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        streams = [subscribe(self, self.server) for _ in range(1000)]
        put(self.server, "secret/data/all")
        self.assertEqual(len({stream.event()["id"] for stream in streams}), 1)

    def test_one_token_leaves_room_for_others(self):
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        greedy = token_with(self.server, "greedy", SUBSCRIBE)
        for _ in range(2048):
            subscribe(self, self.server, token=greedy)
        refused = Stream(self.server, token=greedy)
        refused.close()
        self.assertEqual(refused.status, 429)
        self.assertIn("this token already has 2048", refused.error)
        subscribe(self, self.server, token=token_with(self.server, "modest", SUBSCRIBE))

    def test_a_subscriber_that_does_not_read_is_told_what_it_missed(self):
        stream = subscribe(self, self.server)
        stream.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 16)
        self.mount("long", "kv")
        # Each event names this path three times, so together they exceed the journal and the socket's buffers.
        count = 600
        for _ in range(count):
            ok(self.server.write(f"long/{'x' * 8000}", {"a": "b"}))
        for _ in range(count):
            if stream.event()["data"]["event_type"] == "events/missed":
                break
        else:
            self.fail("no event was missed")
        put(self.server, "secret/data/after")
        self.assertEqual(stream.take(1), ["kv-v2/data-write secret/data/after"])


class Engines(DevCase):
    def steps(self, stream, steps):
        for method, path, body, kinds in steps:
            self.server.send(method, path, body)
            events = [stream.event()["data"] for _ in kinds.split()]
            self.assertEqual([event["event_type"].split("/")[1] for event in events], kinds.split(), path)

    def test_a_database_and_its_leases(self):
        postgres = Postgres(self.folder)
        self.addCleanup(postgres.stop)
        postgres.add("app", "old")
        postgres.add_administrator("admin")
        self.mount("db", "database")
        stream, leases = subscribe(self, self.server, "database/*"), subscribe(self, self.server, "lease/*")
        static = {"db_name": "c", "username": "app", "rotation_period": "1h"}
        steps = [
            ("PUT", "db/config/c", postgres.connection(), "config-write"),
            ("PUT", "db/roles/r", {"db_name": "c", "creation_statements": Postgres.creation}, "role-create"),
            ("PUT", "db/roles/r", {"default_ttl": "1h"}, "role-update"),
            ("PUT", "db/static-roles/s", static, "static-creds-create static-role-create"),
            ("PUT", "db/rotate-role/s", {}, "static-creds-create rotate"),
            ("PUT", "db/reset/c", {}, "reset"),
            ("PUT", "db/reload/postgresql-database-plugin", {}, "reload"),
        ]
        self.steps(stream, steps)
        lease = ok(self.server.read("db/creds/r")).json()["lease_id"]
        self.assertEqual(stream.take(1), ["database/creds-create db/creds/r"])
        ok(self.server.write("sys/leases/renew", {"lease_id": lease}))
        ok(self.server.write("sys/leases/revoke", {"lease_id": lease, "sync": True}))
        self.assertEqual(leases.take(3), [f"lease/{kind} db/creds/r" for kind in ("issued", "renewed", "revoked")])

        self.steps(stream, [("PUT", "db/static-roles/s", static | {"rotation_period": "5s"}, "static-role-update")])
        _, scheduled = stream.event(), stream.event()["data"]
        self.assertEqual(scheduled["event_type"], "database/rotate")
        self.assertEqual(scheduled["event"]["metadata"]["read_path"], "db/static-creds/s")
        failures = subscribe(self, self.server, "database/*-fail")
        ok(self.server.write("db/static-roles/s", static | {"rotation_statements": "NONSENSE"}))
        self.steps(failures, [("PUT", "db/rotate-role/s", {}, "static-creds-create-fail rotate-fail")])
        ends = subscribe(self, self.server, "database/*", filter='operation matches "root|delete"')
        steps = [
            ("DELETE", "db/static-roles/s", None, "static-role-delete"),
            ("DELETE", "db/roles/r", None, "role-delete"),
            ("PUT", "db/rotate-root/c", {}, "root-rotate"),
            ("DELETE", "db/config/c", None, "config-delete"),
        ]
        self.steps(ends, steps)

    def test_a_directory(self):
        slapd = Slapd(self.folder)
        self.addCleanup(slapd.stop)
        for name in ("app", "lent"):
            slapd.add_user(name, "old")
        self.mount("dir", "ldap")
        stream = subscribe(self, self.server, "ldap/*")
        config = {
            "url": slapd.url,
            "binddn": slapd.add_service("s", "first"),
            "bindpass": "first",
            "userdn": Slapd.people,
        }
        steps = [
            ("PUT", "dir/config", config, "config-write"),
            ("PUT", "dir/rotate-root", {}, "root-rotate"),
            ("PUT", "dir/static-role/s", {"username": "app", "rotation_period": "1h"}, "static-role-create rotate"),
            ("PUT", "dir/static-role/s", {"rotation_period": "2h"}, "static-role-update"),
            ("PUT", "dir/rotate-role/s", {}, "rotate"),
            ("DELETE", "dir/static-role/s", None, "static-role-delete"),
            ("PUT", "dir/library/l", {"service_account_names": ["lent"]}, "library-create"),
            ("PUT", "dir/library/l", {"ttl": "1h"}, "library-update"),
            ("PUT", "dir/library/l/check-out", {}, "library-check-out"),
            ("PUT", "dir/library/l/check-in", {}, "library-check-in"),
            ("DELETE", "dir/library/l", None, "library-delete"),
            ("PUT", "dir/role/r", LDIF, "role-create"),
            ("GET", "dir/creds/r", None, "creds-create"),
            ("DELETE", "dir/role/r", None, "role-delete"),
            ("DELETE", "dir/config", None, "config-delete"),
        ]
        self.steps(stream, steps)


class Failover(Case):
    def setUp(self):
        self.cluster = Cluster(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(self.cluster.stop)
        self.cluster.start()
        ok(self.cluster.active().write("sys/mounts/secret", {"type": "kv", **V2}))

    def front(self, kind):
        folder, port, nodes = tempfile.mkdtemp(dir=self.folder), free_port(), self.cluster.nodes
        active_port = free_port()
        pathlib.Path(folder, "haproxy.cfg").write_text(deployed.haproxy(nodes, port, active_port))
        arguments = [harness.needs("haproxy"), "-f", "haproxy.cfg", "-db"]
        if kind == "nginx":
            arguments = deployed.plain_nginx(folder, [node.port for node in nodes], active_port)
        self.addCleanup(Process(arguments, folder, kind, clean_env(folder)).kill)
        front = Server(f"http://127.0.0.1:{active_port}", self.cluster.root_token)

        def serves():
            try:
                return front.read("sys/mounts").status == 200
            except OSError:
                return False

        wait_for(kind, serves)
        return front

    def test_no_event_is_lost_or_repeated_when_the_leader_is_killed(self):
        leader, (first, second) = self.cluster.active(), self.cluster.standbys()
        commands = [command(self, program("vault"), first, "*")]
        commands += [command(self, harness.STRONGROOM, self.front(kind), "*") for kind in ("haproxy", "nginx")]
        on_leader = subscribe(self, leader)
        for number in range(20):
            if number == 10:
                before = on_leader.take(5)
                leader.process.kill()
            put(second, f"secret/data/{number}")
        expected = [f"kv-v2/data-write secret/data/{number}" for number in range(20)]
        self.assertEqual(before + subscribe(self, second, cursor=on_leader.cursor).take(15), expected)
        for process in commands:
            self.assertEqual(printed(process, "secret/data/19"), expected)

    def test_sealing_shutdown_and_restore_are_reported(self):
        leader, (first, second) = self.cluster.active(), self.cluster.standbys()
        stream = subscribe(self, first)
        ok(first.write("sys/seal"))
        self.assertEqual(stream.closing(), (1001, "the node is sealed"))
        put(leader, "secret/data/while-sealed")
        stream = subscribe(self, first.unseal().ready(), cursor=stream.cursor)
        self.assertEqual(stream.take(1), ["kv-v2/data-write secret/data/while-sealed"])

        snapshot = ok(leader.read("sys/storage/raft/snapshot")).body
        ok(leader.send("PUT", "sys/storage/raft/snapshot", raw=snapshot))
        self.assertEqual(stream.take(1), ["events/missed sys/events/subscribe/*"])
        put(leader, "secret/data/restored")
        self.assertEqual(stream.take(1), ["kv-v2/data-write secret/data/restored"])

        stream = subscribe(self, second)
        self.assertEqual(second.process.stop(), 0)
        self.assertEqual(stream.closing(), (1001, "the node is shutting down"))
