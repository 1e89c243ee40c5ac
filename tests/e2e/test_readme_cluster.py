"""The README's three-node cluster, used through a standby with Vault's own command line."""

import os
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile

import harness
from databases import program
from harness import Case, Client, Process, Server, wait_for


def leader_in(peers):
    [name] = re.findall(r"(?m)^(node\d) .* leader ", peers)
    return name


class ThreeNodes(Case):
    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        arguments = [harness.STRONGROOM, "server", "-dev", "-dev-three-node", "-dev-listen-address=127.0.0.1:0"]
        process = Process(arguments, self.home, "three", harness.clean_env(self.home, TMPDIR=str(self.home)))
        self.addCleanup(process.stop)
        token = process.wait_for_output(r"Root Token: (\S+)")[1]
        rows = re.findall(r"(?m)^ +(node\d) +(http://\S+) +(\d+)", process.output())
        self.nodes = [Server(address, token) for _, address, _ in rows]
        self.processes = {name: int(number) for name, _, number in rows}
        self.standby = self.find_standby()

    def find_standby(self):
        """Asks the nodes, because a busy machine may have caused an election since they were announced."""
        return next(node for node in reversed(self.nodes) if not node.read("sys/leader").json()["is_self"])

    def client(self, binary):
        """Returns a client that finds its token where the server has stored it, as the README's reader does."""
        client = Client(binary, self.standby, self.folder, token="")
        client.home = self.home
        return client


class WithVault(ThreeNodes):
    def test_the_commands_of_the_readme_and_two_cas_outlive_the_leader(self):
        self.vault = self.client(program("vault"))
        self.set_up_cas()
        before = self.issue("before.example.com")
        section = (harness.ROOT / "README.md").read_text().split("## Try the cluster")[1]
        self.vault.server = self.find_standby()
        printed = []
        for line in re.findall(r"(?s)```sh\n(.*?)```", section)[0].splitlines():
            name, *words = shlex.split(line, comments=True)
            if name == "kill":
                os.kill(self.processes[leader_in(printed[-1])], signal.SIGKILL)
            elif name != "export":
                self.assertEqual(name, "strongroom")
                printed.append(self.vault.ok(*words).out)
        _, first_peers, password, last_peers = printed
        self.assertEqual(password, "s3cret")
        self.assertNotEqual(leader_in(first_peers), leader_in(last_peers))

        after = self.issue("after.example.com")
        self.run_vault(f"write pki_int/revoke serial_number={before['serial_number']}")
        self.save("int.crl", "read -field=certificate pki_int/cert/crl")
        self.assertIn("certificate revoked", self.verify(before, "-crl_check", "-CRLfile", "int.crl"))
        self.assertEqual(self.verify(after, "-crl_check", "-CRLfile", "int.crl"), "leaf.pem: OK\n")

    def set_up_cas(self):
        """Follows the steps of Vault's tutorial on building a CA."""
        self.run_vault("secrets enable pki")
        self.run_vault("secrets tune -max-lease-ttl=87600h pki")
        root = "pki/root/generate/internal common_name=example.com issuer_name=root-ca ttl=87600h"
        self.save("root.pem", f"write -field=certificate {root}")
        self.run_vault(
            f"write pki/config/urls issuing_certificates={self.standby.address}/v1/pki/ca "
            f"crl_distribution_points={self.standby.address}/v1/pki/crl"
        )
        self.run_vault("secrets enable -path=pki_int pki")
        self.run_vault("secrets tune -max-lease-ttl=43800h pki_int")
        name = "common_name='example.com Intermediate Authority' issuer_name=example-intermediate"
        self.save("i.csr", f"write -field=csr pki_int/intermediate/generate/internal {name}")
        sign = "pki/root/sign-intermediate issuer_ref=root-ca csr=@i.csr format=pem_bundle ttl=43800h"
        self.save("int.pem", f"write -field=certificate {sign}")
        self.run_vault("write pki_int/intermediate/set-signed certificate=@int.pem")
        issuer = self.run_vault("read -field=default pki_int/config/issuers")
        self.run_vault(
            f"write pki_int/roles/example issuer_ref={issuer} allowed_domains=example.com "
            "allow_subdomains=true max_ttl=720h"
        )
        subject = self.openssl("x509", "-in", "int.pem", "-noout", "-subject", "-nameopt", "RFC2253")
        self.assertIn("CN=example.com Intermediate Authority", subject)

    def issue(self, name):
        leaf = self.vault.json("write", "pki_int/issue/example", f"common_name={name}", "ttl=24h")["data"]
        self.assertEqual(self.verify(leaf, "-purpose", "sslserver", "-verify_hostname", name), "leaf.pem: OK\n")
        return leaf

    def verify(self, leaf, *options):
        (self.home / "leaf.pem").write_text(leaf["certificate"])
        (self.home / "chain.pem").write_text("\n".join(leaf["ca_chain"]))
        return self.openssl("verify", "-CAfile", "root.pem", "-untrusted", "chain.pem", *options, "leaf.pem")

    def openssl(self, *arguments):
        done = subprocess.run([harness.needs("openssl"), *arguments], cwd=self.home, capture_output=True, text=True)
        return done.stdout + done.stderr

    def run_vault(self, command):
        return self.vault.ok(*shlex.split(command)).out

    def save(self, name, command):
        (self.home / name).write_text(self.run_vault(command))


class SnapshotStreams(ThreeNodes):
    def shell(self, script):
        env = harness.clean_env(self.home, VAULT_ADDR=self.standby.address, S=harness.STRONGROOM)
        script = f'set -euo pipefail; snapshot() {{ "$S" operator raft snapshot "$@"; }}; {script}'
        done = subprocess.run(
            ["bash", "-c", script], env=env, cwd=self.home, capture_output=True, timeout=harness.COMMAND_SECONDS_MAX
        )
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stderr}")

    def test_a_snapshot_goes_through_pipes_descriptors_and_links(self):
        client = self.client(harness.STRONGROOM)
        client.ok("kv", "put", "secret/a", "v=saved")
        for script in (
            "snapshot save /dev/stdout | cat > got",
            "snapshot save /dev/stdout > got",
            "snapshot save - | snapshot verify - && snapshot save - > got",
            "snapshot save /dev/fd/3 3> got",
            "mkfifo fifo; timeout 100 cat fifo > got & snapshot save fifo; wait $!; test -p fifo",
            "ln -s /dev/stdout link; snapshot save link | cat > got; test -L link",
        ):
            with self.subTest(script=script):
                self.shell(f"rm -f got; {script}; snapshot verify got")
        self.shell("snapshot save /dev/null; test -c /dev/null")
        self.assertIn("No space left", client.run("operator", "raft", "snapshot", "save", "/dev/full").err)
        client.ok("kv", "put", "secret/a", "v=later")
        self.shell("cat got | snapshot restore /dev/stdin")
        wait_for("the restored secret", lambda: client.run("kv", "get", "-field=v", "secret/a").out == "saved")
