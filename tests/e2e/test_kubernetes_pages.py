"""The manual's pages on logins and secrets in Kubernetes, with a real API server. The test plays the kubelet."""

import pathlib
import re

import yaml

import harness
import manual
from cloud import CloudCase
from databases import program
from harness import wait_for
from kube_apiserver import Kubernetes, run_with_account

LOGINS, SECRETS = "auth/kubernetes.md", "applications/kubernetes.md"


def block_of(page, language):
    return re.search(rf"```{language}\n(.*?)```", (manual.DOCS / page).read_text(), re.DOTALL)[1]


class Pages(CloudCase):
    def setUp(self):
        self.home = pathlib.Path(self.fresh())
        self.kubernetes = Kubernetes(self.folder, self.addCleanup)
        self.server = self.start_dev()

    def create(self, page):
        """Creates the objects of a page, and returns the last."""
        for item in yaml.safe_load_all(block_of(page, "yaml")):
            version, namespace = item["apiVersion"], item["metadata"].get("namespace")
            path = f"/apis/{version}" if "/" in version else f"/api/{version}/namespaces/{namespace}"
            created = self.kubernetes.ok("POST", f"{path}/{item['kind'].lower()}s?fieldValidation=Strict", item)
        return created

    def token(self, namespace, account, **spec):
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        return self.kubernetes.ok("POST", path, {"spec": spec})["status"]["token"]

    def project_token(self, pod):
        """Writes the token of the pod's projected volume, and returns its file."""
        [volume] = [one for one in pod["spec"]["volumes"] if one["name"] == "token"]
        source = volume["projected"]["sources"][0]["serviceAccountToken"]
        bound = {"apiVersion": "v1", "kind": "Pod", "name": "shop", "uid": pod["metadata"]["uid"]}
        file = self.home / source["path"]
        file.write_text(self.token("shop", "shop", audiences=[source["audience"]], boundObjectRef=bound))
        return file

    def write_agent_config(self):
        config = block_of(SECRETS, "hcl")
        for shown, used in {
            'ca_cert = "/etc/agent/ca.crt"': "",
            "https://demo-strongroom.prod.svc:8200": self.server.address,
            "/var/run/strongroom": str(self.home),
            '"/handover"': f'"{self.home}"',
            "/secrets/": f"{self.home}/",
        }.items():
            self.assertIn(shown, config)
            config = config.replace(shown, used)
        (self.home / "agent.hcl").write_text(config)

    def start(self, account, container, binary=harness.STRONGROOM):
        arguments = [one.replace("/etc/agent", str(self.home)) for one in container["args"]]
        command = [str(pathlib.Path(binary).resolve()), *arguments]
        process = run_with_account(self.folder, container["name"], account, command, {})
        self.addCleanup(process.kill)
        return process

    def test_a_pod_logs_in_and_follows_its_secret(self):
        self.kubernetes.ok("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
        self.create(LOGINS)
        pod = self.create(SECRETS)
        token = self.project_token(pod)
        # No controller fills the reviewer's Secret here.
        (self.home / "reviewer-token").write_text(self.token("kube-system", "strongroom-reviewer"))
        (self.home / "ca.crt").write_text(self.kubernetes.ca_file.read_text())
        host = {"https://kubernetes.example.com:6443": self.kubernetes.url}
        manual.run_example(self.server, LOGINS, "Set-up", self.home, replace=host)
        manual.run_example(self.server, LOGINS, "Example", self.home, replace={"/var/run/strongroom": str(self.home)})
        manual.run_example(self.server, "applications/README.md", "The policy", self.home)
        manual.run_example(self.server, SECRETS, "The role", self.home)

        self.write_agent_config()
        file, [init], [_, sidecar] = self.home / "shop.ini", pod["spec"]["initContainers"], pod["spec"]["containers"]
        # The containers of a pod share one token, from which the agents derive the key of their handover.
        account = {"token": self.kubernetes.token_of(pod)}
        for binary in (program("vault"), harness.STRONGROOM):
            file.unlink(missing_ok=True)
            process = self.start(account, init, binary)
            self.assertEqual(process.popen.wait(harness.COMMAND_SECONDS_MAX), 0, process.output())
            self.assertEqual(file.read_text(), "password = first\n")
        self.start(account, sidecar).wait_for_output("taking over the token")
        self.expect(self.server.write("secret/data/shop", {"data": {"password": "second"}}), 200)
        wait_for("the change", lambda: file.read_text() == "password = second\n")

        self.kubernetes.ok("DELETE", "/api/v1/namespaces/shop/pods/shop")
        login = {"role": "shop", "jwt": token.read_text()}
        # The API server caches a successful review for ten seconds.
        wait_for("the refusal", lambda: self.server.write("auth/kubernetes/login", login).status == 403, every=0.5)
