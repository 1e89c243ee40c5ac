"""The manual's reference pages say what the binary does. With `STRONGROOM_WRITE_DOCS=1`, the tests write them."""

import json
import os
import pathlib
import re
import tempfile

import harness
from manual import DOCS
from oracles import Vault
from reference import api, cli, compatibility, markdown, metrics


class Generated(harness.Case):
    def start(self):
        server = harness.start_dev(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(server.stop)
        return server

    def assert_current(self, pages, directory=None):
        """The pages must be as committed, and `directory` must hold no others."""
        pages = {DOCS / name: text for name, text in pages.items()}
        left_over = set((DOCS / directory).glob("*")) - set(pages) if directory else set()
        stale = [path for path, text in pages.items() if not path.exists() or path.read_text() != text]
        if os.environ.get("STRONGROOM_WRITE_DOCS"):
            for path in stale:
                path.parent.mkdir(exist_ok=True)
                path.write_text(pages[path])
            for path in left_over:
                path.unlink()
        elif names := [str(path.relative_to(harness.ROOT)) for path in (*stale, *left_over)]:
            self.fail(f"out of date: {', '.join(names)}\nRun: STRONGROOM_WRITE_DOCS=1 tests/run --e2e reference:")

    def test_cli_pages_are_current(self):
        self.assert_current(cli.pages(), "reference/cli")

    def test_api_pages_are_current(self):
        self.assert_current(api.pages(self.start()), "reference/api")

    def test_metrics_page_is_current(self):
        self.assert_current(metrics.pages())

    def test_compatibility_page_is_current(self):
        self.assert_current(compatibility.pages())

    def test_every_series_of_a_server_is_described_with_its_type_and_labels(self):
        server = self.start()
        self.expect(server.write("sys/audit/file", {"type": "file", "options": {"file_path": "discard"}}), 204)
        self.expect(server.write("secret/data/one", {"data": {"a": "b"}}), 200)
        self.expect(server.write("auth/token/create", {"policies": ["default"]}), 200)
        text = self.expect(server.read("sys/metrics?format=prometheus"), 200).body.decode()
        described = {metric.prometheus_name: metric for metric in metrics.declared()}
        families = re.findall(r"(?m)^# TYPE (\S+) (\w+)\n((?:[^#].*\n)+)", text)
        self.assertGreater(len(families), 40)
        for name, kind, series in families:
            if not metrics.PER_MOUNT.fullmatch(name):
                self.assertTrue(name in described, f"describe {name} in {metrics.TABLE}")
                labels = set(re.findall(r'[{,](\w+)="', series)) - {"cluster", "quantile", "le"}
                self.assertEqual((kind, labels), (described[name].type, described[name].labels), name)

    def test_the_absent_plugins_are_those_that_only_vault_has(self):
        vault = Vault().start_dev(tempfile.mkdtemp(dir=self.folder))
        self.addCleanup(vault.stop)
        theirs, ours = (server.read("sys/plugins/catalog").data() for server in (vault, self.start()))
        for kind, section in (
            ("auth", "Auth methods"),
            ("secret", "Secrets engines"),
            ("database", "Database plugins"),
        ):
            absent = {name.removesuffix("-database-plugin") for name in set(theirs[kind]) - set(ours[kind])}
            rows = [row for row in compatibility.absent_features() if (row.section, row.product) == (section, "Vault")]
            self.assertEqual({name for row in rows for name in row.names.split()}, absent, section)

    def test_help_text_renders_as_text(self):
        for plain, written in (
            ("<name> or `<name>`", r"\<name\> or `<name>`"),
            ("a_b, _a_ and *.b.*", r"a_b, \_a\_ and \*.b.\*"),
            ("[a](b) &lt; &", r"\[a\](b) \&lt; &"),
            ("one\n  line `", r"one line \`"),
        ):
            self.assertEqual(markdown.text(plain), written)
        self.assertEqual(markdown.table(["A", "B"], [["`a|b`", ""]]), "| A |\n| --- |\n| `a\\|b` |")


TCP = 'listener "tcp" {\ntls_cert_file = "/c"\ntls_key_file = "/k"\n%s\n}'
INMEM = 'storage "inmem" {}\n'
BASE = INMEM + TCP % "" + "\n"
RAFT = TCP % "" + '\nstorage "raft" {\npath = "/d"\n%s\n}'
# A valid configuration for each heading of the page, with a place for one more key. The other blocks stand alone.
BLOCKS = {
    "Top level": BASE + "%s",
    'storage "raft"': RAFT,
    'storage "file"': RAFT.replace("raft", "file"),
    "retry_join": RAFT % 'retry_join {\nleader_api_addr = "https://a"\n%s\n}',
    'listener "tcp"': INMEM + TCP,
    'listener "tcp" telemetry': INMEM + TCP % "telemetry {\n%s\n}",
    'listener "unix"': BASE + 'listener "unix" {\naddress = "/s"\n%s\n}',
    'seal "static"': BASE + 'seal "static" {\ncurrent_key_id = "a"\ncurrent_key = "env://KEY"\n%s\n}',
    "audit": BASE + 'audit "file" "a" {\noptions { file_path = "/a" }\n%s\n}',
}
# A value for each kind of key, by the beginning of its description.
SAMPLES = {
    "text": "a",
    "a path": "/a",
    "the path of a namespace": "a",
    "a duration": "1000h",
    "a number of bytes": "16MiB",
    "a whole number": 5,
    "a URL": "https://127.0.0.1:9000",
    "a host name": "127.0.0.1:9000",
    "a version": "1.2.3",
    "a list of addresses": ["10.0.0.0/8"],
    "a list of strings": ["TLS_AES_128_GCM_SHA256"],
    "permissions": "660",
}


class Configuration(harness.Case):
    def test_no_key_is_described_as_working_while_the_server_refuses_it(self):
        tried, refused = 0, []
        for heading, section in re.findall(r"(?m)^## (.*)\n((?:(?!## ).*\n)*)", self.page()):
            block = heading.strip("`")
            for key, kind in re.findall(r"(?m)^\| `([a-z_0-9]+)` \| (.*?) \|", section):
                for value in self.values(kind):
                    text = BLOCKS.get(block, f"{BASE}{block} {{\n%s\n}}") % f"{key} = {json.dumps(value)}"
                    tried += 1
                    refused += [(block, key, cause) for cause in self.refusals(text)]
        self.assertGreater(tried, 200)
        self.assertEqual(refused, [])

    def test_a_refused_key_would_be_noticed(self):
        for line in ("raw_storage_endpoint = true", "no_such_key = true"):
            self.assertEqual(len(self.refusals(BASE + line)), 1, line)

    def page(self):
        return (DOCS / "reference/configuration.md").read_text()

    def values(self, kind):
        if kind == "true or false":
            return [True, False]
        if kind.startswith(('"', 'a list of "')):
            return re.findall(r'"(.*?)"', kind)
        if "block" in kind:
            return []
        [value] = [value for start, value in SAMPLES.items() if kind.startswith(start)]
        return [value]

    def refusals(self, text):
        """Returns the findings that reject a key as such. A sample may well be invalid for another reason."""
        path = pathlib.Path(self.folder, "server.hcl")
        path.write_text(text)
        command = ["operator", "validate-config", "-format=json", str(path)]
        findings = json.loads(harness.run_strongroom(*command, env=harness.clean_env(self.folder)).stdout)["findings"]
        return [one["cause"] for one in findings if re.search("is not supported|unknown key", one["cause"])]
