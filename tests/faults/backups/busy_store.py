"""A server with versions, locks, users and encrypted objects, and the check of a store restored from it."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import NamedTuple

from tests.support.accounts import Account
from tests.support.encryption import MODES, content, mode_of, refused, to_read
from tests.support.iam_policies import allow, policy
from tests.support.server import ServerProcess

VAULT = "secret-vault"
CHURN = "secret-churn"
USER = "secret-user"
PLAIN_TEXT = b"These secret words are in each object. "
UNTIL = datetime(2099, 1, 1, tzinfo=UTC)
SIZES = (100, 70_000, 3000)
KINDS = ("s3", "plain", "kms", "customer")


def body_of(number: int, size: int) -> bytes:
    return PLAIN_TEXT + content(size, number)


class Version(NamedTuple):
    key: str
    number: int
    size: int
    mode: str


class Promise(NamedTuple):
    """What was acknowledged at one moment."""

    versions: frozenset[str]
    churn: dict[str, int]
    users: tuple[Account, ...]


class BusyStore:
    """``VAULT`` has locked versions. The objects of ``CHURN`` are overwritten, which leaves unused blobs."""

    def __init__(self, server: ServerProcess) -> None:
        self.server = server
        self._writes = 0
        self.versions: dict[str, Version] = {}
        self.churn: dict[str, int] = {}
        self.users: list[Account] = []
        self.server.s3.create_bucket(Bucket=VAULT, ObjectLockEnabledForBucket=True)
        self.server.s3.create_bucket(Bucket=CHURN)
        self.add_user()
        for _ in KINDS:
            self.add_version()

    def promise(self) -> Promise:
        return Promise(frozenset(self.versions), dict(self.churn), tuple(self.users))

    def add_user(self) -> None:
        iam = self.server.iam
        name = f"{USER}-{len(self.users)}"
        iam.create_user(UserName=name)
        rights = policy(allow("s3:ListBucket", VAULT))
        iam.put_user_policy(UserName=name, PolicyName="secret-policy", PolicyDocument=rights)
        key = iam.create_access_key(UserName=name)["AccessKey"]
        self.users.append(Account(key["AccessKeyId"], key["SecretAccessKey"]))

    def add_version(self, size: int | None = None) -> None:
        number = len(self.versions)
        version = Version(f"secret-key-{number % 3}", number, size or SIZES[number % 3], KINDS[number % 4])
        reply = self.server.s3.put_object(
            Bucket=VAULT,
            Key=version.key,
            Body=body_of(number, version.size),
            Metadata={"secret-name": f"secret-value-{number}"},
            ObjectLockMode="COMPLIANCE",
            ObjectLockRetainUntilDate=UNTIL,
            ObjectLockLegalHoldStatus="ON" if number % 2 else "OFF",
            **MODES[version.mode],
        )
        self.versions[reply["VersionId"]] = version._replace(mode=mode_of(reply))  # a root key encrypts all

    def overwrite(self) -> None:
        self._writes = number = self._writes + 1
        key = f"secret-key-{number % 3}"
        self.server.s3.put_object(
            Bucket=CHURN, Key=key, Body=body_of(number, 70_000), Metadata={"n": str(number)}
        )
        self.churn[key] = number

    @contextmanager
    def writing(self) -> Iterator[None]:
        ended = threading.Event()

        def write() -> None:
            self.add_version()
            while not ended.wait(0.05):
                self.overwrite()

        self.overwrite()
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(write)
            try:
                yield
            finally:
                ended.set()
            running.result()

    def check(self, restored: ServerProcess, promise: Promise) -> None:
        """The running server has all that was promised, and nothing that was never written."""
        s3 = restored.s3
        listed = {one["VersionId"] for one in s3.list_object_versions(Bucket=VAULT)["Versions"]}
        assert promise.versions <= listed <= self.versions.keys()
        for version_id in listed:
            key, number, size, mode = self.versions[version_id]
            reply = s3.get_object(Bucket=VAULT, Key=key, VersionId=version_id, **to_read(mode))
            assert reply["Body"].read() == body_of(number, size)
            assert reply["Metadata"] == {"secret-name": f"secret-value-{number}"}
            assert mode_of(reply) == mode
            assert reply["ObjectLockMode"] == "COMPLIANCE"
            assert reply["ObjectLockRetainUntilDate"] == UNTIL
            assert reply["ObjectLockLegalHoldStatus"] == ("ON" if number % 2 else "OFF")
        with refused(403, "AccessDenied"):
            s3.delete_object(Bucket=VAULT, Key=key, VersionId=version_id)
        for key in {*restored.keys(CHURN), *promise.churn}:
            reply = s3.get_object(Bucket=CHURN, Key=key)
            assert (number := int(reply["Metadata"]["n"])) >= promise.churn.get(key, 0)
            assert reply["Body"].read() == body_of(number, 70_000)
        user = restored.client(promise.users[-1])
        user.list_objects_v2(Bucket=VAULT)
        with refused(403, "AccessDenied"):
            user.list_objects_v2(Bucket=CHURN)
