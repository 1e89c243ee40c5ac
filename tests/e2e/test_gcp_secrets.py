"""The `gcp` secrets engine against a stand-in for Google Cloud: beside Vault, with clients, and under failures."""

import concurrent.futures
import contextlib
import json
import pathlib

import hvac

import comparison
import requests_of_gcp_secrets
from cloud import CloudCase
from gcp_projects import Projects, ok
from gcp_stand_in import CLOUD_PLATFORM, Google
from harness import COMMAND_SECONDS_MAX, Client, wait_for
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault

KEYS = "service_account_key"


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        google = Google()
        google.instance_account = google.add_account("instance")
        self.internet.serve("*.googleapis.com", google)
        env = {"GCE_METADATA_HOST": self.internet.listen(google.metadata).removeprefix("http://")}
        pair = self.start_dev(**env), self.start_vault(**env)
        for name, server in zip(("ours", "theirs"), pair, strict=True):
            comparison.KEPT[server.address] = {"OWN_KEY": google.add_key(google.add_account(name))}
        self.compare("gcp_secrets", requests_of_gcp_secrets.requests(google), pair)


class GcpCase(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.projects = Projects(cls.internet)
        cls.google = cls.projects.google
        cls.server = cls.start_dev()

    def setUp(self):
        self.project = self.projects.add(self.server)
        self.before = self.project.contents()
        self.addCleanup(self.google.recover)

    def logs_on_failure(self):
        return [("the end of the server's log", self.server.process.output()[-3000:])]

    def refused(self, answer, status, text):
        self.assertIn(text, self.expect(answer, status).errors()[0])

    def lease(self, verb, issued):
        fields = {"lease_id": issued["lease_id"]} | ({"sync": True} if verb == "revoke" else {})
        return self.server.write(f"sys/leases/{verb}", fields)


class Engine(GcpCase):
    def test_new_bindings_replace_a_rolesets_account_and_end_its_keys(self):
        project = self.project
        ok(project.write("roleset/r", **project.roleset(KEYS)))
        issued = ok(project.read("roleset/r/key")).json()
        old = project.holder(issued["data"])
        self.assertEqual(project.roles(old), {"roles/viewer"})
        respelled = project.bindings("roles/viewer", resource=f"//{project.policy}")
        ok(project.write("roleset/r", bindings=respelled))
        ok(self.lease("renew", issued))

        ok(project.write("roleset/r", bindings=project.bindings("roles/editor")))
        new = project.read("roleset/r").data()["service_account_email"]
        self.refused(self.lease("renew", issued), 400, "bindings were updated since secret was generated")
        wait_for("the old account to go", lambda: old not in self.google.accounts)
        self.assertEqual((project.roles(old), project.roles(new)), (set(), {"roles/editor"}))
        ok(self.lease("revoke", issued))
        self.expect(project.delete("roleset/r"), 204)
        self.assertEqual(project.contents(), self.before)

    def test_expiry_and_disabling_the_mount_delete_keys(self):
        project = self.project
        ok(project.write("static-account/s", **project.static(KEYS, bindings="")))
        kept = ok(project.read("static-account/s/key")).json()
        ok(project.write("static-account/s/key", ttl=1))
        wait_for("the lease to expire", lambda: len(project.app.keys) == 1)
        self.assertEqual(project.holder(kept["data"]), project.app.email)
        next(iter(project.app.keys.values())).disabled = True
        self.refused(self.lease("renew", kept), 400, "the key was disabled")
        ok(self.server.delete(f"sys/mounts/{project.mount}"))
        self.assertEqual(project.contents(), self.before)

    def test_policies_keep_conditions_other_members_and_concurrent_changes(self):
        project, policies, email = self.project, self.google.policies, self.project.app.email
        condition = {"condition": {"title": "weekdays", "expression": "true"}}
        role, base = "roles/bigquery.dataViewer", f"projects/{project.id}"
        bindings = [{"role": role, "members": [f"serviceAccount:{email}"]} | condition]
        access = [{"role": "READER", "userByEmail": email} | condition, {"view": {"tableId": "v"}}]
        resources = {
            base: project.policy,
            f"buckets/{project.id}": f"storage.googleapis.com/b/{project.id}",
            f"{base}/topics/t": f"pubsub.googleapis.com/{base}/topics/t",
            f"{base}/zones/z/disks/d": f"compute.googleapis.com/{base}/zones/z/disks/d",
            f"{base}/serviceAccounts/{email}": f"iam.googleapis.com/{project.app.name}",
            f"{base}/datasets/d": f"bigquery.googleapis.com/{base}/datasets/d",
        }
        intruding, expected = {}, {}
        for name in resources.values():
            is_dataset = "datasets" in name
            policies.add(name, access if is_dataset else bindings)
            other = {"role": "READER", "domain": "a.com"} if is_dataset else {"role": role, "members": ["user:a@a.com"]}
            intruding[name] = expected[name] = [*policies.entries(name), other]
        policies.after_read = lambda name: name in intruding and policies.add(name, intruding.pop(name))

        text = "".join(project.bindings(role, resource=resource) for resource in resources)
        ok(project.write("static-account/s", **project.static(KEYS, bindings=text)))
        for name in resources.values():
            self.assertEqual(policies.roles(name, email), {"READER" if "datasets" in name else role}, name)
        self.expect(project.delete("static-account/s"), 204)
        self.assertEqual({name: policies.entries(name) for name in expected}, expected)

    def test_concurrent_rolesets_all_get_their_roles(self):
        project, names = self.project, [f"a-name-that-is-cut-off-{number}" for number in range(6)]
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            list(pool.map(lambda name: ok(project.write(f"roleset/{name}", **project.roleset(KEYS))), names))
            emails = {project.read(f"roleset/{name}").data()["service_account_email"] for name in names}
            self.assertEqual([project.roles(email) for email in emails], [{"roles/viewer"}] * len(names))
            list(pool.map(lambda name: ok(project.delete(f"roleset/{name}")), names))
        self.assertEqual(project.contents(), self.before)

    def test_the_eleventh_key_is_refused_with_the_reason(self):
        project = self.project
        ok(project.write("static-account/s", **project.static(KEYS)))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            small = {"key_algorithm": "KEY_ALG_RSA_1024"}
            issued = list(pool.map(lambda _: ok(project.write("static-account/s/key", **small)).json(), range(10)))
        self.refused(project.read("static-account/s/key"), 400, "already has 10 keys")
        ok(self.lease("revoke", issued.pop()))
        issued.append(ok(project.read("static-account/s/key")).json())
        self.assertEqual([project.holder(one["data"]) for one in issued], [project.app.email] * 10)

    def test_throttling_and_propagation_delays_are_overcome(self):
        project, google = self.project, self.google
        google.lag = 2
        for step in ("/serviceAccounts$", ":getIamPolicy", ":setIamPolicy", "/keys$"):
            google.throttle(f"POST .*{project.id}.*{step}")
        google.fail(f"POST iam.*{project.id}/serviceAccounts$", 503, after_effect=True)
        ok(project.write("roleset/r", **project.roleset()))
        email = project.holder(ok(project.read("roleset/r/token")).data())
        self.assertEqual((project.roles(email), len(google.accounts[email].keys)), ({"roles/viewer"}, 1))
        google.throttle(f"DELETE .*{project.id}")
        self.expect(project.delete("roleset/r"), 204)
        self.assertEqual(project.contents(), self.before)

    def test_a_failure_at_any_step_leaves_nothing(self):
        project = self.project
        unknown = project.bindings("roles/viewer") + project.bindings("roles/viewer", resource="projects/not-ours")
        for path, fields in {"roleset/r": project.roleset(), "static-account/s": project.static()}.items():
            self.refused(project.write(path, **fields | {"bindings": unknown}), 400, "PERMISSION_DENIED")
            project.wait_for_contents(self.before)
        self.google.fail(f"POST .*{project.id}.*/keys$", 500, times=2, after_effect=True)
        for path, fields in {"roleset/r": project.roleset(), "config/rotate-root": {}}.items():
            self.refused(project.write(path, **fields), 503, "INTERNAL")
            project.wait_for_contents(self.before)
        self.expect(project.read("roleset/r"), 404)

    def test_a_resource_name_sends_nothing_to_another_host(self):
        project, sent = self.project, len(self.internet.requests)
        for resource in (
            "https://example.com/v1/projects/p",
            "//example.com/projects/p",
            "//a.googleapis.com/folders/1",
        ):
            fields = project.roleset(bindings=project.bindings("roles/viewer", resource=resource))
            self.refused(project.write("roleset/r", **fields), 400, "invalid resource")
        self.assertTrue(all(request.host != "example.com" for request in self.internet.requests[sent:]))
        self.assertEqual(project.contents(), self.before)

    def test_a_project_that_hangs_slows_only_its_own_requests(self):
        project, other = self.project, self.projects.add(self.server)
        ok(project.write("static-account/s", **project.static()))
        before = project.contents()
        project.freeze_after(":setIamPolicy")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            self.addCleanup(project.thaw)
            hanging = pool.submit(project.write, "roleset/r", **project.roleset())
            self.assertTrue(project.frozen.wait(COMMAND_SECONDS_MAX))
            ok(other.write("roleset/r", **other.roleset(KEYS)))
            ok(project.read("static-account/s/token"))
            self.google.fail(f"{project.id}.*/keys$", 403)
            project.thaw()
            self.assertGreaterEqual(hanging.result().status, 400)
        project.wait_for_contents(before)

    def test_rotations_replace_keys(self):
        project = self.project
        ok(project.write("static-account/s", **project.static()))
        (first,) = project.app.keys
        ok(project.write("static-account/s/rotate-key"))
        wait_for("the old token key to go", lambda: first not in project.app.keys)
        self.assertEqual(project.holder(ok(project.read("static-account/s/token")).data()), project.app.email)
        new = ok(project.write("config/rotate-root")).data()["private_key_id"]
        wait_for("the old root key to go", lambda: list(project.root.keys) == [new])
        self.google.tokens.clear()
        self.expect(project.delete("static-account/s"), 204)
        self.assertEqual(project.app.keys, {})
        self.assertNotIn("PRIVATE KEY", f"{project.read('config')}{self.server.process.output()}")

    def test_a_mount_in_a_namespace_cannot_use_the_servers_identity(self):
        project, self.google.instance_account = self.project, self.project.root
        server = self.start_dev(GCE_METADATA_HOST=self.internet.listen(self.google.metadata).removeprefix("http://"))
        ok(server.write("sys/namespaces/team"))
        for prefix in ("", "team/"):
            ok(server.write(f"{prefix}sys/mounts/gcp", {"type": "gcp"}))
        fields = {"service_account_email": project.app.email, "token_scopes": "email"}
        ok(server.write("gcp/impersonated-account/i", fields))
        for path, body in {"impersonated-account/i": fields, "roleset/r": project.roleset()}.items():
            self.refused(server.write(f"team/gcp/{path}", body), 400, "only mounts in the root namespace")
        ok(server.write("team/gcp/config", {"credentials": project.key}))
        ok(server.write("team/gcp/impersonated-account/i", fields))
        self.assertEqual(project.contents(), self.before)

    def test_federation_needs_no_key(self):
        project = self.project
        provider = "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/a/providers/b"
        federation = {"identity_token_audience": f"https:{provider}", "service_account_email": project.root.email}
        ok(project.write("config", credentials="", **federation))
        project.root.keys.clear()
        fields = {"service_account_email": project.app.email, "token_scopes": "email", "ttl": 300}
        self.refused(project.write("impersonated-account/i", **fields), 400, "invalid_target")
        well_known = "identity/oidc/plugins/.well-known"
        issuer = self.server.read(f"{well_known}/openid-configuration", token="").json()["issuer"]
        self.google.trust(provider, issuer, self.server.read(f"{well_known}/keys", token="").json())
        ok(project.write("impersonated-account/i", **fields))
        token = self.google.tokens[ok(project.read("impersonated-account/i/token")).data()["token"]]
        self.assertEqual((token.principal, token.scopes), (project.app.email, ["email"]))
        ok(project.write("static-account/s", **project.static(KEYS)))
        ok(self.lease("revoke", ok(project.read("static-account/s/key")).json()))
        self.assertEqual(project.app.keys, {})
        self.refused(project.write("config", rotation_period="24h"), 400, "need a service account's key")


class Clients(GcpCase):
    def test_the_examples_of_the_manual_issue_tokens_and_keys(self):
        page, folder, project, google = "secrets/gcp.md", pathlib.Path(self.fresh()), self.project, self.google
        deploy, ci, engine = (google.add_account(name, project.id) for name in ("deploy", "ci", "strongroom"))
        bucket, replace = "storage.googleapis.com/b/my-reports", {"my-project": project.id}
        google.policies.add(bucket)
        (folder / "key.json").write_text(google.add_key(engine))
        run_example(self.server, page, "Set-up", folder)
        self.addCleanup(self.server.delete, "sys/mounts/gcp")

        rows = map(str.split, run_example(self.server, page, "Example", folder, replace=replace).splitlines())
        roleset, impersonated = (project.holder({"token": row[1]}) for row in rows if row[:1] == ["token"])
        self.assertEqual(google.policies.roles(bucket, roleset), {"roles/storage.objectViewer"})
        self.assertEqual(impersonated, ci.email)
        self.assertIn(json.loads((folder / "deploy.json").read_text())["private_key_id"], deploy.keys)

        run_example(self.server, page, "Workload identity federation", folder, replace=replace)
        engine.keys.clear()
        well_known = "identity/oidc/plugins/.well-known"
        issuer = self.server.read(f"{well_known}/openid-configuration", token="").json()["issuer"]
        provider = self.server.read("gcp/config").data()["identity_token_audience"]
        google.trust(provider, issuer, self.server.read(f"{well_known}/keys", token="").json())
        self.assertEqual(project.holder(ok(self.server.read("gcp/impersonated-account/ci/token")).data()), ci.email)

    def test_hvac_configures_and_uses_the_engine(self):
        project, client = self.project, hvac.Client(self.server.address, self.server.token)
        client.sys.enable_secrets_engine("gcp")
        self.addCleanup(self.server.delete, "sys/mounts/gcp")
        engine, email, scopes = client.secrets.gcp, project.app.email, [CLOUD_PLATFORM]
        engine.configure(project.key, ttl=600, max_ttl=1200)
        self.assertEqual(engine.read_config()["data"]["ttl"], 600)
        bindings = {"resource": {f"projects/{project.id}": {"roles": ["roles/viewer"]}}}
        engine.create_or_update_roleset("r", project.id, bindings, token_scopes=scopes)
        engine.rotate_roleset_account_key("r")
        holder = project.holder(engine.generate_oauth2_access_token("r")["data"])
        self.assertEqual(holder, engine.read_roleset("r")["data"]["service_account_email"])
        engine.create_or_update_static_account("s", email, bindings, secret_type=KEYS)
        self.assertEqual(project.holder(engine.generate_static_account_service_account_key("s")["data"]), email)
        engine.create_or_update_impersonated_account("i", email, scopes, ttl="10m")
        self.assertEqual(project.holder(engine.generate_impersonated_account_oauth2_access_token("i")["data"]), email)
        self.assertEqual(engine.list_rolesets()["data"]["keys"], ["r"])
        engine.delete_roleset("r")
        engine.delete_static_account("s")
        client.sys.revoke_prefix("gcp/static-account")
        project.wait_for_contents(self.before)

    def test_the_vault_cli_configures_and_uses_the_engine(self):
        project, vault = self.project, Client(Vault().program(), self.server, self.folder)
        vault.ok("secrets", "enable", "-path=cli", "gcp")
        vault.ok("write", "cli/config", "credentials=-", stdin=project.key)
        fields = f"project={project.id}", f"secret_type={KEYS}", "bindings=-"
        vault.ok("write", "cli/roleset/r", *fields, stdin=project.bindings("roles/viewer"))
        issued = vault.json("read", "cli/roleset/r/key", "ttl=10m")
        self.assertEqual(
            (project.roles(project.holder(issued["data"])), issued["lease_duration"]), ({"roles/viewer"}, 600)
        )
        vault.ok("lease", "revoke", "-sync", issued["lease_id"])
        self.assertIsNone(project.holder(issued["data"]))

    def test_terraform_configures_the_engine_without_drift(self):
        project = self.project
        google = {"project": project.id, "key": project.key, "email": project.app.email}
        tofu = OpenTofu(self.server, self.folder, "gcp_secrets.tf", google=google)
        for number in (1, 2):
            tofu.apply(round=number)
        for path in ("roleset/access_token/token", f"roleset/{KEYS}/key", "static-account/app/token"):
            holder = project.holder(ok(self.server.read(f"terraform/{path}")).data())
            self.assertEqual(project.roles(holder), {"roles/browser", "roles/editor"}, path)
        tofu.destroy()
        project.wait_for_contents(self.before)


class Failover(CloudCase):
    def test_a_killed_leader_leaves_nothing_and_loses_no_root_key(self):
        """An abandoned intent waits for a minute, so all cases share one failover."""
        cluster, projects = self.cluster(profile="wan").start(), Projects(self.internet)
        leader = cluster.active()
        cases = list(interrupted_requests(lambda: projects.add(leader)))
        before = [project.contents() for project, *_ in cases]
        scheduled = projects.add(leader, rotation_period=10)
        with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
            for project, pattern, path, fields in cases:
                self.addCleanup(project.thaw)
                project.freeze_after(pattern)
                pool.submit(write_unanswered, project, path, fields)
            for (project, pattern, path, _), contents in zip(cases, before, strict=True):
                self.assertTrue(project.frozen.wait(COMMAND_SECONDS_MAX), (path, pattern))
                self.assertNotEqual(project.contents(), contents, (path, pattern))
            leader.process.kill()
        for project in projects.all:
            project.thaw()
            project.server = cluster.active()

        for (project, pattern, path, _), contents in zip(cases, before, strict=True):
            with self.subTest(f"{path} {pattern}"):
                project.wait_for_contents(contents)
        first = json.loads(scheduled.key)["private_key_id"]
        wait_for("a scheduled rotation", lambda: first not in scheduled.root.keys)
        ok(scheduled.write("config", disable_automated_rotation=True))
        projects.google.tokens.clear()
        for project in (scheduled, cases[-1][0]):
            fields = {"service_account_email": project.app.email, "token_scopes": "email"}
            ok(project.write("impersonated-account/i", **fields))


def interrupted_requests(new_project):
    """Yields a project, a call to Google that changes it, and the path and fields of the write that makes the call."""
    account, policy, key = "POST .*/serviceAccounts$", ":setIamPolicy", "POST .*/keys$"
    for pattern in (account, policy, key):
        project = new_project()
        yield project, pattern, "roleset/r", project.roleset()
    for pattern in (policy, key):
        project = new_project()
        yield project, pattern, "static-account/s", project.static()
    for secret_type, pattern, path in [
        ("access_token", account, "roleset/r/rotate"),
        ("access_token", policy, "roleset/r/rotate"),
        ("access_token", key, "roleset/r/rotate-key"),
        (KEYS, key, "roleset/r/key"),
        ("access_token", key, "static-account/s/rotate-key"),
        (KEYS, key, "static-account/s/key"),
        (KEYS, policy, "static-account/s"),
    ]:
        project, (kind, name, *end) = new_project(), path.split("/")
        fields = project.roleset(secret_type) if kind == "roleset" else project.static(secret_type)
        ok(project.write(f"{kind}/{name}", **fields))
        yield project, pattern, path, {} if end else {"bindings": project.bindings("roles/editor")}
    yield new_project(), key, "config/rotate-root", {}


def write_unanswered(project, path, fields):
    with contextlib.suppress(OSError):
        project.write(path, **fields)
