"""Sends each operation as a user that has only the permission in its row.

A request can need more permissions than that of its row: CreateBucket can set an ACL, and PutObject can set
tags. So each operation is tested with all headers and bodies that need more. It must not change anything for
which another permission is needed. For a new operation, add its requests to REQUESTS. For a new document of a
bucket or a new property of objects, add the actions that change it to GUARDS.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html
"""

import base64
import hashlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import fields, replace
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.access import Account, Authentication, Identity, PolicyText, Scope, User
from bleepstore.auth.policies.acl_authorizer import AclAuthorizer
from bleepstore.auth.policies.actions import OF_VERSIONS, POLICY, POLICY_USERS
from bleepstore.auth.policies.named_buckets import NEEDS_OWNER
from bleepstore.auth.policies.policy_authorizer import PolicyAuthorizer
from bleepstore.exchange import Authenticator, Exchange, Operation
from bleepstore.metadata import ObjectProperties
from bleepstore.metadata.object_annotations import ANNOTATED
from bleepstore.metadata.replication import TRACKED
from bleepstore.s3.bucket.identified_configurations import IdentifiedConfigurations
from bleepstore.s3.bucket.resource_tags import ROWS as CONTROL_ROWS
from bleepstore_features.access_log.plugin import Observer
from bleepstore_features.notifications.targets import Targets
from built_in_operations import CONFIGURATIONS, ROWS

from core.tests.s3.operation_requests import (
    ASKING,
    OBJECT,
    REQUESTS,
    TAGGED,
    TAGGING,
    Request,
)

pytestmark = pytest.mark.anyio


PUTS = {"s3:PutObject"}
CONFIGURATION_PUTS = [row for row in ROWS if row.name in CONFIGURATIONS and row.method == "PUT"]
PUTS_WITH_ID = [
    row for row in CONFIGURATION_PUTS if isinstance(CONFIGURATIONS[row.name], IdentifiedConfigurations)
]
GUARDS: dict[str, set[str]] = {
    **{CONFIGURATIONS[row.name].name: {row.permission.action} for row in CONFIGURATION_PUTS},
    "policy": {"s3:PutBucketPolicy", "s3:DeleteBucketPolicy"},
    "tagging": {"s3:PutBucketTagging", "s3:TagResource", "s3:UntagResource"},
    TRACKED: {"s3:PutReplicationConfiguration", "s3:ReplicateObject", "s3:ReplicateDelete"},
    "acl of bucket": {"s3:PutBucketAcl"},
    "bucket": {"s3:CreateBucket", "s3:DeleteBucket"},
    NEEDS_OWNER: {"s3:CreateBucket", "s3:DeleteBucket"},
    "latest": PUTS | {"s3:DeleteObject"},
    "object": PUTS | {"s3:DeleteObject"},
    "version": PUTS,
    "upload": PUTS | {"s3:AbortMultipartUpload"},
    "attributes": PUTS | {"s3:UpdateObjectEncryption"},
    "acl": {"s3:PutObjectAcl"},
    ANNOTATED: {"s3:PutObjectAnnotation"},
    "annotations": {"s3:PutObjectAnnotation", "s3:DeleteObjectAnnotation"},
    "tags": {"s3:PutObjectTagging", "s3:DeleteObjectTagging"},
    "lock": {"s3:PutObjectRetention", "s3:PutObjectLegalHold"},
    "lock in force": {"s3:BypassGovernanceRetention"},
}
"""The actions that may change documents of a bucket (by name) and properties of an object."""

State = dict[tuple[str, ...], Any]
"""Values by their name in GUARDS and their owner (bucket, key ...). Defaults are omitted."""


def unguarded(before: State, after: State, action: str) -> list[tuple[str, ...]]:
    """The values that were changed although ``action`` does not permit it.

    A user that may replace or delete a bucket or an object may also delete its documents and properties.
    """
    changed = [key for key in before.keys() | after.keys() if before.get(key) != after.get(key)]
    replaced = [key[1:] for key in changed if key[0] in ("bucket", "object", "version", "upload")]
    return sorted(
        key
        for key in changed
        if action not in GUARDS[key[0]]
        and (key in after or not any(key[1 : 1 + len(owner)] == owner for owner in replaced))
    )


class Caller(Authenticator):
    """Authenticates all requests as a user with some actions, or without actions as the user's account."""

    def __init__(self, account: Account) -> None:
        self.account = account
        self.actions: list[str] = []

    async def authenticate(self, x: Exchange) -> Authentication:
        return Authentication(identity=await self.authenticate_form(x, {}))

    async def authenticate_form(self, x: Exchange, fields: Mapping[str, str]) -> Identity:
        statement = {"Effect": "Allow", "Action": self.actions, "Resource": "*"}
        text = PolicyText("policy rights", json.dumps({"Version": "2012-10-17", "Statement": statement}))
        user = User(name="user", id="AIDA", arn="arn:aws:iam::1:user/user", policies=(text,))
        return Identity(account=self.account, user=user if self.actions else None, access_key="key")


class Scene:
    """A bucket of an account, with objects that have all properties, and a user of that account."""

    versions = False
    """Whether the bucket has versioning and object lock."""

    def __init__(self, house: Any) -> None:
        self.house = house
        services = house.services
        self.caller = Caller(replace(services.accounts.first, is_administrator=False))
        authorizers = (AclAuthorizer(acls=True), PolicyAuthorizer(services.accounts, acls=True))
        users = SimpleNamespace(note_use=lambda *_: None)
        changed = {"authenticators": (self.caller,), "authorizers": authorizers, "users": users}
        for name, value in changed.items():
            object.__setattr__(services, name, value)
        Targets.of(services).add("jobs", "webhook")
        services.shared[Observer] = Observer(services)
        self.names: dict[str, str] = {}
        self.before: State | None = None
        self.built = 0

    def use(self, *, versions: bool) -> None:
        """Create new buckets for the next request."""
        self.versions = versions
        self.before = None

    async def overreach(self, row: Operation, request: Request, actions: list[str]) -> tuple[int, list[Any]]:
        """Send a request as a user with these actions. Returns the status and the unpermitted changes."""
        if self.before is None:
            await self.build()
            self.before = await self.state()
        before = self.before
        self.caller.actions = actions
        answer = await self.send(row.method, request)
        after = await self.state()
        made = {key[0] for key in after.keys() - before.keys()}
        # The next request needs everything that this one deleted, and an unused bucket name.
        self.before = None if before.keys() - after.keys() or "bucket" in made else after
        return answer.status, unguarded(before, after, row.permission.action)

    async def build(self) -> None:
        """Create new buckets, as the account itself."""
        self.built += 1
        self.caller.actions = []
        names = self.names = {"bucket": f"bucket-{self.built}", "empty": f"empty-{self.built}"}
        await self.send("PUT", Request("/{empty}"))
        await self.send("PUT", Request("/{bucket}", headers=ASKING["object lock"] if self.versions else {}))
        await self.send("PUT", Request("/{bucket}?tagging", TAGGING))
        for row in PUTS_WITH_ID:  # so that they can be deleted
            request = REQUESTS[row.name][0]
            path = f"{request.path}&{row.query[0]}"
            assert (await self.send("PUT", replace(request, path=path))).status == 200
        await self.send(
            "PUT", Request("/{bucket}/encrypted", "x", {"x_amz_server_side_encryption": "AES256"})
        )
        locked = ASKING["retention"] if self.versions else {}
        for key, headers in (("plain", {}), ("tagged", TAGGED), ("held", locked), ("key", TAGGED)):
            answer = await self.send("PUT", Request(f"/{{bucket}}/{key}", "before", headers))
            assert answer.status == 200
            names["version"] = answer.headers.get("x-amz-version-id", "null")
        await self.send("PUT", Request(f"{OBJECT}?annotation&annotationName=note", "before"))
        begun = await self.send("POST", Request("/{bucket}/upload?uploads"))
        names["upload"] = begun.body.decode().partition("<UploadId>")[2].partition("<")[0]
        part = await self.send("PUT", Request("/{bucket}/upload?uploadId={upload}&partNumber=1", "before"))
        names["part"] = part.headers["etag"]

    async def send(self, method: str, request: Request) -> Any:
        """Send a request with its placeholders replaced."""

        def named(text: str) -> str:
            for name, value in self.names.items():
                text = text.replace(f"{{{name}}}", value)
            return text

        body = named(request.body).encode()
        headers = {name: named(value) for name, value in request.headers.items()}
        headers["content_md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
        return await self.house.send(method, named(request.path), body, **headers)

    async def state(self) -> State:
        """The present state of buckets, objects and uploads."""
        found: State = {}
        metadata = self.house.engine
        bucket_name = self.names["bucket"]
        for name in (bucket_name, self.names["empty"], f"new-{bucket_name}"):
            bucket = await metadata.bucket(name)
            if bucket is None:
                continue
            found |= {("bucket", name): bucket.id, ("acl of bucket", name): bucket.acl}
            for document in bucket.documents:
                kind = POLICY if document.startswith(POLICY_USERS) else document
                found[kind, name, document] = await metadata.bucket_document(bucket.id, document)
            page = {"prefix": "", "delimiter": "", "after": ("", ""), "limit": 1000}
            for entry in (await metadata.list_versions(bucket.id, **page)).entries:
                if entry.is_latest:
                    found["latest", name, entry.key] = entry.seq
                if not entry.marker:
                    found |= await self._object(name, entry.key, entry.version or "null")
            for upload in (await metadata.list_uploads(bucket.id, **page)).entries:
                of = (name, upload.key, upload.id)
                found |= {("upload", *of): upload.generation, ("lock", *of): upload.properties.lock}
                found |= _properties(upload.properties, of)
        return {key: value for key, value in found.items() if value is not None}

    async def _object(self, bucket: str, key: str, version: str) -> State:
        record = (await self.house.engine.object(bucket, key, version))[1]
        of = (bucket, key, version)
        return {
            ("version" if self.versions else "object", *of): (record.seq, record.etag),
            ("lock in force" if key == "held" else "lock", *of): await self.house.engine.lock(record),
            ("annotations", *of): await self.house.engine.annotation_reads.page(record) or None,
            **_properties(record.properties, of),
        }


def _properties(properties: ObjectProperties, of: tuple[str, ...]) -> State:
    """All properties except the owner, and the lock, which is not part of loaded objects."""
    names = [field.name for field in fields(properties) if field.name not in ("lock", "owner")]
    return {(name, *of): getattr(properties, name) for name in names}


def requests(row: Operation) -> list[Request]:
    known = REQUESTS.get(row.name)
    if known is None:
        assert row.method in ("GET", "HEAD", "DELETE"), f"REQUESTS has no {row.name}"
        known = (Request({"service": "/", "bucket": "/{bucket}", "object": OBJECT}[row.scope.value]),)
    values = {"uploadId": "uploadId={upload}", "partNumber": "partNumber=2", "id": "id=1"}
    values["annotationName"] = "annotationName=note"
    query = "&".join(values.get(item, item) for item in row.query)
    return [replace(r, path=f"{r.path}{'&' if '?' in r.path else '?'}{query}") for r in known]


BUILT = [
    *(row for row in ROWS if row.handler),
    *(row.operation for row in CONTROL_ROWS),
]
"""Jobs change objects by these operations, with the rights of their creator: see ``tests/features/jobs``."""
READS = [row for row in BUILT if row.method in ("GET", "HEAD")]


def variants(row: Operation) -> Iterator[tuple[Request, list[str]]]:
    """Requests that may need more than the permission of the row, with the actions of their user."""
    actions = [row.permission.action, "s3:Get*"]  # copies need to read
    # A user that may only change old versions must not change the latest by adding a versionId to a request.
    more = [of_version for action, of_version in OF_VERSIONS.items() if action != row.permission.action]
    every = {name: value for headers in ASKING.values() for name, value in headers.items()}
    for request in requests(row):
        for headers in [every] if row in READS else [{}, *ASKING.values()]:
            asked = replace(request, headers={**request.headers, **headers})
            yield asked, actions
            if row.scope is Scope.OBJECT:
                yield replace(asked, path=f"{asked.path}&versionId={{version}}"), [*actions, *more]


async def check(scene: Scene, *rows: Operation) -> None:
    for versions in (False, True):
        scene.use(versions=versions)
        for row in rows:
            for request, actions in variants(row):
                assert (await scene.overreach(row, request, actions))[1] == [], (row.name, request)


@pytest.fixture
def scene(house: Any) -> Scene:
    return Scene(house)


@pytest.mark.parametrize("row", [row for row in BUILT if row not in READS], ids=lambda row: row.name)
async def test_write_with_one_permission_changes_nothing_else(scene: Scene, row: Operation) -> None:
    await check(scene, row)


async def test_read_changes_nothing(scene: Scene) -> None:
    await check(scene, *READS)


async def test_requests_with_all_permissions_succeed(scene: Scene) -> None:
    """If they failed, the tests above would prove nothing."""
    refused = []
    effective = set()
    for versions in (False, True):
        scene.use(versions=versions)
        asked = [(row, request) for row in BUILT if row.name in REQUESTS for request in requests(row)]
        statuses = {f"{a[0].name}: {a[1]}": (await scene.overreach(*a, ["s3:*"]))[0] for a in asked}
        refused.append({name for name, status in statuses.items() if status >= 300})
    assert refused[0] & refused[1] == set()
    for name, headers in ASKING.items():
        for row, request in asked:
            if row.name in ("CreateBucket", "PutObject", "CopyObject", "PutObjectRetention"):
                more = replace(request, headers={**request.headers, **headers})
                if (await scene.overreach(row, more, ["s3:*"]))[1]:
                    effective.add(name)
    assert effective == set(ASKING)
