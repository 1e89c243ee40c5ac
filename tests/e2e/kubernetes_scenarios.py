"""Tests of the `kubernetes` secrets engine that run against both the stand-in and a real API server."""

import json
from typing import Any

import hvac
import jwt

import harness
from cloud import Response
from harness import Answer, Server, wait_for
from kube_apiserver import run_with_account, service_variables
from kubernetes_stand_in import StandIn
from manual import run_example
from oracles import Vault

HOST = "kubernetes.example.com"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
RULES = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}]
GENERATED = {"generated_role_rules": json.dumps({"rules": RULES})}
CLUSTER_ROLE = {"kubernetes_role_type": "ClusterRole"}


def collections(namespace: str) -> dict[str, str]:
    """Returns the path of each kind of object that the engine creates."""
    return {
        "Role": f"{RBAC}/namespaces/{namespace}/roles",
        "ClusterRole": f"{RBAC}/clusterroles",
        "RoleBinding": f"{RBAC}/namespaces/{namespace}/rolebindings",
        "ClusterRoleBinding": f"{RBAC}/clusterrolebindings",
        "ServiceAccount": f"/api/v1/namespaces/{namespace}/serviceaccounts",
    }


def add_namespace(api: Any, name: str, **labels: str) -> None:
    """Creates a namespace with the service account `existing` and the role `reader`."""
    api.ok("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
    api.ok("POST", collections(name)["ServiceAccount"], {"metadata": {"name": "existing"}})
    api.ok("POST", collections(name)["Role"], {"metadata": {"name": "reader"}, "rules": RULES})


def claims(issued: dict[str, Any]) -> dict[str, Any]:
    return jwt.decode(issued["data"]["service_account_token"], options={"verify_signature": False})


class Scenarios:
    """A mixin for a `LeasingCase` that has an `api`, which `handler` serves at `HOST`, and the engine's `token`."""

    def mount(self, server: Server | None = None, host: str = HOST) -> str:
        """Returns a configured mount, whose path is also the name of a new Kubernetes namespace."""
        mount = self.enable("kubernetes", server)
        add_namespace(self.api, mount)
        config = {"kubernetes_host": host, "service_account_jwt": f"\ufeff{self.token}\r\n"}
        self.expect((server or self.server).write(f"{mount}/config", config), 204)
        return mount

    def role(self, mount: str, name: str, fields: dict[str, Any], server: Server | None = None) -> None:
        """Writes a role for the mount's namespace. The names of its objects start with the mount's path."""
        usual = {"allowed_kubernetes_namespaces": mount, "name_template": mount + "-{{.RoleName}}-{{uuid}}"}
        self.expect((server or self.server).write(f"{mount}/roles/{name}", usual | fields), 204)

    def request(self, mount: str, role: str, **fields: Any) -> Answer:
        return self.server.write(f"{mount}/creds/{role}", {"ttl": "1h"} | fields)

    def issue(self, mount: str, role: str, **fields: Any) -> dict[str, Any]:
        return self.expect(self.request(mount, role, **fields), 200).json()

    def objects(self, namespace: str, prefix: str | None = None) -> list[tuple[str, dict[str, Any]]]:
        """Returns the kinds and the objects whose names start with `prefix`, or else with the namespace."""
        return [
            (kind, item)
            for kind, path in collections(namespace).items()
            for item in self.api.ok("GET", path)["items"]
            if item["metadata"]["name"].startswith(prefix or namespace)
        ]

    def test_the_first_object_owns_the_others_and_all_end_with_the_lease(self) -> None:
        mount = self.mount()
        extra = {"extra_labels": {"team": "a"}, "extra_annotations": {"Example.com/note": "b c"}}
        for role, is_cluster_wide, kinds in [
            ({"kubernetes_role_name": "reader"}, False, ["RoleBinding"]),
            ({"kubernetes_role_name": "view"} | CLUSTER_ROLE, True, ["ClusterRoleBinding"]),
            (GENERATED, False, ["Role", "RoleBinding"]),
            (GENERATED | CLUSTER_ROLE, False, ["ClusterRole", "RoleBinding"]),
            (GENERATED | CLUSTER_ROLE, True, ["ClusterRole", "ClusterRoleBinding"]),
        ]:
            self.role(mount, "r", role | extra)
            issued = self.issue(mount, "r", cluster_role_binding=is_cluster_wide)
            name, objects = issued["data"]["service_account_name"], dict(self.objects(mount))
            self.assertEqual(list(objects), [*kinds, "ServiceAccount"])
            self.assertEqual(claims(issued)["sub"], f"system:serviceaccount:{mount}:{name}")
            first, *others = (item["metadata"] for item in objects.values())
            owner = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": kinds[0], "name": name, "uid": first["uid"]}
            self.assertEqual([one["ownerReferences"] for one in others], [[owner]] * len(others))
            for one in (first, *others):
                self.assertEqual((one["labels"]["team"], one["annotations"]["Example.com/note"]), ("a", "b c"))
            binding = objects[kinds[-1]]
            self.assertEqual(binding["subjects"], [{"kind": "ServiceAccount", "name": name, "namespace": mount}])
            self.assertEqual(binding["roleRef"]["name"], role.get("kubernetes_role_name", name))
            self.assertEqual(objects[kinds[0]].get("rules"), RULES if "generated_role_rules" in role else None)
            self.expect(self.server.delete(f"{mount}/roles/r"), 204)
            self.expect(self.revoke(issued), 204)
            self.assertEqual(self.objects(mount), [])

    def test_an_existing_account_gets_a_token_and_outlives_the_lease(self) -> None:
        mount = self.mount()
        self.role(mount, "r", {"service_account_name": "existing", "token_default_audiences": "b,a"})
        self.assertEqual(claims(self.issue(mount, "r"))["aud"], ["a", "b"])
        issued = self.issue(mount, "r", audiences="c", ttl="20m")
        granted = claims(issued)
        self.assertEqual((granted["aud"], granted["exp"] - granted["iat"]), (["c"], 1200))
        self.expect(self.revoke(issued), 204)
        self.assertEqual(len(self.objects(mount, "existing")), 1)

    def test_the_default_name_is_valid_for_any_caller_and_role(self) -> None:
        mount = self.mount()
        self.role(mount, "my_role", GENERATED | {"name_template": ""})
        name = self.issue(mount, "My_Role")["data"]["service_account_name"]
        self.assertRegex(name, r"^v-root-my-role-\d{10}-[a-z0-9]{24}$")

    def test_a_refused_token_leaves_nothing(self) -> None:
        mount = self.mount()
        self.role(mount, "r", GENERATED)
        self.refused(self.request(mount, "r", ttl=60), 500, "less than 10 minutes")
        wait_for("the rollback", lambda: not self.objects(mount))

    def test_a_name_that_is_taken_is_neither_bound_nor_deleted(self) -> None:
        for kind in ("Role", "RoleBinding", "ServiceAccount"):
            mount = self.mount()
            self.role(mount, "r", GENERATED | {"name_template": mount})
            issued = self.issue(mount, "r")
            self.refused(self.request(mount, "r"), 500, "already exists")
            self.assertEqual(len(self.objects(mount)), 3)

            # Somebody replaces a leased object.
            path = collections(mount)[kind]
            self.api.ok("DELETE", f"{path}/{mount}")
            reference = {"roleRef": {"kind": "Role", "name": "reader"}} if kind == "RoleBinding" else {}
            theirs = self.api.ok("POST", path, {"metadata": {"name": mount}} | reference)["metadata"]["uid"]
            self.expect(self.revoke(issued), 204)
            sent = len(self.internet.requests)
            self.refused(self.request(mount, "r"), 500, "already exists")
            if kind == "ServiceAccount":
                self.assertFalse([it for it in self.internet.requests[sent:] if f"{mount}/rolebindings" in it.path])
            self.role(mount, "short", GENERATED)
            self.await_rollbacks(
                lambda mount=mount: self.request(mount, "short", ttl=60),
                lambda mount=mount: not self.objects(mount, f"{mount}-short"),
            )
            self.assertEqual([item["metadata"]["uid"] for _, item in self.objects(mount)], [theirs])

    def test_objects_are_removed_if_the_response_to_a_creation_is_lost(self) -> None:
        def lose(request):
            response = self.handler(request)
            return Response(504, "timeout") if request.path.endswith("/rolebindings") else response

        self.internet.serve("lossy.example.com", lose)
        mount = self.mount(host="lossy.example.com")
        self.role(mount, "r", GENERATED)
        self.refused(self.request(mount, "r"), 503, "status 504")
        wait_for("the rollback", lambda: not self.objects(mount))

    def test_a_lease_is_revoked_only_by_the_cluster_that_has_its_objects(self) -> None:
        other = StandIn()
        other.token = self.token
        self.internet.serve("other.example.com", other)
        self.internet.serve("alias.example.com", self.handler)
        mount = self.mount()
        self.role(mount, "r", GENERATED)
        issued = self.issue(mount, "r")
        for host, status, objects in (("other", 500, 3), ("alias", 204, 0)):
            self.expect(self.server.write(f"{mount}/config", {"kubernetes_host": f"{host}.example.com"}), 204)
            self.expect(self.revoke(issued), status)
            self.assertEqual(len(self.objects(mount)), objects)

    def test_an_api_server_that_hangs_slows_only_its_own_request(self) -> None:
        slow, other = self.mount(), self.mount()
        for mount in (slow, other):
            self.role(mount, "r", GENERATED)
        hold = self.internet.hold(lambda it: it.path == collections(slow)["Role"])
        answer = self.in_background(hold, lambda: self.request(slow, "r"))
        self.issue(other, "r")
        self.issue(slow, "r")
        hold.release()
        self.assertIn(answer.result().status, (200, 503))

    def test_the_pods_token_serves_only_the_root_namespace_and_the_pods_cluster(self) -> None:
        with open(self.internet.env["SSL_CERT_FILE"]) as ca:
            files = {"token": self.token, "ca.crt": ca.read()}
        arguments = [harness.STRONGROOM, "server", "-dev", "-dev-listen-address=127.0.0.1:0"]
        env = {"HTTPS_PROXY": self.internet.env["HTTPS_PROXY"]} | service_variables(HOST, 443)
        process = run_with_account(self.folder, "pod", files, arguments, env)
        self.addCleanup(process.kill)
        address = process.wait_for_output(r"VAULT_ADDR='(http://[^']+)'")[1]
        pod = Server(address, process.wait_for_output(r"Root Token: (\S+)")[1], process)
        wait_for("the server's health", pod.is_up)

        mount = self.enable("kubernetes", pod)
        add_namespace(self.api, mount)
        self.expect(pod.read(f"{mount}/check"), 204)
        self.expect(pod.write(f"{mount}/config"), 204)
        self.role(mount, "r", {"service_account_name": "existing"}, pod)
        self.expect(pod.write(f"{mount}/creds/r"), 200)
        # The pod's CA would verify this host too, and the caller has `sudo`.
        self.refused(pod.write(f"{mount}/config", {"kubernetes_host": "other.example.com"}), 400, "its own cluster")

        self.expect(pod.write("sys/namespaces/team"), 200)
        self.expect(pod.write("sys/remount", {"from": mount, "to": "team/moved"}), 200)
        wait_for("the mount to move", lambda: pod.read("team/moved/roles/r").status == 200)
        self.refused(pod.write("team/moved/creds/r"), 400, "root namespace")
        self.refused(pod.write("team/moved/config"), 400, "root namespace")
        self.expect(pod.write("team/moved/config", {"service_account_jwt": self.token}), 204)
        self.expect(pod.write("team/moved/creds/r"), 200)

    def test_hvac_and_the_vault_cli_configure_and_use_it(self) -> None:
        client, mount = hvac.Client(self.server.address, self.server.token), self.enable("kubernetes")
        add_namespace(self.api, mount)
        # hvac has no class for this engine.
        client.write_data(f"{mount}/config", data={"kubernetes_host": HOST, "service_account_jwt": self.token})
        client.write_data(f"{mount}/roles/hvac", data=GENERATED | {"allowed_kubernetes_namespaces": [mount]})
        issued = client.write_data(f"{mount}/creds/hvac", data={"ttl": 600})
        name = issued["data"]["service_account_name"]
        self.assertEqual(len(self.objects(mount, name)), 3)
        client.sys.revoke_lease(issued["lease_id"])
        wait_for("the revocation", lambda: not self.objects(mount, name))

        vault = harness.Client(Vault().program(), self.server, self.folder)
        vault.ok("write", f"{mount}/config", f"kubernetes_host={HOST}", "service_account_jwt=-", stdin=self.token)
        role = [
            "allowed_kubernetes_namespaces=*",
            "kubernetes_role_name=reader",
            "extra_labels=a=b",
            "extra_labels=c=d",
        ]
        vault.ok("write", f"{mount}/roles/cli", *role)
        issued = vault.json("write", f"{mount}/creds/cli", f"kubernetes_namespace={mount}", "ttl=10m")
        objects = self.objects(mount, issued["data"]["service_account_name"])
        self.assertEqual([item["metadata"]["labels"]["c"] for _, item in objects], ["d", "d"])

    def test_the_example_of_the_manual(self) -> None:
        folder = self.fresh()
        add_namespace(self.api, "builds")
        with open(f"{folder}/token", "w") as token:
            token.write(self.token)
        replace = {"@ca.crt": f"@{self.internet.env['SSL_CERT_FILE']}"}
        run_example(self.server, "secrets/kubernetes.md", "Set-up", folder, replace=replace)
        output = run_example(self.server, "secrets/kubernetes.md", "Example", folder)
        self.assertRegex(output, r"service_account_name +v-root-pods-")
        self.assertEqual(self.objects("builds", "v-root-pods-"), [])
