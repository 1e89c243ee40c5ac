"""Webhooks, against a receiver on loopback and the Standard Webhooks library."""

import base64
import datetime
import json
import pathlib
import re
import ssl
import tempfile
import uuid

from standardwebhooks import Webhook, WebhookVerificationError

import harness
import manual
from clocks import Clock
from cluster import Cluster
from harness import Case, Client, DevCase, wait_for
from webhook_receiver import RESPONSE_BODY, Receiver

CONFIG = "sys/webhooks/config"
HOOKS = "sys/webhooks/endpoints"
LOOPBACK = {"allowed_hosts": ["http://127.0.0.1:*", "127.0.0.1:*"]}
KV = {"type": "kv", "options": {"version": "2"}}
VALUE = {"data": {"password": "correct-horse"}}


def status_of(server, hook):
    return server.read(f"{hook}/status").data()


def drained(server, hook):
    return wait_for(f"the queue of {hook} to drain", lambda: not status_of(server, hook)["pending"], seconds=120)


def in_days(days):
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)).strftime("%Y-%m-%dT%H:%M:%SZ")


class Webhooks(DevCase):
    def setUp(self):
        self.put(CONFIG, LOOPBACK | {"expiry_scan_interval": 1})

    def put(self, path, body=None):
        answer = self.server.write(path, body)
        self.assertIn(answer.status, (200, 204), answer)
        return answer.data() if answer.status == 200 else None

    def namespace(self, parent=""):
        """Returns the path of a new namespace that has a KV mount."""
        name = f"n{uuid.uuid4().hex[:8]}"
        self.put(f"{parent}sys/namespaces/{name}")
        self.put(f"{parent}{name}/sys/mounts/kv", KV)
        return f"{parent}{name}/"

    def hook(self, namespace, name, receiver, **more):
        path = f"{namespace}{HOOKS}/{name}"
        self.put(path, {"url": f"{receiver.url}/path-credential", **more})
        self.addCleanup(self.server.delete, path)
        return path

    def error_of(self, hook, words):
        wait_for(f"the error {words!r}", lambda: words in status_of(self.server, hook)["last_error"])

    def test_the_example_delivers_signed_events_and_a_rotation_leaves_no_gap(self):
        receiver, hook = Receiver(self), f"{HOOKS}/deploys"
        self.addCleanup(self.server.delete, hook)
        self.put("secret/data/other", VALUE)
        replace = {"https://hooks.example.com": receiver.url}
        printed = manual.run_example(self.server, "applications/webhooks.md", "Example", self.folder, replace=replace)
        secret = re.search(r"whsec_[\w+/]{43}=", printed)[0]
        self.put("secret/data/other", VALUE)
        self.expect(self.server.delete("secret/data/app/database"), 204)
        drained(self.server, hook)
        events = [Webhook(secret).verify(body, headers) for headers, body, _ in receiver.requests]
        types = sorted(event["data"]["event_type"] for event in events)
        self.assertEqual(types, ["kv-v2/data-delete", "kv-v2/data-write", "webhook/test"])
        self.assertEqual(receiver.paths("kv"), ["secret/data/app/database"] * 2)
        self.assertEqual([event["id"] for event in events], [request[0]["webhook-id"] for request in receiver.requests])
        self.assertNotIn("correct-horse", json.dumps(events))
        self.assertEqual(status_of(self.server, hook)["delivered"], 3)
        self.assertEqual(self.server.list(HOOKS).data()["keys"], ["deploys"])
        self.assertNotIn(secret[6:].encode(), self.server.read(hook).body)

        rotated = self.put(f"{hook}/rotate")["signing_secret"]
        sent = self.put(f"{hook}/test")["event_id"]
        drained(self.server, hook)
        headers, body, _ = receiver.requests[-1]
        self.assertEqual([Webhook(key).verify(body, headers)["id"] for key in (secret, rotated)], [sent, sent])
        with self.assertRaises(WebhookVerificationError):
            Webhook(rotated).verify(receiver.requests[0][1], receiver.requests[0][0])

    def test_configuration_needs_sudo_an_allowed_host_and_valid_fields(self):
        team, url = self.namespace(), "https://hooks.example.invalid/a"
        self.assertIn("root namespace", self.expect(self.server.write(team + CONFIG, LOOPBACK), 400).errors()[0])
        good = {"url": "http://127.0.0.1:1/"}
        for path, body, words in [
            (f"{HOOKS}/a", {}, "`url` is required"),
            (f"{team}{HOOKS}/a", {"url": url}, "https://hooks.example.invalid:443 is not allowed"),
            (f"{HOOKS}/a", {"url": "http://user:hunter2@127.0.0.1/"}, "user name"),
            (f"{HOOKS}/a", good | {"signing_secret": "hunter2"}, "`signing_secret`"),
            (f"{HOOKS}/a", good | {"ca_cert": "hunter2"}, "`ca_cert`"),
            (f"{HOOKS}/a", good | {"expiry_lead_time": -1}, "`expiry_lead_time`"),
            (f"{HOOKS}/a", good | {"paths": ["/kv/*"]}, "leading slash"),
            (f"{HOOKS}/a%20b", good, "name"),
            (CONFIG, {"allowed_hosts": ["a.invalid", "*"]}, "entry 2"),
        ]:
            [error] = self.expect(self.server.write(path, body), 400).errors()
            self.assertIn(words, error)
            self.assertNotIn("hunter2", error)

        hook = self.hook("", "guarded", Receiver(self))
        policy = 'path "sys/webhooks/*" { capabilities = ["create", "read", "update", "delete", "list"] }'
        self.put("sys/policies/acl/no-sudo", {"policy": policy})
        token = self.server.write("auth/token/create", {"policies": ["no-sudo"]}).json()["auth"]["client_token"]
        requests = [("PUT", CONFIG), ("LIST", HOOKS), ("PUT", f"{hook}/test"), ("PUT", f"{hook}/rotate")]
        for method, path in requests + [(method, hook) for method in ("GET", "PUT", "DELETE")]:
            self.expect(self.server.send(method, path, token=token), 403)
        self.expect(self.server.read(f"{hook}/status", token=token), 200)

    def test_a_namespace_gets_only_its_events_whatever_other_receivers_do(self):
        team = self.namespace()
        child = self.namespace(team)
        good, moved, elsewhere, hanging = Receiver(self), Receiver(self, 307), Receiver(self), Receiver(self, None)
        moved.location = elsewhere.url
        secret = "whsec_" + base64.b64encode(b"k" * 24).decode()
        self.hook(team, "hanging", hanging)
        hook = self.hook(team, "good", good, signing_secret=secret)
        retried = self.hook(team, "moved", moved)
        for path in ("secret/data/above", f"{child}kv/data/below", f"{team}kv/data/own"):
            self.put(path, VALUE)
        drained(self.server, hook)
        self.assertEqual(good.paths(), ["kv/data/own"])
        headers, body, _ = good.requests[0]
        self.assertEqual(Webhook(secret).verify(body, headers)["data"]["namespace"], team)

        self.error_of(retried, "redirects are not followed")
        self.assertEqual(elsewhere.requests, [])
        shown = json.dumps(status_of(self.server, retried)) + self.server.process.output()
        self.assertNotIn(RESPONSE_BODY.decode(), shown)
        self.assertNotIn("path-credential", shown)
        moved.status = 200
        drained(self.server, retried)
        self.assertEqual({request[1] for request in moved.requests}, {body})

        self.put(CONFIG, {"allowed_hosts": []})
        self.put(f"{team}kv/data/later", VALUE)
        self.error_of(hook, "is not allowed")
        self.assertEqual(len(good.requests), 1)
        self.put(CONFIG, LOOPBACK)
        drained(self.server, hook)
        self.assertEqual(good.paths(), ["kv/data/later", "kv/data/own"])

    def test_what_is_about_to_expire_gets_one_notice(self):
        team, receiver = self.namespace(), Receiver(self)
        self.put(f"{team}sys/mounts/pki", {"type": "pki", "config": {"max_lease_ttl": "400d"}})
        root = {"common_name": "CA", "key_type": "ec", "ttl": "300d"}
        self.put(f"{team}pki/root/generate/internal", root)
        issuer = self.put(f"{team}pki/root/generate/internal", root | {"ttl": "5d"})["issuer_id"]
        self.put(f"{team}pki/roles/any", {"allow_any_name": True, "key_type": "ec"})
        soon, revoked, _ = (
            self.put(f"{team}pki/issue/any", {"common_name": "app.example.com", "ttl": ttl})["serial_number"]
            for ttl in ("2d", "2d", "100d")
        )
        self.put(f"{team}pki/revoke", {"serial_number": revoked})

        def secret(name, **metadata):
            self.put(f"{team}kv/metadata/{name}", metadata)
            self.put(f"{team}kv/data/{name}", VALUE)

        secret("a/b/timed", delete_version_after="48h")
        secret("dated", custom_metadata={"expires": in_days(3)[:10]})
        for name, expires in [("far", in_days(90)), ("past", in_days(-1)), ("vague", "soon"), ("gone", in_days(1))]:
            secret(name, custom_metadata={"expires": expires})
        self.server.delete(f"{team}kv/data/gone")
        self.hook(team, "expiry", receiver, event_types=["*-expiring"], expiry_lead_time="7d")
        expected = ["kv/data/a/b/timed", "kv/data/dated", f"pki/cert/{soon}", f"pki/issuer/{issuer}"]
        wait_for("the notices", lambda: len(receiver.paths()) >= len(expected))
        self.assertEqual(receiver.metadata("pki/certificate")[0]["common_name"], "app.example.com")

        # A later scan finds the new expiry, and repeats none.
        expires = in_days(2)
        self.put(f"{team}kv/metadata/far", {"custom_metadata": {"expires": expires}})
        wait_for("the later notice", lambda: "kv/data/far" in receiver.paths())
        drained(self.server, f"{team}{HOOKS}/expiry")
        self.assertEqual(receiver.paths(), sorted([*expected, "kv/data/far"]))
        self.assertEqual(receiver.metadata()[-1]["expires_at"], expires)

    def test_slow_scan_covers_many_pages_and_directories(self):
        team, receiver = self.namespace(), Receiver(self)
        names = [f"flat{number}" for number in range(300)] + [f"d{number}/e/key" for number in range(150)]
        self.put(f"{team}kv/config", {"delete_version_after": "24h"})
        for name in names:
            self.put(f"{team}kv/data/{name}", VALUE)
        hook = self.hook(team, "expiry", receiver)
        wait_for("the notices", lambda: len(receiver.requests) >= len(names))
        drained(self.server, hook)
        self.assertEqual(receiver.paths(), sorted(f"kv/data/{name}" for name in names))

    def test_slow_https_receiver_is_verified_against_the_configured_ca(self):
        team = self.namespace()
        self.put(f"{team}sys/mounts/pki", {"type": "pki"})
        ca = self.put(f"{team}pki/root/generate/internal", {"common_name": "CA", "key_type": "ec"})["certificate"]
        self.put(f"{team}pki/roles/any", {"allow_any_name": True, "key_type": "ec"})
        leaf = self.put(f"{team}pki/issue/any", {"common_name": "receiver", "ip_sans": "127.0.0.1", "ttl": "1h"})
        file = pathlib.Path(self.folder, "receiver.pem")
        file.write_text(f"{leaf['certificate']}\n{leaf['private_key']}\n")
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(file)
        receiver = Receiver(self, tls=tls)
        hook = self.hook(team, "tls", receiver, expiry_lead_time=0)
        self.put(f"{hook}/test")
        self.error_of(hook, "certificate")
        self.assertEqual(receiver.requests, [])
        self.put(hook, {"ca_cert": "\ufeff" + ca.replace("\n", "\r\n")})
        drained(self.server, hook)
        self.assertEqual(len(receiver.events("webhook/test")), 1)

    def test_slow_dead_receiver_fills_a_bounded_queue_and_the_rest_is_counted(self):
        team, receiver = self.namespace(), Receiver(self, 503)
        for number in range(20):
            self.put(f"{team}kv/data/few/s{number}", VALUE)
        for number in range(35):
            self.put(f"{team}sys/kv/copy", {"from": "kv/few/", "to": f"kv/many/{number}/"})
        hook = self.hook(team, "dead", receiver, expiry_lead_time=0)
        # These are 10,500 events.
        for number in range(15):
            self.put(f"{team}sys/kv/copy", {"from": "kv/many/", "to": f"kv/copy{number}/"})
        self.assertEqual(status_of(self.server, hook)["pending"], 10_000)
        wait_for("the count", lambda: status_of(self.server, hook)["dropped"] == 500)
        self.assertLess(len(receiver.requests), 40)
        metric = re.compile(rb"(?m)^vault_webhook_events_dropped\S* 500$")
        wait_for("the metric", lambda: metric.search(self.server.read("sys/metrics?format=prometheus").body))
        receiver.status = 200
        self.put(hook)
        wait_for("deliveries", lambda: status_of(self.server, hook)["delivered"] >= 100)
        paths = receiver.paths()
        self.assertEqual(len(set(paths)), len(paths))

    def test_slow_dead_receivers_share_a_bound_and_leave_room_for_others(self):
        team, other, dead, good = self.namespace(), self.namespace(), Receiver(self, 503), Receiver(self)
        for number in range(80):
            self.put(f"{team}kv/data/few/s{number}", VALUE)
        hooks = [self.hook(team, f"dead{number}", dead, expiry_lead_time=0) for number in range(16)]
        self.hook(other, "good", good, expiry_lead_time=0)
        # Each copy is 1,280 events. The queues' own bounds would be reached at the 125th.
        for number in range(120):
            self.put(f"{team}sys/kv/copy", {"from": "kv/few/", "to": f"kv/copy{number}/"})
            if number > 78 and status_of(self.server, hooks[0])["dropped"]:
                break
        pending = [status_of(self.server, hook)["pending"] for hook in hooks]
        self.assertTrue(100_000 <= sum(pending) < 120 * 1280, pending)
        self.put(f"{other}kv/data/own", VALUE)
        wait_for("the other namespace's event", lambda: good.paths() == ["kv/data/own"])


class Clusters(Case):
    def start(self, count, receiver):
        cluster = Cluster(tempfile.mkdtemp(dir=self.folder), count, "wan")
        self.addCleanup(cluster.stop)
        for node in cluster.nodes:
            node.clock = Clock(node.folder)
            node.env = node.clock.env
        node = cluster.start().active()
        self.expect(node.write("sys/mounts/kv", KV), 204)
        self.expect(node.write(CONFIG, LOOPBACK), 204)
        self.expect(node.write(f"{HOOKS}/a", {"url": receiver.url}), 200)
        return cluster

    def test_slow_killed_leader_loses_no_event_and_repeats_no_notice(self):
        receiver, hook = Receiver(self), f"{HOOKS}/a"
        cluster = self.start(3, receiver)
        leader, standby = cluster.active(), cluster.standbys()[0]
        standby.write("kv/metadata/first", {"delete_version_after": "24h"})
        standby.write("kv/data/first", VALUE)
        self.expect(standby.write(hook), 204)
        wait_for("the notice", lambda: receiver.events("kv-v2/secret-expiring"))
        drained(standby, hook)

        receiver.status = None
        standby.write("kv/metadata/second", {"delete_version_after": "24h"})
        names = ["second", *(f"s{number}" for number in range(30))]
        for name in names:
            self.expect(standby.write(f"kv/data/{name}", VALUE), 200)
        wait_for("an attempt", lambda: receiver.requests[-1][2] is None)
        leader.process.kill()
        receiver.status = 200
        wait_for("the new leader's scan", lambda: "kv/data/second" in receiver.paths("kv-v2/secret-expiring"))
        drained(cluster.active(), hook)
        self.assertEqual(set(receiver.paths("kv-v2/data-write")), {f"kv/data/{name}" for name in ["first", *names]})
        self.assertEqual(receiver.paths("kv-v2/secret-expiring").count("kv/data/first"), 1)
        self.assertLessEqual({body for _, body, _ in receiver.requests}, {r[1] for r in receiver.requests if r[2]})

    def test_slow_event_is_given_up_after_three_days(self):
        receiver, hook = Receiver(self, 500), f"{HOOKS}/a"
        [node] = self.start(1, receiver).nodes
        node.write("kv/data/old", VALUE)
        node.process.stop()
        node.clock.set(73 * 3600)
        node.start().unseal().ready()
        drained(node, hook)
        self.assertEqual((status_of(node, hook)["dropped"], status_of(node, hook)["delivered"]), (1, 0))

    def test_slow_restored_copy_sends_nothing_until_it_is_resumed(self):
        receiver, hook, file = Receiver(self), f"{HOOKS}/a", f"{self.folder}/original.snap"
        original = self.start(1, receiver)
        Client(harness.STRONGROOM, original.active(), self.folder).ok("operator", "raft", "snapshot", "save", file)
        original.stop()
        copy = Cluster(tempfile.mkdtemp(dir=self.folder), 1, "wan")
        self.addCleanup(copy.stop)
        copy.set_keys(original.shares, original.root_token)
        node = copy.nodes[0].start()
        Client(harness.STRONGROOM, node, self.folder).ok("operator", "raft", "snapshot", "restore", "-force", file)
        node.unseal().ready()
        for count in (1, 2, 3):
            self.assertIn("paused", self.expect(node.write(f"{hook}/test"), 200).json()["warnings"][0])
            seen = re.compile(rf"(?m)^vault_webhook_events_pending\S* {count}$".encode())
            wait_for("the dispatcher", lambda seen=seen: seen.search(node.read("sys/metrics?format=prometheus").body))
        self.assertEqual((receiver.requests, status_of(node, hook)["paused"]), ([], True))
        self.expect(node.write("sys/external-effects/resume"), 204)
        drained(node, hook)
        self.assertEqual(len(receiver.events()), 3)
