"""An administrator enables and configures engines and auth methods through the generated screens."""

import json
import re
import urllib.parse

from playwright.sync_api import expect

import browser

# A well-formed token, which is stored and never used.
REVIEWER = "eyJhbGciOiJSUzI1NiJ9.e30.c2lnbmF0dXJl"


class MountsCase(browser.BrowserCase):
    def go(self, path):
        """Goes to a screen without loading the page again."""
        self.page.evaluate(
            "(to) => { history.pushState(null, '', to); dispatchEvent(new PopStateEvent('popstate')); }", f"/ui{path}"
        )

    def heading(self, name):
        expect(self.page.get_by_role("heading", level=1)).to_have_text(name)

    def fill(self, **fields):
        for name, text in fields.items():
            self.field(name.replace("_", " ")).fill(text)

    def crumb(self, name):
        self.page.get_by_role("navigation", name="Breadcrumbs").get_by_text(name, exact=True).click()

    def save(self, button="Save"):
        self.button(button).click()
        expect(self.link("Edit")).to_be_visible()

    def enable(self, noun, kind, path):
        self.link(f"Enable {noun}").click()
        self.page.get_by_role("radio", name=re.compile(f"^{kind}")).check()
        self.field("Path").fill(path)
        self.button("Enable").click()

    def stored(self, path):
        return self.expect(self.server.read(path), 200).data()

    def put(self, path, body):
        answer = self.server.write(path, body)
        self.assertLess(answer.status, 300, answer)


class Administrator(MountsCase):
    def test_webhook_is_created_and_edited_in_the_generated_forms(self):
        path = "sys/webhooks/endpoints/deploys"
        self.addCleanup(self.server.delete, path)
        self.sign_in("/manage/sys/webhooks/config?edit=true")
        self.field("Allowed hosts").fill("http://127.0.0.1:1")
        self.save()
        self.go("/manage/sys/webhooks/endpoints?new=true")
        self.fill(Name="deploys", URL="http://127.0.0.1:1/a", Event_types="webhook/test")
        self.save("Create")
        self.see("Signing secret")
        before = self.stored(path)
        self.go(f"/manage/{path}?edit=true")
        self.field("Expiry lead time").fill("1h")
        self.save()
        self.assertEqual(self.stored(path), before | {"expiry_lead_time": 3600})
        self.go(f"/manage/{path}/status")
        self.page.get_by_text("Off, zero or empty").click()
        self.see("Pending")

    def test_auth_methods_are_enabled_and_configured(self):
        self.sign_in("/auth")
        self.enable("auth method", "Userpass", "staff é")
        self.link("Users").click()
        self.link("New user").click()
        self.fill(Username="ada", Password="first-secret", Token_policies="dev, ops", Token_TTL="90m")
        expect(self.field("Password")).to_have_class("masked")
        self.check_screen("mounts-new-user")
        self.save("Create")
        self.see("1h 30m")
        self.link("Edit").click()
        self.fill(Token_TTL="2h")
        self.save()
        self.crumb("users")
        self.link("New user").click()
        self.fill(Username="ADA", Password="second-secret")
        self.button("Create").click()
        self.see("exists already")
        login = self.server.write("auth/staff%20%C3%A9/login/ada", {"password": "first-secret"}, token="")
        auth = self.expect(login, 200).json()["auth"]
        self.assertEqual((auth["policies"], auth["lease_duration"]), (["default", "dev", "ops"], 7200))

        self.page.once("dialog", lambda dialog: dialog.accept())
        self.crumb("Auth methods")
        self.enable("auth method", "AppRole", "machines")
        self.link("Roles").click()
        self.link("New role").click()
        self.fill(Role_name="ci")
        self.save("Create")
        self.link("Secret ID").click()
        self.button("Run").click()
        self.button("Copy Secret ID").click()
        secret_id = self.clipboard()
        self.assertNotIn(secret_id, self.page.content())
        self.crumb("ci")
        self.link("Role ID").click()
        self.button("Copy Role ID").click()
        self.put("auth/machines/login", {"role_id": self.clipboard(), "secret_id": secret_id})

    def test_an_edit_changes_only_its_field(self):
        self.put("sys/mounts/forms-pki", {"type": "pki"})
        self.put("forms-pki/roles/web", {"allowed_domains": "a.test", "key_type": "ec", "allow_localhost": False})
        before = self.stored("forms-pki/roles/web")
        self.sign_in("/manage/forms-pki/roles/web?edit=true")
        self.fill(TTL="1h")
        self.save()
        self.assertEqual(self.stored("forms-pki/roles/web"), {**before, "ttl": 3600})

        self.go("/secrets")
        self.enable("secrets engine", "Database", "forms-db")
        self.link("Connections").click()
        self.link("New connection").click()
        url = "postgresql://admin:inline-secret@db.invalid/app"
        self.fill(Name="main", Plugin_name="postgresql-database-plugin", Connection_URL=url)
        self.field("Verify connection").uncheck()
        self.save("Create")
        self.assertNotIn("inline-secret", self.page.content())
        self.link("Edit").click()
        masked = self.field("Connection URL").input_value()
        self.fill(Allowed_roles="app", Connection_URL=f"{masked}2")
        self.button("Save").click()
        self.see("in place of its password")
        self.fill(Connection_URL=masked)
        with self.page.expect_request(lambda request: request.method == "POST" and "/config/" in request.url) as sent:
            self.save()
        self.assertEqual(sent.value.post_data_json, {"allowed_roles": ["app"]})
        self.assertEqual(self.stored("forms-db/config/main")["allowed_roles"], ["app"])


class Thoroughly(MountsCase):
    def test_slowly_a_mount_is_tuned_moved_and_disabled(self):
        self.sign_in("/secrets?new=true")
        self.field("Path").fill("forms-kv")
        self.check_screen("mounts-enable")
        self.button("Enable").click()
        self.see("Enabled kv")
        self.go("/secrets")
        self.button("Actions for forms-kv/").click()
        self.check_screen("mounts-list")
        self.link("Tune").click()
        self.fill(Description="<b>Team</b>", Default_lease_TTL="2h")
        self.check_screen("mounts-tune")
        self.button("Save").click()
        self.see("<b>Team</b>")
        self.button("Actions for forms-kv/").click()
        self.button("Move").click()
        self.fill(New_path="forms-moved")
        self.confirm("Move")
        mount = self.stored("sys/mounts/forms-moved")
        config = (mount["options"], mount["config"]["default_lease_ttl"], mount["config"]["max_lease_ttl"])
        self.assertEqual(config, ({"version": "2"}, 7200, 0))
        self.button("Actions for forms-moved/").click()
        self.button("Disable").click()
        self.confirm("Disable", typed="forms-moved")
        self.assertNotIn("forms-moved/", self.stored("sys/mounts"))

    def test_slowly_a_replacing_write_keeps_the_other_fields(self):
        for kind in ("pki", "ssh", "rabbitmq", "aws"):
            self.put(f"sys/mounts/keep-{kind}", {"type": kind})
        for kind in ("ldap", "okta", "jwt", "kubernetes"):
            self.put(f"sys/auth/keep-{kind}", {"type": kind})
        self.addCleanup(self.server.delete, "sys/config/cors")
        ssh = {"key_type": "ca", "allow_user_certificates": True, "allowed_user_key_lengths": {"rsa": [2048]}}
        vhosts = json.dumps({"/": {"configure": "", "write": ".*", "read": ".*"}})
        cors = {"allowed_origins": "https://a.test", "allowed_headers": "X-Mine"}
        quota = {"path": "keep-ssh/", "rate": 9, "interval": "2m", "block_interval": "1m"}
        pods = {
            "bound_service_account_names": "app",
            "bound_service_account_namespaces": "a",
            "bound_service_account_namespace_selector": json.dumps({"matchLabels": {"team": "a"}}),
        }
        rows = [
            ("auth/keep-kubernetes/role/r", pods, "Token TTL", "1m", {"token_ttl": 60}),
            ("keep-pki/roles/r", {"key_type": "ec", "ou": "a", "require_cn": False}, "TTL", "1m", {"ttl": 60}),
            ("keep-ssh/roles/ca", {**ssh, "default_extensions": {"permit-pty": ""}}, "TTL", "1m", {"ttl": 60}),
            ("keep-rabbitmq/roles/r", {"vhosts": vhosts}, "Tags", "management", {"tags": "management"}),
            ("keep-rabbitmq/config/lease", {"max_ttl": 600}, "TTL", "1m", {"ttl": 60}),
            ("keep-aws/config/lease", {"lease": "1h", "lease_max": "9h"}, "Lease", "2h", {"lease": "2h0m0s"}),
            ("auth/keep-ldap/users/u", {"groups": "a,b"}, "Policies", "p", {"policies": ["p"]}),
            ("auth/keep-okta/users/u", {"groups": "a,b"}, "Policies", "p", {"policies": ["p"]}),
            ("sys/quotas/rate-limit/keep", quota, "Rate", "5.5", {"rate": 5.5}),
            ("sys/config/cors", cors, "Allowed origins", "https://b.test", {"allowed_origins": ["https://b.test"]}),
        ]
        # Without `patch`, the PKI role is written whole too.
        self.sign_in(token=self.token_with("no-patch", 'path "*" { capabilities = ["read", "update", "sudo"] }'))
        for path, body, label, text, change in rows:
            self.put(path, body)
            before = self.stored(path)
            self.go(f"/manage/{path}?edit=true")
            self.field(label).fill(text)
            self.save()
            self.assertEqual(self.stored(path), {**before, **change}, path)

        self.put("sys/mounts/keep-transit", {"type": "transit"})
        self.put("keep-transit/keys/k", {"type": "ecdsa-p256"})
        key = self.stored("keep-transit/keys/k")["keys"]["1"]["public_key"]
        path = "auth/keep-jwt/config"
        self.put(path, {"jwt_validation_pubkeys": [key], "bound_issuer": "us"})
        before = self.stored(path)
        self.go(f"/manage/{path}?edit=true")
        self.fill(Default_role="ci")
        self.check_screen("mounts-jwt-config")
        self.button("Save").click()
        self.confirm("Save anyway")
        expect(self.link("Edit")).to_be_visible()
        self.assertEqual(self.stored(path), {**before, "default_role": "ci"})

    def test_slowly_a_write_that_would_clear_a_secret_asks_first(self):
        self.put("sys/auth/clear-kubernetes", {"type": "kubernetes"})
        self.sign_in()
        path = "auth/clear-kubernetes/config"
        outside = {"kubernetes_host": "https://k.invalid", "disable_local_ca_jwt": True}
        self.put(path, {**outside, "token_reviewer_jwt": REVIEWER})
        self.go(f"/manage/{path}?edit=true")
        self.fill(Kubernetes_host="https://l.invalid")
        self.button("Save").click()
        self.see("stored in Token reviewer JWT is removed")
        self.button("Cancel").click()
        self.see("Nothing was saved")
        self.assertTrue(self.stored(path)["token_reviewer_jwt_set"])

    def test_slowly_a_limited_token_is_told_why_in_its_namespace(self):
        self.put("sys/namespaces/forms", {})
        self.put("forms/sys/mounts/otp", {"type": "totp"})
        self.put("forms/sys/mounts/ca", {"type": "pki"})
        self.put("forms/ca/roles/web", {})
        policy = """path "forms/ca/roles/*" { capabilities = ["read", "list"] }
            path "forms/sys/capabilities-self" { capabilities = ["update"] }
            path "forms/otp/*" { capabilities = ["read", "list", "create", "update", "delete"] }"""
        self.sign_in(token=self.token_with("forms-limited", policy))
        self.go("/manage/ca/?namespace=forms")
        self.see("on ca/config/urls")
        self.link("Roles").click()
        self.link("web").click()
        expect(self.button("Edit")).to_have_attribute("title", re.compile("Your token needs"))
        self.check_screen("mounts-limited")

        self.go("/manage/otp/keys/?namespace=forms&new=true")
        self.fill(Name="k", Issuer="Us", Account_name="me")
        self.field("Generate").check()
        self.button("Create").click()
        self.button("Copy URL").click()
        self.assertIn("otpauth://", self.clipboard())
        self.check_screen("mounts-shown-once")
        self.button("Delete").click()
        self.confirm("Delete", typed="k")
        self.see("There are no keys yet")

    def test_slowly_a_ca_is_made_through_actions(self):
        self.put("sys/mounts/acts", {"type": "pki"})
        self.put("acts/roles/web", {"allow_any_name": True, "key_type": "ec", "ttl": "1h"})
        self.sign_in("/manage/acts/")
        self.link("Generate root").click()
        self.fill(Exported="internal", Common_name="Root", Key_type="ec")
        self.button("Run").click()
        self.confirm("Run")
        self.see("BEGIN CERTIFICATE")
        self.go("/manage/acts/roles/web")
        self.link("Issue").click()
        self.fill(Common_name="a.test")
        self.button("Run").click()
        expect(self.button("Reveal Private key")).to_be_visible()
        self.assertNotIn("PRIVATE KEY-----", self.page.content())
        self.check_screen("mounts-action")
        self.go("/manage/acts/root")
        self.button("Run").click()
        self.confirm("Run", typed="acts/root")
        self.assertEqual(self.server.list("acts/issuers").status, 404)

    def test_slowly_the_explorer_leads_to_the_oidc_provider(self):
        self.sign_in("/explorer")
        self.field("Filter routes").fill("identity/oidc/c")
        self.check_screen("mounts-explorer")
        self.link("identity/oidc/client").click()
        self.link("New client").click()
        self.fill(Name="wiki", Redirect_URIs="https://wiki.test/back")
        self.save("Create")
        self.assertNotIn(self.stored("identity/oidc/client/wiki")["client_secret"], self.page.content())
        self.check_screen("mounts-oidc-client")


class EveryType(MountsCase):
    """Enables every type that the server has, and opens whatever its overview leads to."""

    def test_slowly_every_secrets_engine_has_its_screens(self):
        self.walk("secret", "sys/mounts/", "")

    def test_slowly_every_auth_method_has_its_screens(self):
        self.walk("auth", "sys/auth/", "auth/")

    def walk(self, table, mounts, prefix):
        kinds = self.server.read("sys/internal/specs/openapi?mount=cubbyhole").json()["x-strongroom-mountTypes"][table]
        self.assertGreater(len(kinds), 10)
        self.sign_in("/auth")
        self.heading("Auth methods")
        requests = []
        self.page.on("request", lambda request: requests.append((request.method, request.url)))
        for kind in kinds:
            base = f"{prefix}every-{kind}/"
            # Version 1 of kv has nothing to configure.
            self.put(f"{mounts}every-{kind}", {"type": kind, "options": {"version": "2"} if kind == "kv" else {}})
            self.go(f"/manage/{base}")
            self.heading(base)
            self.check_screen(f"every-{table}-{kind}")
            waiting = self.links(".route-tile > a")
            self.assertTrue(waiting, kind)
            paths = self.server.read(f"sys/internal/specs/openapi?mount={base}").json()["paths"]
            acting = [path for path, item in paths.items() if item.get("x-strongroom-readIsAction")]
            acting = [re.sub(r"\{\w+\}", "x", path) for path in acting]
            waiting += [f"/manage{path}" for path in acting]
            while waiting:
                waiting += self.visit(waiting.pop())
            sent = {urllib.parse.urlsplit(url).path.removeprefix("/v1") for _, url in requests}
            self.assertFalse(sent & set(acting), kind)
            self.assertFalse([url for method, url in requests if method != "GET" and "capabilities-self" not in url])
            self.assertEqual(self.server.list(f"sys/leases/lookup/{base}").status, 404)

    def visit(self, path):
        """Checks a screen, and returns the address of its form for a new item."""
        self.page.evaluate("document.querySelector('h1').dataset.old = ''")
        self.go(path)
        expect(self.link("Cancel") if "new=true" in path else self.page.locator("h1:not([data-old])")).to_be_visible()
        expect(self.page.locator(".skeleton")).to_have_count(0)
        # The check of the Kubernetes engine rightly fails outside a pod.
        if (errors := self.page.get_by_role("alert").all_inner_texts()) and not path.endswith("/check"):
            self.problems.append(f"{path}: {errors}")
        self.page.evaluate("for (const folded of document.querySelectorAll('details')) folded.open = true")
        violations = self.page.evaluate(
            """async () => (await axe.run("main", { preload: false, resultTypes: ["violations"] })).violations
                .map(({ id }) => id)"""
        )
        self.problems += [f"{path}: {violation}" for violation in violations]
        return self.links("main a[href$='new=true']")

    def links(self, selector):
        return [link.get_attribute("href").removeprefix("/ui") for link in self.page.locator(selector).all()]
