"""The agent's `template` and `exec` blocks, and when their secrets are read again."""

import os
import signal

from harness import wait_for
from manual import run_example
from oracles import Vault
from rendering import DevRenderCase, reading


class Files(DevRenderCase):
    def test_a_file_follows_events_and_stays_while_its_secret_is_broken(self):
        self.put(word="one")
        token = self.token(
            f'path "secret/data/{self.name}" {{ capabilities = ["read", "list", "subscribe"], '
            'subscribe_event_types = ["kv*"] }\npath "sys/events/subscribe/kv*" { capabilities = ["read"] }'
        )
        common = {"error_on_missing_key": True, "command": "echo ran >> commands"}
        templates = [
            {"contents": reading(self.path, "data.word"), "destination": "a/b", "perms": "0600", "backup": True},
            {"contents": reading(f"{self.path}?version=1", "data.word"), "destination": "first"},
        ]
        agent = self.agent(token, template=[templates[0] | common, templates[1]])
        self.becomes("a/b", "one")
        self.becomes("commands", "ran\n")
        self.assertEqual((self.home / "a/b").stat().st_mode & 0o777, 0o600)
        self.put(word="two")
        self.becomes("a/b", "two")
        self.becomes("commands", "ran\n" * 2)
        inode = (self.home / "a/b").stat().st_ino

        self.put(other="hidden-value")
        agent.wait_for_output("template for a/b: .*word")
        self.expect(self.server.delete(f"secret/data/{self.name}"), 204)
        agent.wait_for_output("no secret exists at")
        self.assertEqual((self.text("a/b"), (self.home / "a/b").stat().st_ino), ("two", inode))

        for number in range(5):
            self.put(word="two", number=number)
        self.put(word="three")
        self.becomes("a/b", "three")
        self.becomes("commands", "ran\n" * 3)
        self.assertEqual((self.text("a/b.bak"), self.text("first")), ("two", "one"))
        self.assertEqual(sorted(os.listdir(self.home / "a")), ["b", "b.bak"])
        self.assertEqual(agent.stop(), 0)
        self.assertNotIn("hidden-value", agent.output())

    def test_a_listing_follows_new_and_removed_secrets(self):
        inner = f'{{{{ with secret (printf "{self.path}/%s" .) }}}}{{{{ .Data.data.n }}}}{{{{ end }}}}'
        contents = f'<{{{{ range secrets "{self.path}" }}}}{inner}{{{{ end }}}}>'
        self.agent(template=[{"contents": contents, "destination": "all"}], disable_keep_alives=["templating"])
        self.becomes("all", "<>")
        self.put("/b", n=2)
        self.put("/a", n=1)
        self.becomes("all", "<12>")
        self.expect(self.server.delete(f"secret/metadata/{self.name}/a"), 204)
        self.becomes("all", "<2>")

    def test_a_certificate_is_reused_after_a_restart_only_if_it_is_whole(self):
        self.write(f"sys/mounts/{self.name}", type="pki")
        self.write(f"{self.name}/root/generate/internal", common_name="CA", key_type="ec", ttl="24h")
        self.write(f"{self.name}/roles/web", allow_any_name=True, key_type="ec", ttl="1h")

        def render(name, body="{{ .Cert }}{{ .CA }}{{ .Key }}"):
            contents = f'{{{{ with pkiCert "{self.name}/issue/web" "common_name={name}" }}}}{body}{{{{ end }}}}'
            agent = self.agent(template=[{"contents": contents, "destination": "pem"}], exit_after_auth=True)
            self.assertEqual(agent.popen.wait(60), 0)
            return self.text("pem")

        first = render("a.example.com")
        self.assertEqual(first.count("-----BEGIN"), 3)
        self.assertEqual(render("a.example.com"), first)
        self.assertNotEqual(render("b.example.com"), first)
        apart = '{{ .Cert }}{{ .Key | writeToFile "key" "" "" "0600" }}'
        render("b.example.com", apart)
        render("b.example.com", apart)
        self.assertIn("PRIVATE KEY", self.text("key"))

    def test_failures_end_the_agent_where_it_is_configured(self):
        (self.home / "box").mkdir()
        strict = {"template_config": {"exit_on_retry_failure": True}, "vault": {"retry": {"num_retries": 1}}}
        for template, more, cause in [
            ({"contents": reading("secret/none", "x")}, strict, "no secret exists at secret/data/none"),
            ({"contents": '{{ file "token" }}', "sandbox_path": "box"}, strict, "outside of `sandbox_path`"),
            ({"contents": "x", "command": "exit 3"}, strict, "ended with status 3"),
            ({"contents": "y", "command": "sleep 99", "command_timeout": "50ms"}, strict, "did not end within"),
            ({"contents": "x", "destination": "no/x", "create_dest_dirs": False}, {"exit_after_auth": True}, "no/x"),
            ({"contents": '{{ service "x" }}'}, {}, "service"),
            ({"contents": "x"}, {"exec": {"command": ["true"]}}, "`env_template`"),
        ]:
            with self.subTest(cause):
                agent = self.agent(template=[{"destination": "out"} | template], **more)
                self.assertEqual(agent.popen.wait(60), 1)
                self.assertIn(cause, agent.output())

    def test_the_example_of_the_manual(self):
        output = run_example(self.server, "applications/agent-templates.md", "Example", self.home)
        self.assertTrue(output.endswith("reloading\npassword = example\n"), output)

    def test_a_program_is_restarted_with_its_new_variable_and_gives_its_status(self):
        self.put(word="one")
        script = 'echo "$WORD"; [ "$WORD" = last ] && exit 7; exec sleep 600'
        agent = self.agent(
            env_template={"WORD": {"contents": reading(self.path, "data.word")}},
            exec={"command": ["sh", "-c", script], "child_process_stdout": "out"},
        )
        self.becomes("out", "one\n")
        self.put(word="last")
        self.assertEqual(agent.popen.wait(60), 7)
        self.assertEqual(self.text("out"), "one\nlast\n")

    def test_the_children_of_a_shell_end_before_a_restart_and_with_the_shell(self):
        self.put(word="one")
        (self.home / "app").write_text(
            "trap 'sleep 0.3; echo \"end $WORD\"; exit' TERM\n"
            'echo "start $WORD"; [ "$WORD" = last ] && touch ready\n'
            "while :; do sleep 0.05; done\n"
        )
        agent = self.agent(
            env_template={"WORD": {"contents": reading(self.path, "data.word")}},
            exec={"command": "sh app & until [ -e ready ]; do sleep 0.05; done; exit 7", "child_process_stdout": "out"},
        )
        self.becomes("out", "start one\n")
        self.put(word="last")
        self.assertEqual(agent.popen.wait(60), 7)
        self.assertEqual(self.text("out"), "start one\nend one\nstart last\nend last\n")

    def test_another_attempt_to_write_does_not_append_again(self):
        contents = 'x{{ "line" | writeToFile "log" "" "" "0600" "append" }}'
        agent = self.agent(template=[{"contents": contents, "destination": "late/x", "create_dest_dirs": False}])
        agent.wait_for_output("cannot write")
        (self.home / "late").mkdir()
        self.becomes("late/x", "x")
        self.assertEqual(self.text("log"), "line")

    def test_exit_after_auth_fails_unless_its_work_is_done(self):
        agent = self.agent(template=[{"contents": reading(self.path, "x"), "destination": "x"}], exit_after_auth=True)
        agent.wait_for_output("no secret exists")
        self.assertEqual(agent.stop(), 1)
        (self.home / "alone.hcl").write_text(
            'listener "unix" {\n  address = "socket"\n  tls_disable = true\n}\ncache {}\n'
        )
        agent = self.start("agent", "-config=alone.hcl", "-exit-after-auth")
        self.assertEqual(agent.popen.wait(60), 1)
        self.assertIn("needs an `auto_auth` block", agent.output())


class Timers(DevRenderCase):
    def test_timed_polling_without_events_and_a_wait_and_a_local_file(self):
        self.put(word="one")
        (self.home / "local").write_text("a")
        agent = self.agent(
            self.token(f'path "secret/data/{self.name}" {{ capabilities = ["read"] }}'),
            template_config={"static_secret_render_interval": "1s"},
            template=[
                {"contents": reading(self.path, "data.word") + '{{ file "local" }}', "destination": "out"},
                {"contents": reading(self.path, "data.word"), "destination": "late", "wait": "1h"},
                {"contents": reading(self.path, "data.word"), "destination": "soon", "wait": {"min": "1s"}},
            ],
        )
        self.becomes("out", "onea")
        agent.wait_for_output(r"polling, because kv\* events are refused")
        self.put(word="two")
        (self.home / "local").write_text("b")
        self.becomes("out", "twob")
        self.becomes("soon", "two")
        self.assertEqual(self.text("late"), "one")
        (self.home / "out").unlink()
        self.becomes("out", "twob")

    def test_timed_certificates_are_replaced_before_they_expire(self):
        self.write(f"sys/mounts/{self.name}", type="pki")
        self.write(f"{self.name}/root/generate/internal", common_name="CA", key_type="ec", ttl="24h")
        self.write(f"{self.name}/roles/web", allow_any_name=True, key_type="ec", ttl="4s")
        call = f'"{self.name}/issue/web" "common_name=a.example.com"'
        templates = [
            {"contents": f"{{{{ with pkiCert {call} }}}}{{{{ .Cert }}}}{{{{ end }}}}", "destination": "a"},
            {"contents": f"{{{{ with secret {call} }}}}{{{{ .Data.certificate }}}}{{{{ end }}}}", "destination": "b"},
        ]
        self.agent(template=templates, template_config={"lease_renewal_threshold": 0.5})
        for name in "ab":
            self.changes(name, self.changes(name))

    def test_timed_leases_are_shared_and_replaced_with_a_new_token_and_static_roles_follow(self):
        database = self.database(default_ttl="1h")
        database.add("fixed", "first")
        self.write(f"{self.name}/static-roles/fixed", db_name="db", username="fixed", rotation_period="5s")
        self.write(f"sys/auth/{self.name}", type="approle")
        self.write(f"sys/policies/acl/{self.name}", policy=f'path "{self.name}/*" {{ capabilities = ["read"] }}')
        role = {"role_id": "app", "bind_secret_id": False, "token_bound_cidrs": "127.0.0.1/32"}
        self.write(f"auth/{self.name}/role/app", token_policies=self.name, token_ttl="10s", **role)
        (self.home / "role-id").write_text("app")
        method = {"type": "approle", "mount_path": f"auth/{self.name}", "config": {"role_id_file_path": "role-id"}}
        path = f"{self.name}/creds/app"
        templates = [{"contents": reading(path, name), "destination": name} for name in ("username", "password")]
        templates.append({"contents": reading(f"{self.name}/static-creds/fixed", "password"), "destination": "fixed"})
        sink = {"type": "file", "config": {"path": "sink"}}
        self.agent(auto_auth={"method": [method], "sinks": [{"sink": sink}]}, template=templates)
        user, password = self.changes("username"), self.changes("password")
        self.assertTrue(database.lets_in(user, password))
        self.assertEqual(database.users(), [user])
        self.write("auth/token/revoke", token=self.changes("sink"))
        self.assertTrue(database.lets_in(self.changes("username", user), self.changes("password", password)))
        self.changes("fixed", self.changes("fixed"))
        wait_for("the static password to work", lambda: database.lets_in("fixed", self.text("fixed")))

    def test_timed_a_static_role_that_is_rotated_early_follows_its_event(self):
        database = self.database()
        database.add("fixed", "first")
        self.write(f"{self.name}/static-roles/fixed", db_name="db", username="fixed", rotation_period="24h")
        self.agent(template=[{"contents": reading(f"{self.name}/static-creds/fixed", "password"), "destination": "p"}])
        password = self.changes("p")
        for _ in range(2):
            self.write(f"{self.name}/rotate-role/fixed")
            password = self.changes("p", password)
            self.assertTrue(database.lets_in("fixed", password))

    def test_timed_a_shutdown_stops_the_program_with_its_signal(self):
        script = "trap 'echo stopped; exit' USR1; echo \"$A\"; while :; do sleep 0.1; done"
        agent = self.agent(
            env_template={"A": {"contents": "ready"}},
            exec={"command": [script], "restart_stop_signal": "SIGUSR1", "child_process_stdout": "out"},
        )
        self.becomes("out", "ready\n")
        agent.signal(signal.SIGTERM)
        self.assertEqual((agent.popen.wait(60), self.text("out")), (0, "ready\nstopped\n"))


class AgainstVault(DevRenderCase):
    @classmethod
    def start_server(cls):
        return Vault().start_dev(cls.folder)

    def test_against_vault_both_agents_write_the_same_files_and_ours_follows_changes(self):
        self.put(word="one")
        self.write(f"sys/mounts/{self.name}", type="kv")
        self.write(f"{self.name}/plain", word="v1")
        parts = [
            reading(self.path, "data.word"),
            reading(f"secret/data/{self.name}?version=1", "data.word"),
            reading(f"secret/metadata/{self.name}", "current_version"),
            reading(f"{self.name}/plain", "word"),
            f'{{{{ secrets "secret/" }}}}{{{{ secrets "{self.name}/none" }}}}',
        ]
        for name, program in (("ours", None), ("theirs", Vault().program())):
            template = [{"contents": " ".join(parts), "destination": f"{name}/out", "perms": "0640"}]
            agent = self.agent(program=program, template=template, exit_after_auth=True)
            self.assertEqual(agent.popen.wait(60), 0)
        self.assertEqual(self.text("ours/out"), self.text("theirs/out"))
        self.assertEqual(*[(self.home / name / "out").stat().st_mode for name in ("ours", "theirs")])

        self.agent(
            template=[{"contents": reading(self.path, "data.word"), "destination": "out"}],
            template_config={"static_secret_render_interval": "1s"},
        )
        flags = ("-restart", "-poll-interval=1s", "-secret", self.path)
        self.start("run", *flags, "sh", "-c", "printf $WORD > env; exec sleep 600", token=self.server.token)
        for word in ("one", "two"):
            self.put(word=word)
            self.becomes("out", word)
            self.becomes("env", word)
