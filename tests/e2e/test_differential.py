"""Each request of a table, sent to our server and to OpenBao's, or Vault's, gets the same answer, but for
what `differences.txt` lists with its reason."""

import collections
import pathlib
import tempfile

import harness
import requests_of_keys_of_clients
import requests_of_leases
import requests_of_ocsp
import requests_of_operators
import requests_of_vouched_logins
from cluster import Cluster
from comparison import KEPT, differences, exchange, normal, read_differences, send
from databases import Mariadb, Mongodb, Postgres, Redis, program
from harness import Case, Process, Server, clean_env, free_port, start_bao, start_dev, wait_for
from openid_provider import id_token, start_provider
from over_tls import Authority, ClusterOverTls, ServerOverTls, listener
from paths_compared import Paths
from requests_to_compare import REQUESTS
from stand_ins import kubernetes

# What Vault allows from the start.
BAO_CONFIGURATION = "unsafe_allow_api_audit_creation = true\n"

# Further names of a certificate.
SERVICE = "extendedKeyUsage=clientAuth\nsubjectAltName=DNS:s.example.com,URI:spiffe://a/s"

# Of a seal that opens by itself; it protects nothing.
STATIC_SEAL = f'seal "static" {{\n  current_key_id = "1"\n  current_key = "{"00" * 32}"\n}}\n'


class Differential(Case):
    def test_every_answer_is_openbao_s_or_differs_for_a_listed_reason(self):
        pair = start_dev(self.fresh()), start_bao(self.fresh(), BAO_CONFIGURATION)
        self.compare("differences.txt", [("dev", REQUESTS, pair)])

    def test_operators_are_answered_as_by_openbao(self):
        tables = [
            ("shares", requests_of_operators.OF_SHARES, uninitialised(self.fresh())),
            ("seal", requests_of_operators.OF_A_SEAL, uninitialised(self.fresh(), STATIC_SEAL)),
        ]
        self.compare("differences_of_operators.txt", tables)

    def test_leases_are_those_of_openbao(self):
        databases = {}
        for name, start in {"postgresql": Postgres, "mariadb": Mariadb, "valkey": Redis}.items():
            database = databases[name] = start(self.folder)
            self.addCleanup(database.stop)
            database.add("static", "old")
            for admin in ("ours", "theirs"):
                database.add_administrator(admin)
        pair = start_dev(self.fresh()), start_bao(self.fresh())
        for server, admin in zip(pair, ("ours", "theirs")):
            KEPT[server.address] = {"ADMIN": admin}
        self.compare("differences_of_leases.txt", [("leases", requests_of_leases.rows(databases), pair)])

    def test_users_of_mongodb_which_openbao_lacks_are_those_of_vault(self):
        vault = program("vault")
        database = Mongodb(self.folder)
        self.addCleanup(database.stop)
        database.add("static", "old")
        for admin in ("ours", "theirs"):
            database.add_administrator(admin)
        pair = start_dev(self.fresh()), start_bao(self.fresh(), program=vault)
        for server, admin in zip(pair, ("ours", "theirs")):
            KEPT[server.address] = {"ADMIN": admin}
        rows = requests_of_leases.rows({"mongodb": database})
        self.compare("differences_from_vault.txt", [("mongodb", rows, pair)])

    def test_logins_that_others_vouch_for_are_those_of_openbao(self):
        authority, stranger = (Authority(self.folder, name) for name in ("authority", "stranger"))
        shown = {
            "app": authority.issue("app"),
            "else": authority.issue("else"),
            "service": authority.issue("service", SERVICE),
            "stranger": stranger.issue("app"),
            "nobody": None,
        }
        cluster = ClusterOverTls(self.fresh(), authority, count=1).start()
        address, configuration = listener(authority)
        pair = cluster.active(), start_bao(self.fresh(), configuration)
        pair[1].tls_address = address
        redirect = requests_of_vouched_logins.REDIRECT
        issuer = start_provider(self, redirect)
        known = {
            "AUTHORITY": authority.certificate.read_text(),
            "REVOKED": authority.revoke(shown["app"][0]),
            "CLUSTER": kubernetes(self, knows=requests_of_vouched_logins.is_there)[0],
            "ISSUER": issuer,
            "POSTS": start_provider(self, requests_of_vouched_logins.POSTED_TO),
            "ID_TOKEN": id_token(issuer, "ann", redirect),
        }
        for server in pair:
            KEPT[server.address] = dict(known)
            server.clients = {
                name: ServerOverTls(server.tls_address, authority, certificate)
                for name, certificate in shown.items()
            }
        requests = requests_of_vouched_logins.rows()
        self.compare("differences_of_vouched_logins.txt", [("logins", requests, pair)])

    def test_keys_and_certificates_of_clients_are_taken_as_by_openbao(self):
        pair = start_dev(self.fresh()), start_bao(self.fresh())
        requests = requests_of_keys_of_clients.rows() + requests_of_ocsp.rows()
        self.compare("differences_of_keys_of_clients.txt", [("keys", requests, pair)])

    def test_a_signature_is_left_out_whatever_it_happens_to_hold(self):
        server = Server("http://127.0.0.1:8200", "", None)
        for drawn in ("MEUC/" + "a" * 24, "MEUC-kv_0123abcd-x", "MEUC/8200/x"):
            self.assertEqual(normal(f"vault:v1:{drawn}", server), "vault:v1:<sealed>")

    def fresh(self):
        return tempfile.mkdtemp(dir=self.folder)

    def compare(self, file, tables):
        """Each table has a name, requests, and the two servers that they are sent to."""
        listed = read_differences(pathlib.Path(__file__).parent / file)
        used = set()
        for name, requests, pair in tables:
            for server in pair:
                self.addCleanup(server.stop)
            titles = collections.Counter(title for title, *_ in requests)
            self.assertEqual([title for title in titles if titles[title] > 1], [], "title of several")
            paths = Paths(name)
            for request in requests:
                self.compare_one(request, pair, paths, listed, used)
            self.assertEqual(paths.keep(), [], "no longer compared")
        unused = [line.text for line in listed if line not in used]
        self.assertEqual(unused, [], "listed, but no longer different")

    def compare_one(self, request, pair, paths, listed, used):
        our, their = (send(server, request) for server in pair)
        if request[4].get("exchange"):
            exchange(pair, request[4]["keep"])
        paths.note(request[1], request[2], our, their)
        with self.subTest(request[0]):
            unlisted = []
            for where, ours_is, theirs_is in differences(our, their):
                lines = [line for line in listed if line.covers(request[0], where)]
                used.update(lines)
                if not lines:
                    unlisted.append(f"{where}: ours {ours_is!r}, theirs {theirs_is!r}")
            text = "\n".join(unlisted)
            self.assertFalse(unlisted, f"{request[1]} {request[2]} {request[3] or ''}\n{text}")


def uninitialised(folder, configuration=""):
    """A node of ours and one of OpenBao's as their operators find them, with storage of their own."""
    cluster = Cluster(folder, count=1, more_configuration=configuration)
    node = cluster.nodes[0].start()
    return node, start_bao_node(folder, configuration)


def start_bao_node(folder, configuration):
    port, cluster_port = free_port(), free_port()
    address = f"http://127.0.0.1:{port}"
    home = pathlib.Path(folder) / f"bao-node-{port}"
    (home / "data").mkdir(parents=True)
    (home / "node.hcl").write_text(
        f'storage "raft" {{\n  path = "{home}/data"\n  node_id = "n1"\n}}\n'
        f'listener "tcp" {{\n  address = "127.0.0.1:{port}"\n  tls_disable = true\n'
        f'  cluster_address = "127.0.0.1:{cluster_port}"\n'
        # As in Vault, where nothing is said.
        "  disable_unauthed_rekey_endpoints = false\n"
        "  disable_unauthed_generate_root_endpoints = false\n}\n"
        f'api_addr = "{address}"\ncluster_addr = "https://127.0.0.1:{cluster_port}"\n{configuration}'
    )
    arguments = [harness.bao_program(), "server", f"-config={home}/node.hcl"]
    process = Process(arguments, home, "bao", clean_env(home))
    server = Server(address, "", process)
    wait_for("bao to answer", lambda: answers(server))
    return server


def answers(server):
    assert server.process.is_running(), server.process.output()
    try:
        return server.read("sys/seal-status").status == 200
    except OSError:
        return False
