"""One person who logs in through several auth methods."""

from cloud import CloudCase
from directories import Slapd
from github_stand_in import GitHub
from manual import run_example


class SeveralLogins(CloudCase):
    def test_one_person_is_one_entity_through_github_and_ldap(self):
        self.server, github = self.start_dev(), GitHub()
        self.internet.serve("api.github.com", github)
        ann = github.add_user("ann-gh", github.add_organization("acme"))
        slapd = Slapd(self.folder)
        self.addCleanup(slapd.stop)
        slapd.add_user("ann", "hunter2")
        ldap = {"url": slapd.url, "userdn": slapd.people, "userattr": "uid"}
        for kind, config in {"github": {"organization": "acme"}, "ldap": ldap}.items():
            self.expect(self.server.write(f"sys/auth/{kind}", {"type": kind}), 204)
            self.assertLess(self.server.write(f"auth/{kind}/config", config).status, 300)
        for name in ("ann", "ops"):
            policy = f'path "secret/data/{name}/{{{{identity.entity.name}}}}" {{ capabilities = ["create", "read"] }}'
            self.expect(self.server.write(f"sys/policies/acl/{name}", {"policy": policy}), 204)
        run_example(self.server, "concepts/identity.md", "One person with several logins", self.fresh())

        monday = self.server.write("auth/github/login", {"token": ann.token}, token="").json()["auth"]
        tuesday = self.server.write("auth/ldap/login/ann", {"password": "hunter2"}, token="").json()["auth"]
        entity = self.server.read("identity/entity/name/ann").data()["id"]
        for auth in (monday, tuesday):
            self.assertEqual((auth["entity_id"], auth["policies"]), (entity, ["ann", "default", "ops"]))
        secret = {"data": {"note": "from Monday"}}
        self.expect(self.server.write("secret/data/ops/ann", secret, token=monday["client_token"]), 200)
        read = self.server.read("secret/data/ops/ann", token=tuesday["client_token"])
        self.assertEqual(read.data()["data"], secret["data"])
