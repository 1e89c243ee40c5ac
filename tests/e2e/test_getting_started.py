"""The manual's examples that start servers of their own, as a reader follows them in several terminals."""

import pathlib
import re
import tempfile

import harness
import manual
from harness import Case, Process, Server, free_port, wait_for

FIRST_SECRET = "getting-started/first-secret.md"
THREE_NODES = "getting-started/three-nodes.md"
ANY_PORT = " -dev-listen-address=127.0.0.1:0"


def wait_until_it_answers(server):
    def answers():
        try:
            return server.read("sys/seal-status").status == 200
        except OSError:
            return False

    wait_for(f"an answer from {server.address}", answers)


class Terminals(Case):
    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))

    def start(self, name, script):
        """Runs a script whose last command starts a server, and leaves that running."""
        before, _, arguments = script.strip().rpartition("strongroom server")
        command = ["bash", "-ec", f'{before}exec "$0" server{arguments}', harness.STRONGROOM]
        process = Process(command, self.home, name, harness.clean_env(self.home, TMPDIR=str(self.home)))
        self.addCleanup(process.stop)
        return process

    def start_dev(self, name, script):
        """Returns the server at the printed address. It has no token, because the reader's is in `~/.vault-token`."""
        process = self.start(name, script.strip() + ANY_PORT)
        process.wait_for_output(r"Root Token: \S+\n")
        return Server(process.wait_for_output(r"VAULT_ADDR='(\S+)'")[1], "", process)

    def test_first_secret_needs_only_the_stored_token(self):
        server = self.start_dev("dev", manual.example(FIRST_SECRET, "Start a development server"))
        address = {"http://127.0.0.1:8200": server.address}
        status = manual.run_example(server, FIRST_SECRET, "Connect to it", self.home, replace=address)
        self.assertRegex(status, r"Sealed +false")
        self.assertIn("second-password", manual.run_blocks(server, manual.Page(FIRST_SECRET).plain_blocks(), self.home))
        self.assertIn(f"Web UI: {server.address}/ui/", server.process.output())

    def test_variables_of_the_introduction_reach_the_server_as_root(self):
        server = self.start_dev("dev", manual.example(FIRST_SECRET, "Start a development server"))
        [block] = manual.blocks_under("README.md", "The examples")
        block.text = block.text.replace("http://127.0.0.1:8200", server.address)
        block.text += 'curl -sS -H "X-Vault-Token: $VAULT_TOKEN" "$VAULT_ADDR/v1/auth/token/lookup-self"\n'
        self.assertIn('"policies":["root"]', manual.run_blocks(server, [block], self.home))

    def test_sample_users_of_the_ui_page_can_sign_in(self):
        server = self.start_dev("dev", manual.example("getting-started/ui.md", "Web UI"))
        for user in ("alice", "bob", "carol"):
            password = server.process.wait_for_output(rf"(?m)^ +{user} +(\S+)")[1]
            self.expect(server.write(f"auth/userpass/login/{user}", {"password": password}), 200)

    def test_three_nodes_outlive_the_leader_and_take_it_back(self):
        # The process's output goes to `cluster.log` here too.
        command = manual.example(THREE_NODES, "Start the cluster").replace(" 2>&1 | tee cluster.log", "")
        standby = self.start_dev("cluster", command)
        killed, address = standby.process.wait_for_output(r"(node\d) +(\S+) +\d+ +\(leader\)").groups()

        def follow(heading, **more):
            return manual.run_example(standby, THREE_NODES, heading, self.home, **more)

        follow("Write through a standby", replace={"http://127.0.0.1:8210": standby.address})
        printed = follow("Kill the leader")
        self.assertTrue(printed.startswith("s3cret"), printed)
        self.assertNotEqual(re.findall(r"(node\d) .* leader ", printed), [killed])

        standby.process.wait_for_output(rf"{killed} has exited(?s:.*)operator unseal")
        self.start("restarted", manual.example(THREE_NODES, "Restart the node"))
        restarted = Server(address, (self.home / ".vault-token").read_text().strip())
        wait_until_it_answers(restarted)
        self.assertTrue(restarted.read("sys/seal-status").json()["sealed"])
        follow("Unseal the node")
        self.assertEqual(restarted.read("secret/data/app/db").data()["data"], {"password": "s3cret"})

    def test_two_of_three_shares_unseal_a_server(self):
        page, address = "concepts/seal.md", f"127.0.0.1:{free_port()}"
        self.start("sealed", manual.example(page, "Start a sealed server").replace("127.0.0.1:8300", address))
        server = Server(f"http://{address}", "")
        wait_until_it_answers(server)
        heading = "Initialize, unseal and seal it"
        printed = manual.run_example(server, page, heading, self.home, replace={"127.0.0.1:8300": address})
        self.assertRegex(printed, r"(?s)Unseal Progress +1/2.*Sealed +false")
        self.assertTrue(server.read("sys/seal-status").json()["sealed"])
