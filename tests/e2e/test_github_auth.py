"""The `github` auth method against a stand-in for GitHub: beside Vault, with clients, and under failures."""

import concurrent.futures
import pathlib

import hvac

import harness
import requests_of_github_auth
from cloud import CloudCase, Response
from github_stand_in import GitHub, error
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault
from provider_logins import TERRAFORM, ProviderCase

SERVER_TOKEN = "ghp_ofTheServer"


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        requests = requests_of_github_auth.requests(self.internet)
        self.compare("github_auth", requests, (self.start_dev(), self.start_vault()))


class GitHubAuth(ProviderCase):
    """In each test, `ann` is in the team `Site Reliability` of `acme`, which the mount is configured for."""

    kind = "github"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = cls.start_dev(VAULT_AUTH_CONFIG_GITHUB_TOKEN=SERVER_TOKEN)

    def setUp(self):
        super().setUp()
        self.github = self.serve("api.github.com")
        self.acme = self.github.add_organization("acme")
        self.ann = self.github.add_user("ann-gh", self.acme, "Site Reliability")
        self.write("config", organization="acme")
        self.write("map/teams/site-reliability", value="ops")
        self.internet.requests.clear()

    def serve(self, host, prefix=""):
        github = GitHub(prefix)
        github.add_user("server", github.add_organization("operators")).token = SERVER_TOKEN
        self.internet.serve(host, github)
        return github

    def attempt(self, user):
        return self.server.write(f"auth/{self.mount}/login", {"token": user.token}, token="")

    def log_in(self, user):
        return self.expect(self.attempt(user), 200).json()["auth"]

    def sent_to(self, host):
        return [request.headers.get("Authorization") for request in self.internet.requests if request.host == host]

    def test_a_name_that_the_organization_gave_up_admits_nobody(self):
        self.acme.login = "acme-inc"
        newcomer = self.github.add_user("newcomer", self.github.add_organization("acme"), "Site Reliability")
        self.write("config", organization="acme", token_ttl=60)
        self.refused(self.attempt(newcomer), "user is not part of required org")
        self.assertIn('"acme-inc"', self.expect(self.attempt(self.ann), 200).json()["warnings"][0])

    def test_another_organization_replaces_the_old_one(self):
        auth = self.log_in(self.ann)
        bob = self.github.add_user("bob", self.github.add_organization("other"))
        self.write("config", organization="other")
        self.log_in(bob)
        self.refused(self.attempt(self.ann), "user is not part of required org")
        self.refused(self.renew(auth), "has changed")

    def test_a_renewal_follows_teams_membership_and_the_token(self):
        self.write("config", token_policies="base")
        self.ann.teams += self.github.add_user("bob", self.acme, "Web").teams
        self.external_group("web", "from-group")
        auth = self.log_in(self.ann)
        self.assertEqual(self.renew(auth).json()["auth"]["policies"], ["base", "default", "from-group", "ops"])
        self.ann.teams.pop()
        self.assertEqual(self.renew(auth).json()["auth"]["policies"], ["base", "default", "ops"])
        self.ann.teams.clear()
        self.refused(self.renew(auth), "policies do not match")
        self.ann.organizations.clear()
        self.refused(self.renew(auth), "user is not part of required org")
        self.github.users.remove(self.ann)
        self.refused(self.renew(auth), "Bad credentials")

    def test_a_users_token_goes_to_no_other_host(self):
        auth, host = self.log_in(self.ann), "github.example.com"
        self.serve(host)
        self.ann.teams *= 101
        self.github.link_origin = f"https://{host}"
        self.refused(self.attempt(self.ann), "another origin", 500)
        self.internet.serve("api.github.com", lambda _: Response(307, headers={"Location": f"https://{host}/user"}))
        self.refused(self.attempt(self.ann), "HTTP status 307", 500)
        self.write("config", base_url=f"https://{host}", organization_id=self.acme.id)
        self.refused(self.renew(auth), "has changed")
        self.assertEqual(self.sent_to(host), [])

    def test_the_servers_token_goes_to_another_host_only_with_sudo(self):
        path, token = f"auth/{self.mount}/config", self.token_without_sudo()
        self.github.add_organization("hidden").is_private = True
        self.expect(self.server.write(path, {"organization": "hidden"}, token=token), 204)
        hidden = self.serve("github.example.com", "/api/v3").add_organization("hidden")
        hidden.is_private, hidden.id = True, 7
        body = {"base_url": "https://github.example.com/api/v3"}
        self.refused(self.server.write(path, body, token=token), "`sudo`")
        self.assertEqual(self.sent_to("github.example.com"), [None])
        self.write("config", **body)
        self.assertEqual(self.server.read(path).data()["organization_id"], 7)

    def test_a_token_is_in_no_response_or_log(self):
        log = pathlib.Path(self.fresh(), "audit.log")
        self.expect(self.server.write("sys/audit/file", {"type": "file", "options": {"file_path": str(log)}}), 204)
        self.addCleanup(self.server.delete, "sys/audit/file")
        auth, secret = self.log_in(self.ann), self.ann.token
        answers = [self.renew(auth), self.server.read("auth/token/lookup-self", token=auth["client_token"])]
        self.ann.token += "\r\nHost: github.example.com"
        answers.append(self.expect(self.attempt(self.ann), 400))
        self.assertNotIn(secret, f"{auth}{answers}{log.read_text()}{self.server.process.output()}")

    def test_a_failure_of_github_is_not_a_refusal_and_gives_no_token(self):
        limited = Response(403, {"message": "API rate limit exceeded"}, {"X-RateLimit-Remaining": "0"})
        for broken in (error(502, "Server Error"), limited, Response(200, "<html>")):
            self.internet.serve(
                "api.github.com", lambda sent, r=broken: r if "teams" in sent.path else self.github(sent)
            )
            self.refused(self.attempt(self.ann), "github: list teams", 500)

    def test_a_request_that_hangs_delays_only_its_own_login(self):
        hold = self.internet.hold(lambda request: request.path == "/user")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.log_in, self.ann)
            try:
                hold.wait()
                self.write("map/users/ann-gh", value="own")
                self.log_in(self.ann)
            finally:
                hold.release()
            self.assertIn("own", waiting.result()["policies"])

    def test_a_killed_leader_loses_neither_a_login_nor_a_renewal(self):
        cluster = self.cluster().start()
        leader, self.server = cluster.active(), cluster.standbys()[0]
        self.expect(self.server.write(f"sys/auth/{self.mount}", {"type": "github"}), 204)
        self.write("config", organization="acme")
        earlier = self.log_in(self.ann)
        hold = self.internet.hold(lambda request: request.path == "/user")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.log_in, self.ann)
            hold.wait()
            leader.process.kill()
            hold.release()
            self.assertEqual(waiting.result()["entity_id"], earlier["entity_id"])
        self.expect(self.renew(earlier), 200)

    def test_hvac_configures_the_method_and_logs_in(self):
        github, at = hvac.Client(self.server.address, self.server.token).auth.github, {"mount_point": self.mount}
        github.configure("acme", ttl="10m", max_ttl="1h", **at)
        github.map_team("site-reliability", ["a", "b"], **at)
        github.map_user("ann-gh", ["c"], **at)
        self.assertEqual(github.read_configuration(**at)["data"]["max_ttl"], 3600)
        self.assertEqual(github.read_team_mapping("site-reliability", **at)["data"]["value"], "a,b")
        self.assertEqual(github.read_user_mapping("ann-gh", **at)["data"]["value"], "c")
        auth = github.login(self.ann.token, **at)["auth"]
        self.assertEqual((auth["policies"], auth["lease_duration"]), (["a", "b", "c", "default"], 600))

    def test_both_command_lines_log_in(self):
        login = ("login", "-method=github", f"-path={self.mount}")
        for program in (harness.STRONGROOM, Vault().program()):
            client = harness.Client(program, self.server, self.folder)
            client.ok("write", f"auth/{self.mount}/map/users/ann-gh", "value=own")
            by_argument = client.json(*login, "token=-", stdin=self.ann.token)
            by_variable = client.json(*login, VAULT_AUTH_GITHUB_TOKEN=self.ann.token)
            for printed in (by_argument, by_variable):
                self.assertEqual(printed["auth"]["policies"], ["default", "ops", "own"], program)
        ours = harness.Client(harness.STRONGROOM, self.server, self.folder)
        ours.ok(*login, "token=-", stdin=f"\ufeff{self.ann.token}\r\n", VAULT_AUTH_GITHUB_TOKEN="ghp_loses")
        self.assertIn("token=-", ours.run(*login).err)
        self.assertIn("VAULT_AUTH_GITHUB_TOKEN", ours.ok("auth", "help", self.mount).out)
        output, prompts = self.log_in_at_a_terminal(self.ann.token)
        self.assertIn("Success!", output)
        self.assertIn("GitHub Personal Access Token (will be hidden)", prompts)

    def test_terraform_configures_the_method(self):
        backend = {"backend": "${vault_github_auth_backend.it.path}"}
        mount = {"path": "from-terraform", "organization": "acme", "token_ttl": "${var.ttl}", "token_policies": ["a"]}
        resources = {
            "vault_github_auth_backend": {"it": mount},
            "vault_github_team": {"it": backend | {"team": "site-reliability", "policies": ["b", "c"]}},
            "vault_github_user": {"it": backend | {"user": "Ann-GH", "policies": ["d"]}},
        }
        tofu = OpenTofu(self.server, self.folder, TERRAFORM | {"variable": {"ttl": {}}, "resource": resources})
        self.mount = "from-terraform"
        for ttl in (600, 900):
            tofu.apply(ttl=ttl)
            auth = self.log_in(self.ann)
            self.assertEqual((auth["policies"], auth["lease_duration"]), (["a", "b", "c", "d", "default"], ttl))
        tofu.destroy()
        self.assertNotIn("from-terraform/", self.server.read("sys/auth").data())

    def test_the_example_of_the_manual_runs(self):
        self.addCleanup(self.server.delete, "sys/auth/github")
        folder = self.fresh()
        pathlib.Path(folder, "github-token").write_text(f"{self.ann.token}\n")
        run_example(self.server, "auth/github.md", "Set-up", folder)
        self.assertIn('["default" "ops" "staff"]', run_example(self.server, "auth/github.md", "Example", folder))
