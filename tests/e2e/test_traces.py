"""One trace for a request, whichever nodes have to do with it, as a collector gets it."""

import pathlib
import socket
import tempfile
import threading

from cluster import Cluster
from harness import Case, needs_feature, wait_for


def fields(message):
    """Of a protobuf message: values by number, those of messages and texts as bytes."""
    found, at = {}, 0

    def number():
        nonlocal at
        value = shift = 0
        while True:
            byte = message[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(message):
        key = number()
        if key & 7 == 0:
            value = number()
        else:
            length = {1: 8, 5: 4}.get(key & 7) or number()
            value = message[at : at + length]
            at += length
        found.setdefault(key >> 3, []).append(value)
    return found


class Collector:
    """Takes spans by OTLP over gRPC, and says yes."""

    def __init__(self):
        self.spans = []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, connection):
        import h2.config
        import h2.connection
        import h2.events

        http = h2.connection.H2Connection(h2.config.H2Configuration(client_side=False))
        http.initiate_connection()
        connection.sendall(http.data_to_send())
        bodies = {}
        while received := connection.recv(65536):
            for event in http.receive_data(received):
                if isinstance(event, h2.events.DataReceived):
                    bodies[event.stream_id] = bodies.get(event.stream_id, b"") + event.data
                    http.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
                if isinstance(event, h2.events.StreamEnded):
                    self.take(bodies.pop(event.stream_id)[5:])
                    head = [(":status", "200"), ("content-type", "application/grpc")]
                    http.send_headers(event.stream_id, head)
                    http.send_data(event.stream_id, bytes(5))
                    http.send_headers(event.stream_id, [("grpc-status", "0")], end_stream=True)
            connection.sendall(http.data_to_send())

    def take(self, message):
        for resource in map(fields, fields(message).get(1, [])):
            for scope in map(fields, resource.get(2, [])):
                for span in map(fields, scope.get(2, [])):
                    self.spans.append((span[1][0].hex(), span[5][0].decode(), resource[1][0]))

    def of(self, request):
        """Names of a request's spans, with what is known of the node."""
        trace = request.replace("-", "")
        return [(name, node) for found, name, node in self.spans if found == trace]

    def stop(self):
        self.listener.close()


class Traces(Case):
    def test_trace_of_a_forwarded_request_has_the_id_that_audit_has(self):
        needs_feature("otel")
        collector = Collector()
        self.addCleanup(collector.stop)
        cluster = Cluster(tempfile.mkdtemp(dir=self.folder), count=2)
        self.addCleanup(cluster.stop)
        cluster.env["OTEL_EXPORTER_OTLP_ENDPOINT"] = collector.address
        cluster.env["OTEL_BSP_SCHEDULE_DELAY"] = "100"
        cluster.start()
        [standby], active = cluster.standbys(), cluster.active()
        log = pathlib.Path(self.folder) / "audit.log"
        enabled = {"type": "file", "options": {"file_path": str(log)}}
        self.expect(active.write("sys/audit/file", enabled), 204)
        self.expect(active.write("sys/mounts/kv", {"type": "kv", "options": {"version": "2"}}), 204)
        written = self.expect(standby.write("kv/data/a", {"data": {"x": "y"}}), 200)
        request = written.json()["request_id"]
        self.assertIn(request, log.read_text())
        expected = {
            ("request", standby.address),
            ("forward", standby.address),
            ("handle", active.address),
            ("audit", active.address),
            ("commit", active.address),
        }

        def seen():
            spans = collector.of(request)
            return {
                (name, node.address)
                for name, resource in spans
                for node in cluster.nodes
                if node.address.encode() in resource
            }

        wait_for("all spans", lambda: expected <= seen())
        self.assertEqual(seen(), expected)


__all__ = ["Traces"]
