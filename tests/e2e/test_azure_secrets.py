"""The `azure` secrets engine against a stand-in for Azure: beside Vault, with clients, and under failures."""

import concurrent.futures
import contextlib
import json
import pathlib
import time

import hvac

import requests_of_azure_secrets
from azure_protocol import parse_time
from azure_stand_in import CHINA, US_GOVERNMENT, Azure
from azure_tenants import GRAPH, Tenants
from cloud import CloudCase
from harness import COMMAND_SECONDS_MAX, Client, wait_for
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault


class BesideVault(CloudCase):
    def test_requests_get_the_answers_of_vault(self):
        azure = Azure()
        azure.serve(self.internet)
        root = azure.add_application("root", is_admin=True)
        pair = self.start_dev(), self.start_vault()
        self.compare("azure_secrets", requests_of_azure_secrets.requests(azure, root), pair)


class AzureCase(CloudCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.tenants = Tenants(cls.internet)
        cls.server = cls.start_dev()

    def setUp(self):
        self.tenant = self.tenants.add(self.server)
        self.azure = self.tenant.azure
        self.before = self.tenant.contents()

    def logs_on_failure(self):
        return [("the end of the server's log", self.server.process.output()[-3000:])]

    def role(self, name, **fields):
        self.expect(self.tenant.write(f"roles/{name}", **fields), 204)

    def refused(self, answer, status, text):
        self.assertIn(text, self.expect(answer, status).errors()[0])


class Engine(AzureCase):
    def test_a_service_principal_has_its_grants_until_it_is_revoked(self):
        tenant = self.tenant
        self.role("web", **tenant.grants("Reader"), tags="b,a", sign_in_audience="AzureADMultipleOrgs", max_ttl="2h")
        issued = tenant.credentials("web")
        self.assertEqual(tenant.access(issued), ([("Reader", tenant.scope)], [tenant.group]))
        client_id = issued["data"]["client_id"]
        application = self.azure.graph.application_of(client_id)
        self.assertEqual((application["tags"], application["signInAudience"]), (["a", "b"], "AzureADMultipleOrgs"))
        (password,) = self.azure.graph.passwords_of(client_id)
        self.assertAlmostEqual(parse_time(password["endDateTime"]), time.time() + 7500, delta=120)

        # A longer maximum cannot make the lease outlive the password.
        self.role("web", max_ttl="100h")
        renewed = self.server.write("sys/leases/renew", {"lease_id": issued["lease_id"], "increment": "50h"})
        self.assertLessEqual(self.expect(renewed, 200).json()["lease_duration"], 7200)

        self.expect(self.server.delete(f"{tenant.mount}/roles/web"), 204)
        self.refused(self.server.write("sys/leases/renew", {"lease_id": issued["lease_id"]}), 400, "does not exist")
        self.expect(tenant.revoke(issued), 204)
        self.assertEqual(tenant.contents(), self.before)
        self.assertEqual(len(self.azure.graph.deleted), 2)
        self.assertNotIn(issued["data"]["client_secret"], self.server.process.output())

    def test_expiry_and_disabling_the_mount_remove_credentials(self):
        self.role("brief", **self.tenant.grants("Reader"), ttl=1, permanently_delete=True)
        self.expect(self.tenant.read("creds/brief"), 200)
        self.role("existing", application_object_id=self.tenant.existing.object_id)
        self.tenant.credentials("existing")
        wait_for("the lease to expire", lambda: len(self.azure.graph.applications) == 2)
        self.expect(self.server.delete(f"sys/mounts/{self.tenant.mount}"), 204)
        self.tenant.wait_for_contents(self.before, with_deleted_items=True)

    def test_concurrent_leases_of_one_application_each_get_a_password(self):
        tenant = self.tenant
        self.role("shared", application_object_id=tenant.existing.object_id)
        for status in (409, 503):
            self.azure.fail("addPassword", status, "Directory_ConcurrencyViolation")
        self.azure.fail("removePassword", 409, "Directory_ConcurrencyViolation")
        with concurrent.futures.ThreadPoolExecutor(5) as pool:
            first, *others = pool.map(tenant.credentials, ["shared"] * 5)
        self.assertEqual(first["data"]["client_id"], tenant.existing.client_id)
        self.azure.graph.passwords_max = 6
        self.refused(tenant.read("creds/shared"), 500, "maximum number of Application passwords reached")
        for issued in others:
            self.expect(tenant.revoke(issued), 204)
        self.assertEqual([tenant.accepts(issued) for issued in (first, *others)], [True] + [False] * 4)
        self.expect(tenant.revoke(first), 204)
        self.assertEqual(tenant.contents(), self.before)

    def test_a_persisted_application_follows_its_role(self):
        tenant, name = self.tenant, "r" * 150
        self.role(name, **tenant.grants("Reader", "Contributor"), persist_app=True)
        first, second = tenant.credentials(name), tenant.credentials(name)
        self.assertEqual(first["data"]["client_id"], second["data"]["client_id"])
        kept = set(self.azure.authorization.assignments)

        self.role(name, **tenant.grants("Reader", "Owner") | {"azure_groups": []}, tags="new", permanently_delete=True)
        self.assertEqual(tenant.access(first), ([("Owner", tenant.scope), ("Reader", tenant.scope)], []))
        self.assertEqual(len(kept & set(self.azure.authorization.assignments)), 2, "the root's, and Reader")
        self.assertEqual(self.azure.graph.application_of(first["data"]["client_id"])["tags"], ["new"])

        self.expect(tenant.revoke(first), 204)
        self.assertEqual((tenant.accepts(first), tenant.accepts(second)), (False, True))
        self.expect(self.server.delete(f"{tenant.mount}/roles/{name}"), 204)
        tenant.wait_for_contents(self.before, with_deleted_items=True)
        self.expect(tenant.revoke(second), 204)

    def test_a_dropped_grant_that_has_not_replicated_is_removed_later(self):
        tenant = self.tenant
        self.role("kept", **tenant.grants("Reader"), persist_app=True)
        self.azure.fail("DELETE .*/members/", 404, "Request_ResourceNotFound")
        self.role("kept", azure_groups=[])
        wait_for("the membership to be removed", lambda: not self.azure.graph.members[tenant.group])

    def test_a_failed_change_of_a_persisted_application_is_undone(self):
        tenant = self.tenant
        self.role("kept", **tenant.grants("Reader") | {"azure_groups": []}, persist_app=True)
        before = tenant.contents()
        self.azure.fail("DELETE .*roleAssignments", 403, "AuthorizationFailed", takes_effect=True)
        self.refused(tenant.write("roles/kept", **tenant.grants("Owner"), tags="new"), 500, "AuthorizationFailed")
        tenant.wait_for_contents(before)

    def test_a_failure_at_any_step_leaves_nothing(self):
        failures = []
        for step in ("/applications$", "/servicePrincipals$", "roleAssignments", "/members/", "addPassword"):
            tenant = self.tenants.add(self.server)
            failures.append((tenant, tenant.contents()))
            tenant.ok(tenant.write("roles/web", **tenant.grants("Reader"), permanently_delete=True))
            tenant.azure.fail(f"(POST|PUT) .*{step}", 500, "InternalError", times=100, takes_effect=True)
        with concurrent.futures.ThreadPoolExecutor(len(failures)) as pool:
            for answer in pool.map(lambda failure: failure[0].read("creds/web"), failures):
                self.refused(answer, 503, "InternalError")
        for tenant, before in failures:
            tenant.wait_for_contents(before, with_deleted_items=True)
            self.assertEqual(tenant.azure.requests.count(f"POST {GRAPH}/applications"), 1)

    def test_a_scope_that_the_engine_may_not_manage_leaves_nothing(self):
        roles = [{"role_name": "Reader", "scope": "/providers/Microsoft.Management/managementGroups/all"}]
        self.role("web", azure_roles=roles)
        self.refused(self.tenant.read("creds/web"), 500, "error while assigning roles")
        self.tenant.wait_for_contents(self.before)

    def test_paging_throttling_and_replication_delays_are_overcome(self):
        tenant, azure = self.tenant, self.azure
        azure.page_size = 1
        for _ in range(2):
            azure.authorization.add_definition("Twin")
            azure.graph.add_group("twin")
        self.refused(tenant.write("roles/a", **tenant.grants("Twin")), 400, "multiple matches found for role_name")
        self.refused(tenant.write("roles/a", azure_groups=[{"group_name": "twin"}]), 400, "multiple matches")
        self.role("new", **tenant.grants("Reader"), permanently_delete=True)
        self.role("existing", application_object_id=tenant.existing.object_id)

        azure.lag = 1
        faults = [azure.throttle(step) for step in ("POST .*/applications$", "PUT ", "addPassword", "DELETE ")]
        issued = [tenant.credentials("new"), tenant.credentials("existing")]
        self.assertEqual(tenant.access(issued[0]), ([("Reader", tenant.scope)], [tenant.group]))
        self.assertEqual(azure.requests.count(f"POST {GRAPH}/servicePrincipals"), 2)
        for one in issued:
            self.expect(tenant.revoke(one), 204)
        tenant.wait_for_contents(self.before, with_deleted_items=True)
        self.assertEqual([fault.times for fault in faults], [0] * 4)

    def test_a_revocation_that_fails_keeps_the_lease(self):
        tenant = self.tenant
        self.role("web", **tenant.grants("Reader"))
        issued = tenant.credentials("web")
        self.azure.fail("DELETE .*roleAssignments", 403, "AuthorizationFailed", times=100)
        self.assertIn("AuthorizationFailed", str(tenant.revoke(issued)))
        self.assertFalse(tenant.accepts(issued))
        self.azure.behave()
        self.expect(tenant.revoke(issued), 204)
        self.assertEqual(tenant.contents(), self.before)

    def test_another_tenant_cannot_report_credentials_as_revoked(self):
        self.role("existing", application_object_id=self.tenant.existing.object_id)
        issued, other = self.tenant.credentials("existing"), self.tenants.add(self.server)
        account = {"client_id": other.root.client_id, "client_secret": other.root.secret}
        self.expect(self.tenant.write("config", tenant_id=other.azure.tenant, **account), 204)
        self.assertIn(self.azure.tenant, str(self.tenant.revoke(issued)))

    def test_a_tenant_that_hangs_slows_only_its_own_mount(self):
        other = self.tenants.add(self.server)
        for tenant in (self.tenant, other):
            tenant.ok(tenant.write("roles/web", **tenant.grants("Reader")))
        self.tenant.freeze_after("POST .*/servicePrincipals$")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            hanging = pool.submit(self.tenant.read, "creds/web")
            self.assertTrue(self.tenant.frozen.wait(COMMAND_SECONDS_MAX))
            self.expect(other.revoke(other.credentials("web")), 204)
            self.expect(self.tenant.read("roles/web"), 200)
            self.tenant.thaw()
            self.expect(hanging.result(), 503)
        self.tenant.wait_for_contents(self.before)

    def test_names_are_escaped_in_filters(self):
        group = self.azure.graph.add_group("o'brien & sons #1")
        self.role("web", azure_groups=[{"group_name": "o'brien & sons #1"}])
        self.assertEqual(self.tenant.read("roles/web").data()["azure_groups"][0]["object_id"], group)
        answer = self.tenant.write("roles/web", azure_groups=[{"group_name": "x' or displayName eq 'operators"}])
        self.refused(answer, 400, "no group found")

    def test_a_wrong_secret_is_reported_without_it(self):
        self.role("web", **self.tenant.grants("Reader"))
        self.expect(self.tenant.write("config", client_secret="hunter2"), 204)
        answer = self.tenant.read("creds/web")
        self.refused(answer, 500, "AADSTS7000215")
        self.assertNotIn("hunter2", f"{answer}{self.server.process.output()}")

    def test_sovereign_clouds_use_only_their_own_hosts(self):
        for cloud in (CHINA, US_GOVERNMENT):
            tenant = self.tenants.add(self.server, cloud)
            tenant.ok(tenant.write("roles/web", **tenant.grants("Reader")))
            self.expect(tenant.revoke(tenant.credentials("web")), 204)
            hosts = {line.split()[1].split("/")[0] for line in tenant.azure.requests}
            self.assertEqual(hosts, {cloud.login, cloud.graph, cloud.management})

    def test_federation_needs_no_secret(self):
        tenant, audience = self.tenant, "api://AzureADTokenExchange"
        self.expect(tenant.write("config", client_secret="", identity_token_audience=audience), 204)
        self.refused(tenant.write("roles/web", **tenant.grants("Reader")), 500, "AADSTS700213")
        well_known = "identity/oidc/plugins/.well-known"
        issuer = self.server.read(f"{well_known}/openid-configuration", token="").json()["issuer"]
        accessor = self.server.read(f"sys/mounts/{tenant.mount}").data()["accessor"]
        keys = self.server.read(f"{well_known}/keys", token="").json()
        self.azure.add_federation(tenant.root, issuer, f"plugin-identity:root:secret:{accessor}", keys)
        self.role("web", **tenant.grants("Reader"))
        self.expect(tenant.revoke(tenant.credentials("web")), 204)
        self.assertEqual({kind for _, kind in self.azure.sign_ins}, {"federation"})
        self.refused(tenant.write("rotate-root"), 400, "no password to rotate")

    def test_the_servers_identity_is_the_default_only_in_the_root_namespace(self):
        azure = self.azure
        identity = azure.add_managed_identity(f"{self.tenant.scope}/providers/Microsoft.Web/sites/a", is_admin=True)
        server = self.start_dev(
            AZURE_TENANT_ID=azure.tenant,
            AZURE_SUBSCRIPTION_ID=azure.subscription,
            IDENTITY_ENDPOINT=self.internet.listen(azure.managed_identity),
            IDENTITY_HEADER=azure.identity_header,
        )
        self.tenant.server, self.tenant.mount = server, "azure"
        self.expect(server.write("sys/mounts/azure", {"type": "azure"}), 204)
        self.expect(self.tenant.write("config"), 204)
        self.role("web", **self.tenant.grants("Reader"))
        self.tenant.credentials("web")
        self.assertEqual(set(azure.sign_ins), {(identity.client_id, "managed identity")})

        self.expect(server.write("sys/namespaces/team"), 200)
        self.expect(server.write("team/sys/mounts/azure", {"type": "azure"}), 204)
        self.tenant.mount, root = "team/azure", self.tenant.root
        self.expect(self.tenant.write("config", client_id=root.client_id, client_secret=root.secret), 204)
        for field, value in (("subscription_id", azure.subscription), ("tenant_id", azure.tenant)):
            self.refused(self.tenant.read("creds/web"), 500, f"{field} is required")
            self.expect(self.tenant.write("config", **{field: value}), 204)
        self.role("web", **self.tenant.grants("Reader"))
        self.tenant.credentials("web")
        self.expect(self.tenant.write("config", client_id="", client_secret=""), 204)
        sent = len(azure.requests)
        for answer in (self.tenant.read("creds/web"), self.tenant.write("roles/web")):
            self.refused(answer, 400, "only mounts in the root namespace")
        self.assertEqual(azure.requests[sent:], [])


class Clients(AzureCase):
    def test_the_example_of_the_manual_issues_a_secret_that_works(self):
        page, folder, root = "secrets/azure.md", pathlib.Path(self.fresh()), self.tenant.root
        (folder / "client-secret").write_text(root.secret)
        env = {"SUBSCRIPTION": self.azure.subscription, "TENANT": self.azure.tenant, "CLIENT": root.client_id}
        run_example(self.server, page, "Set-up", folder, env=env)
        self.addCleanup(self.server.delete, "sys/mounts/azure")
        rows = map(str.split, run_example(self.server, page, "Example", folder, env=env).splitlines())
        issued = {"data": dict(row for row in rows if len(row) == 2)}
        self.assertTrue(self.tenant.accepts(issued))
        self.assertEqual(self.tenant.access(issued), ([("Reader", f"{self.tenant.scope}/resourceGroups/web")], []))

    def test_hvac_configures_and_uses_the_engine(self):
        tenant, root = self.tenant, self.tenant.root
        client = hvac.Client(self.server.address, self.server.token)
        client.sys.enable_secrets_engine("azure")
        self.addCleanup(self.server.delete, "sys/mounts/azure")
        engine = client.secrets.azure
        engine.configure(self.azure.subscription, self.azure.tenant, root.client_id, root.secret, "AzurePublicCloud")
        self.assertEqual(engine.read_config()["client_id"], root.client_id)
        engine.create_or_update_role("web", tenant.grants("Reader")["azure_roles"], ttl="1h", max_ttl="2h")
        self.assertEqual(engine.list_roles()["keys"], ["web"])
        self.assertTrue(tenant.accepts({"data": engine.generate_credentials("web")}))
        client.sys.revoke_prefix("azure/creds/web")
        tenant.wait_for_contents(self.before)
        engine.delete_config()
        self.assertEqual(engine.read_config()["client_id"], "")

    def test_the_vault_cli_configures_and_uses_the_engine(self):
        tenant, root, vault = self.tenant, self.tenant.root, Client(Vault().program(), self.server, self.folder)
        vault.ok("secrets", "enable", "-path=cli", "azure")
        account = f"subscription_id={self.azure.subscription}", f"tenant_id={self.azure.tenant}"
        vault.ok("write", "cli/config", *account, f"client_id={root.client_id}", "client_secret=-", stdin=root.secret)
        roles = json.dumps(tenant.grants("Reader")["azure_roles"])
        vault.ok("write", "cli/roles/web", "ttl=1h", "azure_roles=-", stdin=roles)
        issued = vault.json("read", "cli/creds/web")
        self.assertTrue(tenant.accepts(issued))
        vault.ok("lease", "revoke", "-sync", issued["lease_id"])
        self.assertEqual(tenant.contents(), self.before)

    def test_terraform_configures_and_uses_the_engine_without_drift(self):
        tenant = self.tenant
        variables = {"subscription_id": self.azure.subscription, "tenant_id": self.azure.tenant}
        variables |= {"client_id": tenant.root.client_id, "client_secret": tenant.root.secret}
        variables |= {"application_object_id": tenant.existing.object_id}
        tofu = OpenTofu(self.server, self.folder, "azure_secrets.tf", azure=variables)
        tofu.apply()
        tofu.run("apply", "-auto-approve", "-var=round=2")
        issued = {"data": tofu.output("credentials")}
        self.assertTrue(tenant.accepts(issued))
        self.assertEqual(tenant.access(issued), ([("Contributor", tenant.scope)], [tenant.group]))
        tofu.run("destroy", "-auto-approve", "-var=round=2")
        tenant.wait_for_contents(self.before)


class Failover(CloudCase):
    def test_a_killed_leader_leaves_nothing_and_loses_no_root_password(self):
        """An abandoned intent and a new root password both wait for a minute, so the cases share one failover."""
        cluster, tenants = self.cluster(profile="wan").start(), Tenants(self.internet)
        leader = cluster.active()
        scheduled = tenants.add(leader, rotation_period=10)
        rotated, overruled = tenants.add(leader, root_password_ttl="48h"), tenants.add(leader)
        for tenant in (rotated, rotated, overruled):
            self.expect(tenant.write("rotate-root"), 204)
        chosen = overruled.azure.graph.add_password(overruled.azure.graph.applications[overruled.root.object_id], {})
        self.expect(overruled.write("config", client_secret=chosen["secretText"]), 204)

        cases = list(interrupted_requests(lambda: tenants.add(leader)))
        with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool:
            for tenant, _, pattern, send in cases:
                tenant.freeze_after(pattern)
                pool.submit(without_answer, send)
            for tenant, before, pattern, _ in cases:
                self.assertTrue(tenant.frozen.wait(COMMAND_SECONDS_MAX), pattern)
                self.assertNotEqual(tenant.contents(), before, pattern)
            leader.process.kill()
        for tenant in tenants.all.values():
            tenant.thaw()
            tenant.server = cluster.active()

        for tenant, before, pattern, _ in cases:
            with self.subTest(pattern):
                tenant.wait_for_contents(before, with_deleted_items=True)
        self.check_rotated(rotated)
        self.check_signs_in(rotated)
        wait_for("the unused password to be removed", lambda: len(root_secrets(overruled)) == 2)
        self.assertEqual(root_secrets(overruled), [overruled.root.secret, chosen["secretText"]])
        # Its rotations overlap, because they start more often than they take.
        wait_for("a scheduled rotation to finish", lambda: scheduled.root.secret not in root_secrets(scheduled))
        self.check_signs_in(scheduled)

    def check_rotated(self, tenant):
        wait_for("the other passwords to be removed", lambda: len(root_secrets(tenant)) == 1)
        (password,) = tenant.azure.graph.passwords_of(tenant.root.client_id)
        self.assertNotEqual(password["secretText"], tenant.root.secret)
        self.assertAlmostEqual(parse_time(password["endDateTime"]), time.time() + 48 * 3600, delta=900)
        self.assertEqual(tenant.read("config").data()["root_password_expiration_date"], password["endDateTime"])

    def check_signs_in(self, tenant):
        """Makes the mount sign in again, with the password that it has stored."""
        tenant.azure.roll_signing_key()
        self.expect(tenant.write("roles/web", **tenant.grants("Reader")), 204)


def interrupted_requests(new_tenant):
    """Yields a tenant, its contents, a call to Azure that changes them, and the request that makes the call."""
    steps = ["POST .*/applications$", "POST .*/servicePrincipals$", "PUT ", "POST .*/members/"]
    for pattern in (*steps, "addPassword"):
        tenant = new_tenant()
        tenant.ok(tenant.write("roles/a", **tenant.grants("Reader"), permanently_delete=True))
        yield tenant, tenant.contents(), pattern, lambda tenant=tenant: tenant.read("creds/a")
    for pattern in steps:
        tenant = new_tenant()
        fields = tenant.grants("Reader") | {"persist_app": True, "permanently_delete": True}
        yield tenant, tenant.contents(), pattern, lambda tenant=tenant, fields=fields: tenant.write("roles/a", **fields)
    for pattern in ("PATCH ", "PUT ", "POST .*/members/", "DELETE "):
        tenant = new_tenant()
        tenant.ok(tenant.write("roles/a", **tenant.grants("Reader") | {"azure_groups": []}, persist_app=True))
        fields = tenant.grants("Owner") | {"tags": "new"}
        yield tenant, tenant.contents(), pattern, lambda tenant=tenant, fields=fields: tenant.write("roles/a", **fields)
    existing, root = new_tenant(), new_tenant()
    existing.ok(existing.write("roles/a", application_object_id=existing.existing.object_id))
    yield existing, existing.contents(), "addPassword", lambda: existing.read("creds/a")
    yield root, root.contents(), "addPassword", lambda: root.write("rotate-root")


def without_answer(send):
    with contextlib.suppress(OSError):
        send()


def root_secrets(tenant):
    with tenant.azure.lock:
        return [password["secretText"] for password in tenant.azure.graph.passwords_of(tenant.root.client_id)]
