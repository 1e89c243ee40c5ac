"""What a schedule of snapshots deletes and tells, with a bucket that misbehaves."""

import contextlib
import http.server
import pathlib
import re
import tempfile
import threading

from cluster import Cluster
from harness import Case, needs_feature, wait_for

AUTO = "sys/storage/raft/snapshot-auto"


class Bucket(http.server.BaseHTTPRequestHandler):
    """Its server's `hooks` are asked first, by method."""

    def answer(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        hook = self.server.hooks.get(self.command)
        status, body = (hook and hook(self)) or self.act(self.server.objects, sent)
        with contextlib.suppress(OSError):
            self.send_response(status)
            self.send_header("ETag", '"x"')
            self.send_header("Content-Length", 1 if body is None else len(body))
            self.end_headers()
            if body is None:
                # Until the client gives up.
                self.rfile.read()
            elif self.command != "HEAD":
                self.wfile.write(body)
                self.server.longest = max(self.server.longest, len(body))

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = answer

    def act(self, objects, sent):
        if self.command == "PUT":
            objects[self.path] = sent
            return 200, b""
        if self.command == "DELETE":
            objects.pop(self.path, None)
            return 204, b""
        if self.command == "POST":
            key = re.search(b"<Key>(.*)</Key>", sent)
            objects.pop(f"/b/{key[1].decode()}", None)
            return 200, b"<DeleteResult><Deleted>%s</Deleted></DeleteResult>" % key[0]
        return (200, objects[self.path]) if self.path in objects else (404, b"")

    def log_message(self, *_):
        pass


class Retention(Case):
    def setUp(self):
        self.bucket = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Bucket)
        self.objects, self.hooks = self.bucket.objects, self.bucket.hooks = {}, {}
        self.bucket.longest = 0
        threading.Thread(target=self.bucket.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(self.bucket.server_close)
        self.addCleanup(self.bucket.shutdown)
        cluster = Cluster(tempfile.mkdtemp(dir=self.folder), 1)
        self.addCleanup(cluster.stop)
        self.node = cluster.start().active()
        self.schedule = {
            "interval": 3600, "retain": 30, "storage_type": "aws-s3", "aws_s3_bucket": "b", "aws_s3_region": "r",
            "aws_s3_endpoint": f"http://127.0.0.1:{self.bucket.server_port}", "aws_s3_force_path_style": True,
            "aws_access_key_id": "a", "aws_secret_access_key": "s",
        }  # fmt: skip

    def status(self):
        return (self.node.read(f"{AUTO}/status/s").json() or {}).get("data") or {}

    def change(self, **changes):
        if self.schedule["storage_type"] == "aws-s3":
            needs_feature("s3")
        self.schedule.update(changes, interval=self.schedule["interval"] + 1)
        self.expect(self.node.write(f"{AUTO}/config/s", self.schedule), 204)

    def rotations(self):
        metrics = self.node.read("sys/metrics?format=prometheus").body
        return re.findall(rb"autosnapshots_rotate_duration_count.*", metrics)

    def turn(self, **changes):
        """The error of one more snapshot, once it has deleted what it would."""
        before = self.rotations()
        self.change(**changes)
        wait_for("a snapshot to end", lambda: self.rotations() not in (before, []), 60)
        return self.status()["last_snapshot_error"]

    def restore(self, snapshot):
        before = self.rotations()
        self.expect(self.node.send("POST", "sys/storage/raft/snapshot", raw=snapshot), 204)
        wait_for("a snapshot to end", lambda: self.rotations() not in (before, []))

    def test_a_snapshot_that_was_restored_stays_in_its_folder_until_its_turn(self):
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        self.schedule = {"interval": 3600, "retain": 30, "storage_type": "local", "local_max_space": 0}
        self.turn(path_prefix=str(folder))
        [file] = folder.iterdir()
        self.restore(file.read_bytes())
        self.assertTrue(file.exists())
        self.turn(retain=1)
        wait_for("it to go", lambda: not file.exists())

    def test_a_snapshot_that_was_restored_stays_in_a_bucket_that_takes_no_other(self):
        self.turn()
        [(name, snapshot)] = self.objects.items()
        self.hooks["PUT"] = lambda _: (403, b"full")
        self.restore(snapshot)
        self.assertEqual(list(self.objects), [name])

    def test_what_is_known_to_have_failed_goes_with_a_later_snapshot(self):
        self.hooks.update(dict.fromkeys(("GET", "POST", "DELETE"), lambda _: (403, b"")))
        self.turn()
        [name] = self.objects
        self.hooks.clear()
        self.turn()
        wait_for("it to go", lambda: name not in self.objects)

    def test_the_last_snapshot_does_not_go_for_one_that_is_not_there(self):
        self.turn()
        [name] = self.objects
        self.turn()
        del self.objects[max(self.objects)]
        self.hooks["PUT"] = lambda _: (403, b"full")
        # Whoever may not list is not told what is missing.
        for hook in (None, lambda _: (403, b"")):
            self.hooks["HEAD"] = hook
            self.turn(retain=1)
            self.turn()
            self.assertEqual(list(self.objects), [name])

    def test_a_full_bucket_gets_room_where_fewer_are_kept(self):
        self.turn()
        self.turn()
        newest = max(self.objects)
        self.hooks["PUT"] = lambda _: (403, b"full")
        self.turn(retain=1)
        wait_for("the older to go", lambda: list(self.objects) == [newest])

    def test_a_snapshot_that_failed_is_not_told_as_saved(self):
        told = []
        self.hooks.update(dict.fromkeys(("POST", "DELETE"), lambda _: (403, b"")))
        self.hooks["PUT"] = lambda _: told.append(self.status()["last_snapshot_error"]) or (403, b"full")
        self.turn()
        self.turn()
        self.assertIn("full", told[1])

    def test_a_retain_that_was_corrected_meanwhile_deletes_nothing(self):
        self.turn()
        [name] = self.objects
        self.hooks["PUT"] = lambda _: self.hooks.clear() or self.change(retain=30)
        self.turn(retain=1)
        self.turn()
        self.assertIn(name, self.objects)

    def test_an_error_whose_body_never_comes_ends_the_snapshot(self):
        self.hooks["PUT"] = lambda _: (403, None)
        self.assertIn("403", self.turn())

    def test_a_huge_error_is_not_read_to_its_end(self):
        self.hooks["PUT"] = lambda _: (403, b"x" * (64 << 20))
        self.assertIn("403", self.turn())
        self.assertLess(self.bucket.longest, 64 << 20)

    def test_older_ones_go_whatever_a_bulk_delete_would_answer(self):
        error = b"<Error><Key>other</Key><Code>AccessDenied</Code><Message>no</Message></Error>"
        self.hooks["POST"] = lambda _: (200, b"<DeleteResult>%s</DeleteResult>" % error)
        self.turn(retain=1)
        [name] = self.objects
        self.turn()
        wait_for("the older to go", lambda: name not in self.objects)

    def test_a_session_token_that_an_error_repeats_is_neither_shown_nor_logged(self):
        token = "canary" * 100
        xml = f"<Error><Code>Expired</Code><Message>{token}</Message><Bytes>{token.encode().hex()}</Bytes></Error>"
        for body in (xml, f"Expired: {token}"):
            self.hooks["PUT"] = lambda _: (400, body.encode())
            told = self.turn(aws_session_token=token)
            self.assertIn("Expired", told)
            self.assertNotRegex(told + self.node.process.output(), f"canary|{b'canary'.hex()}")
