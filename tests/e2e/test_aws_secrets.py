"""The AWS secrets engine against moto: beside Vault, through its clients, and while AWS misbehaves."""

import base64
import concurrent.futures
import json
import pathlib
import urllib.parse

import botocore.exceptions
import hvac

import comparison
from aws_account import FULL_USER, MANAGED, OTHER_ROLE, ROLE, AccountCase, aws_error, calls, policy, signer
from cloud import Request, Response
from harness import Client, wait_for
from manual import run_example
from opentofu import OpenTofu
from oracles import Vault
from requests_of_aws_secrets import REQUESTS

ASSUMED = {"credential_type": "assumed_role", "role_arns": ROLE}
WEST = "https://sts.us-west-2.amazonaws.com"


def unknown(request: Request) -> Response:
    return aws_error(404, "NoSuchEntity", f"The user with name {request.form()['UserName']} cannot be found.")


def tries_new_key(old):
    return lambda request: calls("GetUser")(request) and signer(request)[0] != old["access_key"]


class AwsSecrets(AccountCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server_key = key = cls.user_with_key()[1]
        cls.server = cls.start_dev(AWS_ACCESS_KEY_ID=key["access_key"], AWS_SECRET_ACCESS_KEY=key["secret_key"])

    def logs_on_failure(self):
        return [("the end of the server's log", self.server.process.output()[-3000:])]

    def role(self, body, **config):
        """Mounts an engine with one role, which has the mount's name. Returns that name and the role's path."""
        mount, _ = self.mount(self.server, **config)
        self.expect(self.server.write(f"{mount}/roles/{mount}", body), 204)
        return mount, f"{mount}/creds/{mount}"

    def lose_response(self, request):
        self.forward(request)
        return aws_error(500, "ServiceFailure")

    def revoke(self, issued):
        return self.server.write("sys/leases/revoke", {"lease_id": issued["lease_id"], "sync": True})

    def rotate(self, mount):
        """Rotates the root key, once the last attempt has been rolled back."""

        def finished():
            answer = self.server.write(f"{mount}/config/rotate-root")
            return None if b"not finished yet" in answer.body else answer

        return wait_for("the last rotation to end", finished)

    def test_answers_are_those_of_vault(self):
        pair = self.server, self.start_vault()
        for server in pair:
            key = self.user_with_key()[1]
            words = {"ROOT_ID": key["access_key"], "ROOT_SECRET": key["secret_key"]}
            comparison.KEPT[server.address] = words | {"STATIC_USER": self.new_user(), "OTHER_USER": self.new_user()}
        self.compare("aws_secrets", REQUESTS, pair)

    def test_the_examples_of_the_manual_issue_keys_that_work(self):
        page, folder, (_, key) = "secrets/aws.md", pathlib.Path(self.fresh()), self.user_with_key()
        (folder / "access-key").write_text(key["access_key"])
        (folder / "secret-key").write_text(key["secret_key"])
        server = self.start_dev()
        run_example(server, page, "Set-up", folder)
        wait_for("the first key to be deleted", lambda: not self.works(key))
        for heading, replace in [
            ("Example", {"arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess": MANAGED}),
            ("Static roles", {"username=billing": f"username={self.new_user()}"}),
        ]:
            rows = map(str.split, run_example(server, page, heading, folder, replace=replace).splitlines())
            shown = dict(row for row in rows if len(row) == 2)
            self.assertTrue(self.works({name: shown[name] for name in key}), heading)
        self.assertEqual(len(self.users("reports")), 1)

    def test_hvac_gets_a_user_with_the_roles_permissions_until_its_lease_ends(self):
        client = hvac.Client(self.server.address, self.server.token)
        mount, key = self.user_with_key()
        client.sys.enable_secrets_engine("aws", mount)
        aws = client.secrets.aws
        aws.configure_root_iam_credentials(**key, mount_point=mount)
        aws.configure_lease("10m", "1h", mount_point=mount)
        document = FULL_USER["policy_document"]
        aws.create_or_update_role(mount, "iam_user", document, iam_tags=["team=a b"], mount_point=mount)
        more = {"user_path": "/apps/", "iam_groups": "readers", "permissions_boundary_arn": MANAGED}
        client.write_data(f"{mount}/roles/{mount}", data=more)
        self.assertEqual(aws.list_roles(mount)["data"]["keys"], [mount])
        issued = aws.generate_credentials(mount, mount_point=mount)
        [name] = self.users(mount)
        user = self.iam.get_user(UserName=name)["User"]
        self.assertEqual((user["Path"], user["Tags"]), ("/apps/", [{"Key": "team", "Value": "a b"}]))
        self.assertEqual(self.sent("CreateUser")[0].form()["PermissionsBoundary"], MANAGED)
        iam = self.client("iam", issued["data"])
        for allowed in (iam.list_roles, iam.list_groups, iam.list_users):
            allowed()
        self.assertRaises(botocore.exceptions.ClientError, iam.list_account_aliases)
        self.assertEqual(client.sys.renew_lease(issued["lease_id"], 1200)["lease_duration"], 1200)
        aws.rotate_root_iam_credentials(mount)
        aws.delete_role(mount, mount)
        client.sys.disable_secrets_engine(mount)
        wait_for("the user to be deleted", lambda: not self.users(mount))
        self.assertFalse(self.works(issued["data"]))

    def test_the_vault_cli_gets_a_session_that_its_groups_limit(self):
        cli = Client(Vault().program(), self.server, self.folder)
        mount, key = self.user_with_key()
        cli.ok("secrets", "enable", f"-path={mount}", "aws")
        cli.ok("write", f"{mount}/config/root", "region=eu-west-1", *(f"{name}={key[name]}" for name in key))
        fields = ["iam_groups=readers", f"policy_arns={MANAGED}", "session_tags=a=b", "session_tags=c=d e"]
        fields += ["credential_type=assumed_role", f"role_arns={ROLE}", "external_id=ex", "policy_document=-"]
        cli.ok("write", f"{mount}/roles/r", *fields, stdin=policy("s3:*"))
        issued = cli.json("write", f"{mount}/sts/r", "ttl=20m")
        self.assertTrue(self.works(issued["data"]))
        [request] = self.sent("AssumeRole")
        self.assertEqual((request.host, signer(request)[2]), ("sts.eu-west-1.amazonaws.com", "eu-west-1"))
        form = request.form()
        actions = [statement["Action"] for statement in json.loads(form.pop("Policy"))["Statement"]]
        self.assertEqual(actions, [["iam:ListUsers"], ["s3:*"]])
        self.assertRegex(form.pop("RoleSessionName"), r"^vault-\w+-r-\d{10}-\w{20}$")
        tags = {"1.Key": "a", "1.Value": "b", "2.Key": "c", "2.Value": "d e"}
        expected = {"Action": "AssumeRole", "Version": "2011-06-15", "RoleArn": ROLE, "DurationSeconds": "1200"}
        expected |= {"ExternalId": "ex", "PolicyArns.member.1.arn": MANAGED}
        self.assertEqual(form, expected | {f"Tags.member.{name}": value for name, value in tags.items()})

    def test_terraform_manages_the_engine_without_drift(self):
        user = self.new_user()
        tofu = OpenTofu(self.server, self.folder, "terraform_aws_secrets", user=user, **self.user_with_key()[1])
        for number in (1, 2):
            tofu.apply(round=number)
            for role in ("terraformed", "assumed"):
                self.assertTrue(self.works(self.expect(self.server.read(f"terraform/creds/{role}"), 200).data()))
        self.assertTrue(self.works(tofu.output("static")))
        tofu.destroy()
        wait_for("the users and keys to be deleted", lambda: not self.users("terraformed") and not self.keys(user))

    def test_a_group_policy_that_iam_has_percent_encoded_is_decoded(self):
        _, path = self.role(ASSUMED | {"iam_groups": "readers"})
        document = f"<PolicyDocument>{urllib.parse.quote(policy('s3:a+b'))}</PolicyDocument>"
        body = (
            f"<GetGroupPolicyResponse><GetGroupPolicyResult>{document}</GetGroupPolicyResult></GetGroupPolicyResponse>"
        )
        self.inject(calls("GetGroupPolicy"), Response(200, body))
        self.expect(self.server.read(path), 200)
        self.assertEqual(json.loads(self.sent("AssumeRole")[0].form()["Policy"]), json.loads(policy("s3:a+b")))

    def test_throttling_and_a_user_that_iam_does_not_know_yet_are_waited_out(self):
        mount, path = self.role(FULL_USER)
        faults = [self.inject(calls("CreateUser"), aws_error(400, "Throttling"), 2)]
        faults += [self.inject(calls(action), unknown) for action in ("AttachUserPolicy", "CreateAccessKey")]
        faults += [self.inject(calls("PutUserPolicy"), aws_error(409, "ConcurrentModification"))]
        issued = self.expect(self.server.read(path), 200).json()
        self.assertEqual([fault.times for fault in faults], [0] * 4)
        self.assertTrue(self.works(issued["data"]))
        # A revocation that believed this would leave the key working.
        self.inject(calls("ListAccessKeys"), unknown, 1000)
        self.assertIn(b"will be retried", self.revoke(issued).body)
        self.faults.clear()
        self.expect(self.revoke(issued), 204)
        self.assertEqual(self.users(mount), [])

    def test_a_user_is_not_taken_for_deleted_while_the_mount_uses_another_account(self):
        mount, path = self.role(FULL_USER)
        issued = self.expect(self.server.read(path), 200).json()
        stranger = self.new_user(self.other_iam)
        self.other_iam.put_user_policy(UserName=stranger, PolicyName="all", PolicyDocument=policy("*"))
        key = self.other_iam.create_access_key(UserName=stranger)["AccessKey"]
        elsewhere = {"access_key": key["AccessKeyId"], "secret_key": key["SecretAccessKey"]}
        self.expect(self.server.write(f"{mount}/config/root", elsewhere), 204)
        self.assertIn(b"but the mount now uses", self.revoke(issued).body)
        self.expect(self.server.write(f"{mount}/config/root", self.user_with_key()[1]), 204)
        self.expect(self.revoke(issued), 204)
        self.assertEqual(self.users(mount), [])

    def test_revocation_follows_pages_and_removes_what_the_user_has_given_itself(self):
        mount, path = self.role(FULL_USER)
        self.iam.put_user_policy(UserName=mount, PolicyName="more", PolicyDocument=policy("iam:*"))
        issued = self.expect(self.server.read(path), 200).json()
        [user] = self.users(mount)
        self.iam.create_login_profile(UserName=user, Password="correct horse")
        ssh_key = self.iam.upload_ssh_public_key(UserName=user, SSHPublicKeyBody="ssh-rsa AAAA")["SSHPublicKey"]

        def first_page(request):
            action = request.form()["Action"]
            # moto lacks this listing, so its first page is the last.
            is_last = action == "ListServiceSpecificCredentials"
            page = "" if is_last else "<IsTruncated>true</IsTruncated><Marker>0</Marker>"
            return Response(200, f"<{action}Response><{action}Result>{page}</{action}Result></{action}Response>")

        self.inject(lambda it: calls("List")(it) and it.form().get("Marker") != "0", first_page, 1000)
        self.inject(lambda it: it.form()["Action"] == "DeleteUser", aws_error(409, "DeleteConflict"))
        self.expect(self.revoke(issued), 204)
        self.assertEqual(self.users(mount), [])
        self.assertTrue(self.sent("DeleteLoginProfile") and self.sent("DeleteAccessKey"))
        self.assertTrue(self.sent("DeleteSSHPublicKey", SSHPublicKeyId=ssh_key["SSHPublicKeyId"]))

    def test_a_failed_creation_deletes_its_own_user_and_no_other(self):
        mount, path = self.role(FULL_USER)

        def taken(request):
            self.iam.create_user(UserName=request.form()["UserName"])
            return self.forward(request)

        self.inject(calls("CreateUser"), taken)
        self.assertIn(b"EntityAlreadyExists", self.expect(self.server.read(path), 400).body)
        others = self.users(mount)
        self.inject(calls("CreateUser"), self.lose_response)
        self.expect(self.server.read(path), 503)
        self.inject(calls("AddUserToGroup"), aws_error(403, "AccessDenied"))
        self.expect(self.server.read(path), 400)
        self.assertEqual(len(self.sent("CreateUser", UserName=f"-{mount}-")), 3)
        wait_for("the rollbacks", lambda: self.users(mount) == others)
        self.assertEqual(self.sent("ListAccessKeys", UserName=others[0]), [])

    def test_a_template_without_randomness_names_sessions_but_no_users(self):
        mount, path = self.role(FULL_USER)
        written = self.server.write(f"{mount}/config/root", {"username_template": "ci-{{.PolicyName}}"})
        self.assertIn("a different name each time", self.expect(written, 200).json()["warnings"][0])
        self.assertIn(b"a different name each time", self.expect(self.server.read(path), 500).body)
        self.expect(self.server.write(f"{mount}/roles/r", ASSUMED), 204)
        self.assertRegex(self.expect(self.server.read(f"{mount}/sts/r"), 200).data()["arn"], "/ci-r$")

    def test_a_hanging_call_holds_up_no_other_request(self):
        mount, path = self.role(FULL_USER)
        hold = self.internet.hold(calls("CreateAccessKey"))
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            held = pool.submit(self.server.read, path)
            try:
                hold.wait()
                self.expect(self.server.read(path), 200)
                self.expect(self.server.write(f"{mount}/roles/{mount}", {"policy_document": ""}), 204)
            finally:
                hold.release()
            # The held user has the policy that the role has lost meanwhile.
            self.expect(held.result(), 503)
        wait_for("the held user to be deleted", lambda: len(self.users(mount)) == 1)

    def test_sts_falls_back_to_the_next_region_unless_it_refuses_the_request(self):
        _, path = self.role(ASSUMED, sts_fallback_endpoints=WEST, sts_fallback_regions="us-west-2", max_retries=0)
        self.inject(calls("AssumeRole"), aws_error(403, "AccessDenied"))
        self.expect(self.server.read(path), 400)
        self.inject(calls("AssumeRole"), aws_error(503, "ServiceUnavailable"))
        for _ in range(2):
            self.expect(self.server.read(path), 200)
        regions = [(request.host.split(".")[1], signer(request)[2]) for request in self.sent("AssumeRole")]
        self.assertEqual(regions, [("us-east-1",) * 2] * 2 + [("us-west-2",) * 2] * 2)

    def test_federation_needs_no_key(self):
        # With its checks on, moto cannot take the unsigned request for the exchange.
        self.verify_signatures(False)
        self.addCleanup(self.verify_signatures, True)
        config = {"access_key": "", "secret_key": "", "identity_token_audience": "sts.example", "role_arn": ROLE}
        mount, path = self.role(FULL_USER, **config)
        self.expect(self.revoke(self.expect(self.server.read(path), 200).json()), 204)
        self.assertEqual(self.users(mount), [])
        [exchange] = self.sent("AssumeRoleWithWebIdentity")
        claims = json.loads(base64.urlsafe_b64decode(exchange.form()["WebIdentityToken"].split(".")[1] + "=="))
        self.assertEqual(exchange.form()["RoleArn"], ROLE)
        self.assertIn("sts.example", claims["aud"])
        self.assertRegex(signer(self.sent("CreateUser")[0])[0], "^ASIA")

    def test_the_servers_own_identity_stays_in_the_root_namespace_and_needs_sudo_to_be_redirected(self):
        self.expect(self.server.write("sys/namespaces/team"), 200)
        for namespace in ("", "team/"):
            self.expect(self.server.write(f"{namespace}sys/mounts/ambient", {"type": "aws"}), 204)
            self.expect(self.server.write(f"{namespace}ambient/roles/r", ASSUMED), 204)
        self.assertIn(b"root namespace", self.expect(self.server.read("team/ambient/sts/r"), 400).body)
        self.assertEqual(self.sent("AssumeRole"), [])
        self.expect(self.server.read("ambient/sts/r"), 200)
        self.assertEqual(signer(self.sent("AssumeRole")[0])[0], self.server_key["access_key"])
        key = self.user_with_key()[1]
        self.expect(self.server.write("team/ambient/config/root", key), 204)
        self.expect(self.server.read("team/ambient/sts/r"), 200)

        rules = {"policy": 'path "ambient/*" { capabilities = ["create", "update"] }'}
        self.expect(self.server.write("sys/policies/acl/ambient", rules), 204)
        token = self.server.write("auth/token/create", {"policies": ["ambient"]}).json()["auth"]["client_token"]
        for body, status in [
            ({"iam_endpoint": WEST}, 403),
            ({"sts_fallback_endpoints": WEST, "sts_fallback_regions": "us-west-2"}, 403),
            (key | {"sts_endpoint": WEST}, 204),
            ({"access_key": ""}, 403),
        ]:
            self.expect(self.server.write("ambient/config/root", body, token=token), status)
        self.expect(self.server.write("ambient/config/root", {"access_key": ""}), 204)

    def test_a_static_role_cannot_take_over_the_user_of_the_servers_key(self):
        self.expect(self.server.write("sys/mounts/keyless", {"type": "aws"}), 204)
        user = self.client("iam", self.server_key).get_user()["User"]["UserName"]
        answer = self.server.write("keyless/static-roles/own", {"username": user, "rotation_period": "1h"})
        self.assertIn(b"the engine itself uses", self.expect(answer, 400).body)
        self.assertEqual(self.keys(user), {self.server_key["access_key"]})
        other = {"username": self.new_user(), "rotation_period": "1h"}
        self.expect(self.server.write("keyless/static-roles/other", other), 200)

    def test_root_rotation_waits_for_the_new_key_and_then_deletes_the_old_one(self):
        mount, old = self.mount(self.server)
        fault = self.inject(tries_new_key(old), aws_error(403, "InvalidClientTokenId"), 2)
        first = self.expect(self.rotate(mount), 200).data()["access_key"]
        self.assertEqual(fault.times, 0)
        second = self.expect(self.rotate(mount), 200).data()["access_key"]
        self.assertNotEqual(first, second)
        wait_for("the old keys to be deleted", lambda: self.keys(mount) == {second})
        self.assertIn(b"replaced by a rotation", self.expect(self.server.write(f"{mount}/config/root", old), 400).body)
        stale = self.server.write(f"{mount}/config/root", old | {"access_key": second})
        self.assertIn("secret_key was not stored", self.expect(stale, 200).json()["warnings"][0])
        self.expect(self.rotate(mount), 200)

    def test_a_failed_root_rotation_keeps_the_old_key_and_other_peoples_keys(self):
        mount, old = self.mount(self.server)
        only_old = {old["access_key"]}
        for matches, answer, status in [
            (tries_new_key(old), aws_error(403, "AccessDenied"), 500),
            (calls("CreateAccessKey"), self.lose_response, 503),
        ]:
            self.inject(matches, answer)
            self.expect(self.rotate(mount), status)
            wait_for("the new key to be deleted", lambda: self.keys(mount) == only_old)
        other = self.new_key(mount)["access_key"]
        for _ in range(2):
            self.assertIn(b"LimitExceeded", self.expect(self.rotate(mount), 500).body)
        self.assertEqual(self.keys(mount), only_old | {other})
        self.assertEqual(self.server.read(f"{mount}/config/root").data()["access_key"], old["access_key"])

    def test_a_static_role_makes_room_and_deletes_only_its_own_key_at_the_end(self):
        mount, _ = self.mount(self.server)
        user = self.new_user()
        _, newer = (self.new_key(user)["access_key"] for _ in range(2))
        role = {"username": user, "rotation_period": "1h"}
        self.inject(calls("CreateAccessKey"), aws_error(409, "LimitExceeded"))
        self.expect(self.server.write(f"{mount}/static-roles/app", role), 200)
        key = self.server.read(f"{mount}/static-creds/app").data()
        self.assertTrue(self.works(key))
        self.assertEqual(self.keys(user), {newer, key["access_key"]})
        for username, reason in [(user, b"already belongs"), (mount, b"the engine itself uses")]:
            refused = self.server.write(f"{mount}/static-roles/second", role | {"username": username})
            self.assertIn(reason, self.expect(refused, 400).body)
        self.expect(self.server.delete(f"{mount}/static-roles/app"), 204)
        self.expect(self.server.delete(f"sys/mounts/{mount}"), 204)
        wait_for("the role's key to be deleted", lambda: self.keys(user) == {newer})

    def test_a_static_role_reaches_another_account(self):
        mount, _ = self.mount(self.server)
        user, path = self.new_user(self.other_iam), f"{mount}/static-roles/app"
        role = {"username": user, "rotation_period": "1h", "assume_role_arn": OTHER_ROLE, "external_id": "ex"}
        self.assertIn(b"assume_role_session_name", self.expect(self.server.write(path, role), 400).body)
        self.expect(self.server.write(path, role | {"assume_role_session_name": "rotation"}), 200)
        self.assertTrue(self.sent("AssumeRole", RoleArn=OTHER_ROLE, RoleSessionName="rotation", ExternalId="ex"))
        key = self.server.read(f"{mount}/static-creds/app").data()["access_key"]
        self.assertEqual(self.keys(user, self.other_iam), {key})
        self.assertIn(b"NoSuchEntity", self.expect(self.server.write(path, {"assume_role_arn": ""}), 500).body)
        self.expect(self.server.delete(path), 204)
        wait_for("the role's key to be deleted", lambda: not self.keys(user, self.other_iam))
