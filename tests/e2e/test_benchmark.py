"""`operator benchmark` measures a server, and leaves nothing behind."""

import signal
import tempfile

import harness
import oracles
from harness import Client, Process, clean_env

WORKLOADS = (
    "kv-write,kv-read,kv-mixed,kv-create,kv-list,token-create,token-lookup,approle-login,"
    "encrypt,encrypt-100,sign-ed25519,sign-p256,pki-issue"
)


def inventory(server, **more):
    mounts = [sorted(server.read(path, **more).data()) for path in ("sys/mounts", "sys/auth")]
    lists = [server.list(path, **more) for path in ("sys/policies/acl", "auth/token/accessors", "identity/entity/id")]
    return mounts + [sorted(listed.data()["keys"]) if listed.status == 200 else [] for listed in lists]


class Benchmark(harness.DevCase):
    def benchmark(self, server, *arguments, token=None):
        before = inventory(server)
        client = Client(harness.STRONGROOM, server, self.folder, token)
        ran = client.run("operator", "benchmark", "-duration=1s", "-clients=2", "-secrets=3", *arguments)
        harness.wait_for("the clean-up to take effect", lambda: inventory(server) == before)
        return ran

    def check_workloads(self, server, workloads, *more, token=None):
        ran = self.benchmark(server, f"-workload={workloads}", "-rate=10", "-format=json", *more, token=token)
        self.assertEqual(ran.status, 0, ran)
        self.assertEqual([result["workload"] for result in ran.json()], workloads.split(","))
        for result in ran.json():
            self.assertEqual(result["errors"], 0, result)
            self.assertTrue(1 <= result["requests"] <= 10, result)
            self.assertTrue(0 < result["latency_ms"]["p50"] <= result["latency_ms"]["max"], result)

    def test_the_policy_of_the_manual_is_enough(self):
        page = (harness.ROOT / "docs/operations/benchmark.md").read_text()
        self.expect(
            self.server.write("sys/policies/acl/tester", {"policy": page.split("```hcl")[1].split("```")[0]}), 204
        )
        token = self.server.write("auth/token/create", {"policies": ["tester"]}).json()["auth"]["client_token"]
        nodes = f"-node={self.server.address},{self.server.address}"
        self.check_workloads(self.server, "kv-write,approle-login,token-create", nodes, token=token)

    def test_failed_set_up_names_the_request_and_removes_the_rest(self):
        policy = 'path "sys/policies/acl/*" { capabilities = ["create", "update", "delete"] }'
        policy += '\npath "auth/token/*" { capabilities = ["update", "sudo"] }'
        self.expect(self.server.write("sys/policies/acl/no-mounts", {"policy": policy}), 204)
        token = self.server.write("auth/token/create", {"policies": ["no-mounts"]}).json()["auth"]["client_token"]
        ran = self.benchmark(self.server, token=token)
        self.assertEqual((ran.status, ran.out), (2, ""), ran)
        self.assertRegex(ran.err, "sys/mounts/benchmark-.*permission denied")
        self.assertNotIn("Could not remove", ran.err)

    def start(self, wrapper, duration):
        env = clean_env(self.folder, VAULT_ADDR=self.server.address, VAULT_TOKEN=self.server.token)
        arguments = ["-workload=approle-login,kv-read", f"-duration={duration}", "-clients=2", "-secrets=3"]
        command = [*wrapper, harness.STRONGROOM, "operator", "benchmark", *arguments]
        running = Process(command, tempfile.mkdtemp(dir=self.folder), "benchmark", env)
        self.addCleanup(running.kill)
        running.wait_for_output("Running approle-login")
        return running

    def check_interrupt(self, number):
        before = inventory(self.server)
        running = self.start(["env", "--default-signal=HUP"], "1h")
        running.signal(number)
        harness.wait_for("the command to end", lambda: not running.is_running())
        self.assertRegex(running.output(), r"(?s)\napprole-login +\d+ +0 .*was interrupted")
        self.assertNotIn("Running kv-read", running.output())
        harness.wait_for("the clean-up to take effect", lambda: inventory(self.server) == before)

    def test_interrupt_reports_and_cleans_up(self):
        self.check_interrupt(signal.SIGINT)

    def test_hangup_reports_and_cleans_up(self):
        self.check_interrupt(signal.SIGHUP)

    def test_hangup_under_nohup_stops_nothing(self):
        before = inventory(self.server)
        running = self.start(["nohup"], "1s")
        running.signal(signal.SIGHUP)
        harness.wait_for("the command to end", lambda: not running.is_running())
        self.assertEqual(running.popen.returncode, 0, running.output())
        harness.wait_for("the clean-up to take effect", lambda: inventory(self.server) == before)

    def test_slow_every_workload_runs_in_a_namespace(self):
        self.expect(self.server.write("sys/namespaces/team"), 200)
        headers = {"X-Vault-Namespace": "team"}
        before = inventory(self.server, headers=headers)
        self.check_workloads(self.server, WORKLOADS, "-namespace=team")
        harness.wait_for("the clean-up to take effect", lambda: inventory(self.server, headers=headers) == before)

    def test_slow_every_workload_runs_against_vault(self):
        vault = oracles.Vault().start_dev(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(vault.stop)
        self.check_workloads(vault, WORKLOADS)
