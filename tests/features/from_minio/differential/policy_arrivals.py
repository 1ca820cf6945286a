"""The ways in which policies reach BleepStore. MinIO always gets them by its admin API."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

from bleepstore.secret import Secret
from bleepstore_minio_compat.admin.body_encryption import PBKDF2_AES, SALT, BodyKey, derive
from botocore.exceptions import ClientError

from tests.features.from_minio.differential.compared_server import ROOT, Caller, ComparedServer
from tests.features.from_minio.differential.generated_policies import BUCKETS, EVERYTHING, NAMED, Policies
from tests.support.emulators import aws
from tests.support.query_calls import request_session
from tests.support.server import ServerProcess

CALLERS = {
    "user": Caller("ann", "secret-of-ann"),
    "key": Caller("key-of-ann", "secret-of-key"),
    "root-key": Caller("key-of-root", "secret-of-root-key"),
}
_ADMIN = "/minio/admin/v3"
_UNRELATED = {**EVERYTHING, "Action": ["s3:GetBucketTagging"], "Resource": ["arn:aws:s3:::unrelated"]}
_ONLY_MINIO = {"${aws:userid}": "${aws:username}"}
_KMS = {"MINIO_KMS_SECRET_KEY": "test:MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}
"""MinIO needs a key for uploads that ask for encryption."""


class Refused(Exception):
    """A server does not accept a policy."""


def document(policies: Policies, holder: str) -> dict[str, Any]:
    """A holder without statements gives no rights, and a key without statements narrows none."""
    neutral = _UNRELATED if holder in NAMED else EVERYTHING
    return {"Version": "2012-10-17", "Statement": policies.get(holder, [neutral])}


@cache
def _body_key() -> BodyKey:
    """The clients derive a key with Argon2, which would take most of the time of the test."""
    return derive(Secret(ROOT.secret_key), bytes(SALT), PBKDF2_AES)


def _put(server: ComparedServer, method: str, target: str, value: Any, *, encrypt: bool = False) -> None:
    body = json.dumps(value).encode()
    answer = server.send(ROOT, method, target, _body_key().encrypt(body) if encrypt else body)
    if answer.status >= 300:
        raise Refused(f"{target}: {answer.status} {answer.body.decode()[:400]}")


def _add_identities(server: ComparedServer) -> None:
    """Create the user, its group and the service accounts, as ``mc admin`` does."""
    user = CALLERS["user"]
    secret = {"secretKey": user.secret_key, "status": "enabled"}
    _put(server, "PUT", f"{_ADMIN}/add-user?accessKey={user.access_key}", secret, encrypt=True)
    _put(server, "PUT", f"{_ADMIN}/update-group-members", {"group": "team", "members": [user.access_key]})
    _put_named_policies(server, {})
    for names, holder in (("user,second", "ann&isGroup=false"), ("group", "team&isGroup=true")):
        server.as_root("PUT", f"{_ADMIN}/set-user-or-group-policy?policyName={names}&userOrGroup={holder}")
    for name, parent in (("key", user), ("root-key", ROOT)):
        keys = {"accessKey": CALLERS[name].access_key, "secretKey": CALLERS[name].secret_key}
        account = {**keys, "targetUser": parent.access_key}
        _put(server, "PUT", f"{_ADMIN}/add-service-account", account, encrypt=True)


def _put_named_policies(server: ComparedServer, policies: Policies) -> None:
    for holder in NAMED:
        _put(server, "PUT", f"{_ADMIN}/add-canned-policy?name={holder}", document(policies, holder))


def _put_key_policies(server: ComparedServer, policies: Policies) -> None:
    for holder in ("key", "root-key"):
        target = f"{_ADMIN}/update-service-account?accessKey={CALLERS[holder].access_key}"
        _put(server, "POST", target, {"newPolicy": document(policies, holder)}, encrypt=True)


def _put_bucket_policies(server: ComparedServer, policies: Policies) -> None:
    for bucket in BUCKETS:
        if bucket in policies:
            _put(server, "PUT", f"/{bucket}?policy", document(policies, bucket))
        else:
            server.as_root("DELETE", f"/{bucket}?policy")


def _put_all(server: ComparedServer, policies: Policies) -> None:
    _put_named_policies(server, policies)
    _put_key_policies(server, policies)
    _put_bucket_policies(server, policies)


def _sign_in(server: ComparedServer, policies: Policies, callers: set[str]) -> None:
    server.callers |= CALLERS
    if "session" in callers:
        with _refusals():
            keys = request_session(server.url, CALLERS["user"], *policies.get("session", ()))
        server.callers["session"] = Caller(keys.access_key, keys.secret_key, token=keys.token or "")


@contextmanager
def _refusals() -> Iterator[None]:
    try:
        yield
    except ClientError as error:
        raise Refused(str(error)) from None


class AdminCalls(ExitStack):
    """Both servers. BleepStore gets the policies as MinIO does."""

    callers: tuple[str, ...] = ("user", "key", "root-key", "session", "anonymous")
    avoided: Mapping[str, str] = {}
    """Texts that policies cannot have on this way, with their replacements."""
    has_encryption = True
    theirs: ComparedServer
    ours: ComparedServer

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self._folder = folder
        self._minio = self.enter_context(ExitStack())
        settings = {"server": {"dialect": "minio"}, "metadata": {"durability": "relaxed"}}
        self._process = ServerProcess(folder / "ours", settings=settings | {"console": {"enabled": False}})
        self.callback(lambda: self._process.kill())

    def start(self) -> None:
        self._start_minio()
        self.theirs.create_buckets()
        _add_identities(self.theirs)
        self._set_up_ours()

    def give_to_minio(self, policies: Policies, callers: set[str]) -> None:
        """Raises Refused."""
        _put_all(self.theirs, policies)
        _sign_in(self.theirs, policies, callers)

    def give_to_us(self, policies: Policies, callers: set[str]) -> None:
        """Call it after :meth:`give_to_minio`. Raises Refused."""
        self._apply(policies)
        _sign_in(self.ours, policies, callers)

    def _start_minio(self) -> None:
        endpoint = self._minio.enter_context(
            aws.minio(self._folder / "minio", _KMS if self.has_encryption else {})
        )
        self.theirs = self._minio.enter_context(closing(ComparedServer(endpoint.url)))

    def _start_ours(self) -> None:
        self._process.kill()
        self.ours = self.enter_context(closing(ComparedServer(self._process.start().url)))

    def _set_up_ours(self) -> None:
        self._start_ours()
        self.ours.create_buckets()
        _add_identities(self.ours)

    def _apply(self, policies: Policies) -> None:
        _put_all(self.ours, policies)


class IamCalls(AdminCalls):
    """The policies of user and group are inline and managed policies, which no translation has changed."""

    avoided = _ONLY_MINIO

    def _apply(self, policies: Policies) -> None:
        _put_all(self.ours, {name: policy for name, policy in policies.items() if name not in NAMED})
        iam = self._process.iam
        texts = {name: json.dumps(document(policies, name)) for name in NAMED}
        with _refusals():
            iam.put_user_policy(UserName="ann", PolicyName="inline", PolicyDocument=texts["user"])
            iam.put_group_policy(GroupName="team", PolicyName="inline", PolicyDocument=texts["group"])
            attached = iam.list_attached_user_policies(UserName="ann")["AttachedPolicies"]
            (arn,) = (policy["PolicyArn"] for policy in attached if policy["PolicyName"] == "second")
            new = iam.create_policy_version(PolicyArn=arn, PolicyDocument=texts["second"], SetAsDefault=True)
        for version in iam.list_policy_versions(PolicyArn=arn)["Versions"]:
            if version["VersionId"] != new["PolicyVersion"]["VersionId"]:
                iam.delete_policy_version(PolicyArn=arn, VersionId=version["VersionId"])


class Configuration(AdminCalls):
    """The user, its group and its key are in the configuration file."""

    callers = ("user", "key", "session")
    avoided = _ONLY_MINIO

    def _set_up_ours(self) -> None:
        self._start_ours()
        self.ours.create_buckets()

    def _apply(self, policies: Policies) -> None:
        user, key = (
            {"access_key": c.access_key, "secret_key": c.secret_key} for c in [*CALLERS.values()][:2]
        )
        user |= {"policy": document(policies, "user"), "rights": ["second"], "groups": ["team"]}
        sections = {
            "users": [{**user, "keys": [{**key, "policy": document(policies, "key")}]}],
            "groups": {"team": {"policy": document(policies, "group")}},
            "policies": {"second": document(policies, "second")},
        }
        self._process.settings = {**self._process.settings, **sections}
        try:
            self._start_ours()
        except RuntimeError as error:
            raise Refused(str(error)) from None
        _put_bucket_policies(self.ours, policies)


class VolumeImport(AdminCalls):
    """Each set of policies is imported with MinIO's volume into a new store, which gets the dialect."""

    avoided: Mapping[str, str] = {
        "NotAction": "Action"
    }  # MinIO stores such a policy, but cannot load it again

    has_encryption = False  # with a key, MinIO encrypts its users

    def _set_up_ours(self) -> None:
        self._imports = 0

    def _apply(self, policies: Policies) -> None:
        self.theirs.as_root("DELETE", "/first-answer")  # the next start waits until it can create it
        self._minio.close()
        self._process.kill()
        self._imports += 1
        self._process = ServerProcess(self._folder / f"imported-{self._imports}")
        try:
            self._process.run("import", then=[self._folder / "minio/data"])
        except AssertionError as error:
            raise Refused(str(error)) from None
        finally:
            self._start_minio()
        _sign_in(self.theirs, policies, set(self.callers))
        self._start_ours()
