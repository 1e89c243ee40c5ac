"""An account in moto that verifies signatures and permissions, for the tests of the AWS secrets engine."""

import dataclasses
import itertools
import json
import urllib.request
from collections.abc import Callable
from typing import Any

import boto3
import botocore.config
import botocore.exceptions

from aws import Aws
from cloud import CloudCase, Request, Response, forward_to
from harness import Server

ACCOUNT, OTHER_ACCOUNT = "123456789012", "210987654321"
ROLE = f"arn:aws:iam::{ACCOUNT}:role/deploy"
OTHER_ROLE = f"arn:aws:iam::{OTHER_ACCOUNT}:role/rotator"
MANAGED = f"arn:aws:iam::{ACCOUNT}:policy/managed"


def policy(*actions: str, **more: Any) -> str:
    statement = {"Effect": "Allow", "Action": list(actions), **(more or {"Resource": "*"})}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


# The actions that `docs/secrets/aws.md` asks for. Every engine in these tests has only these.
ENGINE_POLICY = policy(
    *(f"iam:{name}" for name in ("GetUser", "ListAccessKeys", "CreateAccessKey", "DeleteAccessKey")),
    "iam:GetAccessKeyLastUsed",
    *(f"iam:{name}" for name in ("CreateUser", "TagUser", "AttachUserPolicy", "PutUserPolicy", "AddUserToGroup")),
    *(f"iam:{name}" for name in ("ListAttachedUserPolicies", "ListUserPolicies", "ListGroupsForUser")),
    *(f"iam:{name}" for name in ("DetachUserPolicy", "DeleteUserPolicy", "RemoveUserFromGroup", "DeleteUser")),
    *(f"iam:{name}" for name in ("ListAttachedGroupPolicies", "ListGroupPolicies", "GetGroupPolicy")),
    *(f"sts:{name}" for name in ("AssumeRole", "GetFederationToken", "GetSessionToken")),
)

# A role that makes every call that the creation of an IAM user can make.
FULL_USER = {
    "credential_type": "iam_user",
    "policy_document": policy("iam:ListRoles"),
    "policy_arns": [MANAGED],
    "iam_groups": ["readers"],
    "iam_tags": {"team": "a b"},
    "permissions_boundary_arn": MANAGED,
}


def aws_error(status: int, code: str, message: str = "injected") -> Response:
    return Response(
        status, f"<ErrorResponse><Error><Code>{code}</Code><Message>{message}</Message></Error></ErrorResponse>"
    )


def calls(action: str, **parameters: str) -> Callable[[Request], bool]:
    """Matches the requests for an action whose parameters contain these texts."""
    wanted = {"Action": action, **parameters}
    return lambda request: all(text in request.form().get(name, "") for name, text in wanted.items())


def signer(request: Request) -> list[str]:
    """Returns the key ID, date, region and service of a request's signature."""
    return request.headers["Authorization"].split("Credential=")[1].split("/")[:4]


@dataclasses.dataclass
class Fault:
    """Answers in place of moto, so many times."""

    matches: Callable[[Request], bool]
    answer: Callable[[Request], Response]
    times: int


class AccountCase(CloudCase):
    """Serves AWS's host names from moto. The account has a role, a group and a managed policy."""

    faults: list[Fault]
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.moto = Aws(cls.folder)
        cls.addClassCleanup(cls.moto.process.kill)
        cls.session, cls.faults = boto3.Session(), []
        cls.forward = staticmethod(forward_to(cls.moto.url))
        cls.internet.serve("*.amazonaws.com", cls.answer)
        cls.iam = cls.other_iam = cls.client("iam", {"access_key": "setup", "secret_key": "setup"})
        cls.iam.create_policy(PolicyName="managed", PolicyDocument=policy("iam:ListGroups"))
        cls.iam.create_group(GroupName="empty")
        cls.iam.create_group(GroupName="readers")
        cls.iam.attach_group_policy(GroupName="readers", PolicyArn=MANAGED)
        cls.iam.put_group_policy(GroupName="readers", PolicyName="inline", PolicyDocument=policy("iam:ListUsers"))
        trust = policy("sts:AssumeRole", Principal={"AWS": "*"})
        cls.iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=trust)
        cls.iam.put_role_policy(RoleName="deploy", PolicyName="engine", PolicyDocument=ENGINE_POLICY)
        administrator = cls.user_with_key(policy("*"))[1]
        cls.iam = cls.client("iam", administrator)
        granted = cls.client("sts", administrator).assume_role(RoleArn=OTHER_ROLE, RoleSessionName="setup")
        names = {"access_key": "AccessKeyId", "secret_key": "SecretAccessKey", "session_token": "SessionToken"}
        cls.other_iam = cls.client("iam", {ours: granted["Credentials"][theirs] for ours, theirs in names.items()})
        cls.other_iam.create_role(RoleName="rotator", AssumeRolePolicyDocument=trust)
        cls.other_iam.put_role_policy(RoleName="rotator", PolicyName="all", PolicyDocument=policy("*"))
        cls.verify_signatures(True)

    def setUp(self) -> None:
        self.faults.clear()
        self.internet.requests.clear()

    @classmethod
    def verify_signatures(cls, is_on: bool) -> None:
        request = urllib.request.Request(f"{cls.moto.url}/moto-api/reset-auth", b"0" if is_on else b"inf")
        request.add_header("Content-Type", "text/plain")
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()

    @classmethod
    def answer(cls, request: Request) -> Response:
        for fault in cls.faults:
            if fault.times > 0 and fault.matches(request):
                fault.times -= 1
                return fault.answer(request)
        return cls.forward(request)

    def inject(self, matches: Callable[[Request], bool], answer: Any, times: int = 1) -> Fault:
        """Answers the next matching requests with a response, or with a function of the request."""
        self.faults.append(Fault(matches, answer if callable(answer) else lambda _: answer, times))
        return self.faults[-1]

    def sent(self, action: str, **parameters: str) -> list[Request]:
        return list(filter(calls(action, **parameters), self.internet.requests))

    @classmethod
    def client(cls, service: str, key: dict[str, str]) -> Any:
        """Returns a client of moto that signs with a key in the engine's format."""
        return cls.session.client(
            service,
            region_name="us-east-1",
            endpoint_url=cls.moto.url,
            aws_access_key_id=key["access_key"],
            aws_secret_access_key=key["secret_key"],
            aws_session_token=key.get("session_token"),
            config=botocore.config.Config(proxies={}),
        )

    @classmethod
    def new_user(cls, iam: Any = None) -> str:
        name = f"user{next(cls.numbers)}"
        (iam or cls.iam).create_user(UserName=name)
        return name

    @classmethod
    def new_key(cls, user: str) -> dict[str, str]:
        key = cls.iam.create_access_key(UserName=user)["AccessKey"]
        return {"access_key": key["AccessKeyId"], "secret_key": key["SecretAccessKey"]}

    @classmethod
    def user_with_key(cls, document: str = ENGINE_POLICY) -> tuple[str, dict[str, str]]:
        user = cls.new_user()
        cls.iam.put_user_policy(UserName=user, PolicyName="own", PolicyDocument=document)
        return user, cls.new_key(user)

    def keys(self, user: str, iam: Any = None) -> set[str]:
        listed = (iam or self.iam).list_access_keys(UserName=user)["AccessKeyMetadata"]
        return {key["AccessKeyId"] for key in listed}

    def users(self, role: str) -> list[str]:
        """Returns the IAM users that were created for a role."""
        return [user["UserName"] for user in self.iam.list_users()["Users"] if f"-{role}-" in user["UserName"]]

    def works(self, key: dict[str, str]) -> bool:
        try:
            self.client("sts", key).get_caller_identity()
        except botocore.exceptions.ClientError as error:
            self.assertEqual(error.response["Error"]["Code"], "InvalidClientTokenId")
            return False
        return True

    def mount(self, server: Server, **config: Any) -> tuple[str, dict[str, str]]:
        """Mounts an engine at the name of a new IAM user, and returns that name and the user's key."""
        user, key = self.user_with_key()
        self.expect(server.write(f"sys/mounts/{user}", {"type": "aws"}), 204)
        self.expect(server.write(f"{user}/config/root", key | config), 204)
        return user, key
