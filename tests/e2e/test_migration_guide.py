"""Follows the migration guide from the rehearsal to the way back."""

import base64
import os
import pathlib

import manual
from cluster import Cluster
from harness import Case
from migration import Api, Source


class Guide(Case):
    def test_the_guide_moves_a_vault_and_takes_a_transit_key_back(self):
        source = Source("vault", self.folder).start()
        self.addCleanup(source.stop)
        old = Api(source)
        old.mount("transit", "transit")
        old.write("transit/keys/orders")
        declared = 'audit "file" "file" {\n  options {\n    file_path = "discard"\n  }\n}\n'
        cluster = Cluster(self.folder, 1, more_configuration=declared)
        self.addCleanup(cluster.stop)
        cluster.set_keys(source.shares, source.token)
        node = cluster.nodes[0].start()
        env = {"OLD_ADDR": source.address, "PATH": f"{pathlib.Path(source.program).parent}:{os.environ['PATH']}"}

        def follow(heading):
            return manual.run_example(node, "migration/README.md", heading, source.folder, env=env)

        rehearsed = follow("Rehearse")
        self.assertIn("sys/audit/file/: skipped, because the new nodes' configuration declares it", rehearsed)
        self.assertIn("The servers agree.", rehearsed)
        follow("Cut over")
        self.assertNotIn("external_effects_paused", {name for name, value in node.seal_status().items() if value})
        self.assertIn("Nonce", follow("Replace the unseal keys"))

        plaintext = base64.b64encode(b"after the cut-over").decode()
        Api(node).write("transit/keys/orders/rotate")
        ciphertext = Api(node).write("transit/encrypt/orders", plaintext=plaintext)["ciphertext"]
        follow("Taking transit keys back")
        self.assertEqual(old.write("transit/decrypt/orders", ciphertext=ciphertext)["plaintext"], plaintext)
