"""`strongroom run`: variables, signals, restarts and leases."""

import json
import os
import pty
import select
import signal
import subprocess
import sys

import harness
from harness import wait_for
from manual import run_example
from rendering import DevRenderCase

# Prints each signal's name, and whether a process or the terminal sent it.
LISTENER = """
import signal
wanted = {signal.SIGINT, signal.SIGUSR1, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
print("ready", flush=True)
while (got := signal.sigwaitinfo(wanted)).si_signo != signal.SIGTERM:
    print(signal.Signals(got.si_signo).name, "passed" if got.si_pid else "direct", flush=True)
raise SystemExit(9)
"""
# Makes standard input the controlling terminal, and becomes the program in the arguments.
IN_TERMINAL = """
import fcntl, os, signal, sys, termios
fcntl.ioctl(0, termios.TIOCSCTTY, 0)
signal.signal(signal.SIGINT, signal.SIG_DFL)
os.execv(sys.argv[1], sys.argv[1:])
"""


class Run(DevRenderCase):
    def setUp(self):
        super().setUp()
        self.client = harness.Client(harness.STRONGROOM, self.server, self.folder)

    def variables(self, *flags):
        ran = self.client.ok("run", *flags, "--", "env", REGION="inherited")
        return dict(line.split("=", 1) for line in ran.out.splitlines()), ran.err

    def test_fields_become_variables_but_never_reserved_ones_or_the_token(self):
        self.put(**{"api-key": "k", "region": "eu", "ld_preload": "/x.so", "PATH": "/nowhere"})
        variables, warnings = self.variables("-secret", self.path)
        self.assertEqual((variables["API_KEY"], variables["REGION"]), ("k", "eu"))
        self.assertEqual(variables["PATH"], os.environ["PATH"])
        self.assertFalse({"LD_PRELOAD", "VAULT_TOKEN", "BAO_TOKEN"} & variables.keys())
        for name in ("LD_PRELOAD", "PATH", "REGION"):
            self.assertIn(name, warnings)

        file = f'\ufeffsecret "{self.path}" {{\r\n  fields = {{ KEY = "api-key" }}\r\n}}\r\npass_token = true\r\n'
        (self.client.home / ".strongroom.hcl").write_bytes(file.encode())
        variables, warnings = self.variables()
        self.assertEqual((variables["KEY"], variables["VAULT_TOKEN"], warnings), ("k", self.server.token, ""))
        self.assertNotIn("API_KEY", variables)
        self.assertNotIn("VAULT_TOKEN", self.variables("-pass-token=false")[0])
        self.assertEqual(os.listdir(self.client.home), [".strongroom.hcl"])

    def test_the_exit_status_tells_what_happened(self):
        self.put(word="one", binary="a\0b")
        word = ("-env", f"WORD={self.path}#word")
        for arguments, status, cause in [
            ((*word, "sh", "-c", "exit 42"), 42, ""),
            ((*word, "--", "sh", "-c", "kill -KILL $$"), 137, ""),
            ((*word, "--", "no-such-program"), 127, "cannot run no-such-program"),
            ((*word, "--", "/"), 126, "cannot run /"),
            (("-secret", "secret/none", "--", "true"), 2, "no secret exists at secret/data/none"),
            (("-env", f"A={self.path}#none", "--", "true"), 1, 'no field "none"'),
            (("-secret", self.path, "--", "true"), 1, "BINARY has a zero byte"),
            (("--", "true"), 1, "no secret is named"),
        ]:
            ran = self.client.run("run", *arguments)
            self.assertEqual(ran.status, status, ran)
            self.assertIn(cause, ran.err)

    def test_signals_are_passed_on_but_a_terminals_ctrl_c_arrives_once(self):
        self.put(word="one")
        terminal, other_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        command = [harness.STRONGROOM, "run", "-secret", self.path, "--", sys.executable, "-c", LISTENER]
        env = harness.clean_env(self.home, VAULT_ADDR=self.server.address, VAULT_TOKEN=self.server.token)
        run = subprocess.Popen(
            [sys.executable, "-c", IN_TERMINAL, *command],
            stdin=other_end,
            stdout=subprocess.PIPE,
            env=env,
            start_new_session=True,
            bufsize=0,
        )
        os.close(other_end)
        self.addCleanup(run.communicate)
        self.addCleanup(run.terminate)
        self.addCleanup(run.send_signal, signal.SIGCONT)

        def line():
            self.assertTrue(select.select([run.stdout], [], [], 60)[0])
            return run.stdout.readline().decode().strip()

        self.assertEqual(line(), "ready")
        # While `run` stands still, a second Ctrl-C from it could not merge with the terminal's.
        run.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, run.pid, os.WSTOPPED | os.WNOWAIT)
        os.write(terminal, b"\x03")
        self.assertEqual(line(), "SIGINT direct")
        run.send_signal(signal.SIGCONT)
        for number in (signal.SIGUSR1, signal.SIGINT):
            run.send_signal(number)
            self.assertEqual(line(), f"{number.name} passed")
        run.terminate()
        self.assertEqual(run.wait(60), 9)

    def test_a_restart_follows_a_change_and_kills_a_program_that_does_not_stop(self):
        self.put(word="one")
        script = "trap '' USR2; echo \"$WORD\" >> out; exec sleep 600"
        flags = ("-restart", "-stop-signal=usr2", "-stop-timeout=100ms", "-env", f"WORD={self.path}#word")
        run = self.start("run", *flags, "--", "sh", "-c", script, token=self.server.token)
        self.becomes("out", "one\n")
        self.put(other="x")
        run.wait_for_output('no field "word"')
        self.put(word="two")
        self.becomes("out", "one\ntwo\n")
        self.assertIn("killing sh", run.output())
        self.assertEqual(run.stop(), 128 + signal.SIGTERM)

    def test_a_token_that_was_created_for_the_program_is_revoked_at_the_end(self):
        file = {"secret": {"auth/token/create": {"data": {"ttl": "1h"}, "fields": {"OWN": "client_token"}}}}
        (self.client.home / "run.json").write_text(json.dumps(file))
        check = f'VAULT_TOKEN=$OWN "{harness.STRONGROOM}" token lookup > /dev/null && echo "$OWN"'
        token = self.client.ok("run", "-config=run.json", "--", "sh", "-c", check).out.strip()
        self.expect(self.server.read("auth/token/lookup-self", token=token), 403)

    def test_the_example_of_the_manual(self):
        output = run_example(self.server, "applications/run.md", "Example", self.home)
        self.assertTrue(output.endswith("k-123 eu\neu\nk-123\nk-123 https://eu.example.com\n"), output)

    def test_timed_a_lease_and_the_token_outlive_their_ttl_and_the_lease_is_revoked(self):
        database = self.database(default_ttl="8s", max_ttl="1h")
        path = f"{self.name}/creds/app"
        policy = f'path "{path}" {{ capabilities = ["read"] }}\n'
        token = self.token(policy + f'path "sys/leases/revoke/{path}/*" {{ capabilities = ["update"] }}', ttl="8s")
        flags = ("-env", f"U={path}#username", "-env", f"P={path}#password")
        script = 'echo "$U $P" > out; exec sleep 600'
        run = self.start("run", *flags, "--", "sh", "-c", script, token=token)
        user, password = self.changes("out").split()
        later = self.write("auth/token/create", ttl="11s").json()["auth"]["client_token"]
        wait_for("a longer TTL to pass", lambda: self.server.read("auth/token/lookup-self", token=later).status == 403)
        self.assertTrue(database.lets_in(user, password))
        self.assertEqual(database.users(), [user])
        run.stop()
        self.assertEqual((database.users(), run.output()), ([], ""))

        self.client.token = self.token(policy)
        self.assertIn(f"needs `update` on sys/leases/revoke/{path}/*", self.client.ok("run", *flags, "true").err)
