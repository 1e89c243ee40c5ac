"""`operator migrate verify` finds no difference in what the other areas have filled, and finds one that is made."""

import harness
from harness import Client


class Area:
    @classmethod
    def fill_verify(cls) -> None:
        cls.old.mount("verified", "kv", options={"version": "2"})
        harness.wait_for("the mount's upgrade", lambda: cls.source.read("verified/config").status == 200)
        for name in ("changed", "removed", "a dir/kept?"):
            cls.old.write(f"verified/data/{name}".replace(" ", "%20").replace("?", "%3F"), data={"key": "s3cret"})
        cls.old.mount("verified-1", "kv")
        cls.old.mount("verified-ssh", "ssh")
        cls.old.write("verified-1/changed", key="s3cret")
        cls.old.write("sys/policies/acl/verified", policy='path "a" { capabilities = ["read"] }')

    @classmethod
    def verify(cls, *more: str) -> harness.Ran:
        client = Client(harness.STRONGROOM, cls.target, cls.folder)
        return client.run("operator", "migrate", "verify", f"-source={cls.source.address}", *more)

    @classmethod
    def before_tests(cls) -> None:
        cls.untouched = cls.verify("-format=json")
        super().before_tests()

    def test_verify_finds_only_what_was_dropped(self) -> None:
        result = self.untouched.json()
        dropped = [name.split("#")[0].strip("/") for name in self.drops]
        unexpected = [one for one in result["differences"] if not any(name in one["path"] for name in dropped)]
        self.assertEqual(unexpected, [])
        self.assertGreater(result["compared"], 10)

    def test_verify_lists_what_the_source_refuses_to_show(self) -> None:
        skipped = {one["path"]: one["reason"] for one in self.untouched.json()["skipped"]}
        self.assertRegex(skipped["verified-ssh/config/ca"], "^the source answered 400: .* configured")

    def test_verify_names_each_difference_and_shows_no_value(self) -> None:
        self.new.write("verified/destroy/changed", versions=[1])
        self.new.write("verified-1/changed", key="another")
        self.new.send("DELETE", "verified/metadata/removed")
        self.new.write("sys/policies/acl/verified", policy='path "s3cret" { capabilities = ["read"] }')
        ran = self.verify()
        self.assertEqual(ran.status, 2, ran)
        for line in (
            "verified-1/changed: has another value",
            "verified/data/changed version 1: is only on the source",
            "verified/metadata/changed: differs in .*versions.1.destroyed",
            "verified/metadata/removed: is only on the source",
            "sys/policies/acl/verified: differs in .*policy",
        ):
            self.assertRegex(ran.out, line)
        self.assertNotIn("s3cret", ran.out + ran.err)

    def test_verify_refuses_to_compare_a_cluster_with_itself(self) -> None:
        client = Client(harness.STRONGROOM, self.target, self.folder)
        ran = client.run("operator", "migrate", "verify", f"-source={self.target.address}")
        self.assertEqual(ran.status, 1, ran)
        self.assertIn("reach the same cluster", ran.err)
