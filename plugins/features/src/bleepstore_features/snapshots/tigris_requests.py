"""The headers of Tigris for snapshots and forks, in requests for buckets.

Each function here loads and authorizes a request in place of the pipeline, and returns its handler. The
operation keeps its name, so conditions of policies, logs and wrappers see the request as the client sent it.

Authority: the requests of the client ``tigris-boto3-ext`` 0.8, and
https://www.tigrisdata.com/docs/buckets/snapshots-and-forks
"""

from __future__ import annotations

import json
import re
from collections.abc import Awaitable, Callable, Mapping, Set
from copy import copy
from dataclasses import replace

from bleepstore import xml
from bleepstore.admin.bucket_permissions import (
    CREATE_SNAPSHOT,
    DELETE_SNAPSHOT,
    READ_SNAPSHOT,
    authorize_snapshots,
)
from bleepstore.auth.policies.acl import asks_for_private, has_acl_headers
from bleepstore.auth.policy_terms import ARN
from bleepstore.auth.regions import location_of
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Handler, Load, Reply
from bleepstore.http.dates import iso_time
from bleepstore.http.object_headers import reject_unsupported_headers
from bleepstore.metadata import BucketRecord, Reason, Refused
from bleepstore.metadata.bucket_copies import COPY_OF, BucketCopy
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.s3.authorization import MAY_LIST, authorize, authorize_again, authorize_bucket, load
from bleepstore.s3.bucket.namespace import check_namespace
from bleepstore.s3.documents import document, read_body
from bleepstore.xml.shapes import Bucket, CreateBucketConfiguration, ListAllMyBucketsResult, Owner

from bleepstore_features.snapshots import (
    ENABLE,
    FORCE_DELETE,
    FORK_SNAPSHOT,
    FORK_SOURCE,
    FORKS_OF,
    SNAPSHOT,
    VERSION,
    copies,
    permissions,
    snapshot_reads,
)

SECONDS = 20.0
"""A request copies or releases rows for this long. A background task does the rest."""
MAX_LABEL = 256
"""The maximum number of characters of a snapshot's name in a header."""
PAGE = 1000
_TAKE = re.compile(r"true(?: *; *name=(.*))?", re.IGNORECASE | re.DOTALL)
_ONLY_FORKS = "The bucket is not empty. Only a fork can be deleted together with its objects."


async def authorize_request(x: Exchange, names: Set[str]) -> Handler | None:
    """Authorize a request with headers for snapshots or forks, and return its handler.

    See :class:`bleepstore.s3.endpoints.SnapshotApi`.
    """
    operation = x.operation.name
    selecting = frozenset(names - {ENABLE} if operation == "CreateBucket" else names)
    prepare = _REQUESTS.get((operation, selecting))
    if prepare is None:
        return None
    # Unlike x-amz-*, these headers need no signature, so the holder of a presigned URL could add them.
    if unsigned := names - x.authentication.signed_headers:
        message = "Snapshot and fork headers must be signed with Signature Version 4."
        raise S3Error("AccessDenied", message, HeadersNotSigned=", ".join(sorted(unsigned)))
    if prepare not in (snapshot_reads.read_object, snapshot_reads.list_objects):
        await x.services.metadata.current()
    return await prepare(x)


async def _as_usual(x: Exchange) -> Handler:
    await load(x)
    await authorize(x)
    assert x.operation.handler is not None
    return x.operation.handler


async def _named_bucket(x: Exchange, name: str) -> BucketRecord:
    """Load a bucket that the operation does not load. Raises S3Error NoSuchBucket."""
    request = copy(x)
    request.operation = replace(x.operation, loads=Load.BUCKET)
    request.bucket_name = name
    await load(request)
    return request.loaded_bucket


# --- snapshots --------------------------------------------------------------------------------------


async def _add_snapshot(x: Exchange) -> Handler:
    x.bucket = bucket = await _named_bucket(x, x.bucket_name or "")
    await authorize_snapshots(x, bucket, CREATE_SNAPSHOT)
    text = _requested_name(x.headers[SNAPSHOT])

    async def add(x: Exchange) -> Reply:
        name, label = (text, "") if copies.is_snapshot_name(text) else ("", text)
        try:
            snapshot = await copies.add_snapshot(x, bucket, name, SECONDS, label=label)
        except S3Error as error:
            if error.code != "SnapshotAlreadyExists":
                raise
            snapshot = await copies.add_snapshot(x, bucket, "", SECONDS, label=text)
        return Reply(headers={"location": f"/{bucket.name}", VERSION: snapshot.origin.version})

    return add


def _requested_name(header: str) -> str:
    """The name in ``true; name=NAME``, or ``""``. Raises S3Error InvalidArgument."""
    match = _TAKE.fullmatch(header)
    name = (match[1] or "").encode("latin-1").decode(errors="replace") if match else ""
    if match is None or len(name) > MAX_LABEL:
        message = f"The header must be true, or true; name=NAME with at most {MAX_LABEL} characters."
        raise invalid_argument(message, SNAPSHOT, header)
    return "".join(character if character.isprintable() else " " for character in name)


async def _list_snapshots(x: Exchange) -> Handler:
    bucket = await _named_bucket(x, x.headers[SNAPSHOT])
    await authorize_snapshots(x, bucket, READ_SNAPSHOT)

    async def list_all(x: Exchange) -> Reply:
        snapshots = await copies.copy_reads(x.services).snapshots(bucket)
        entries = [Bucket(name=_entry(one), creation_date=iso_time(one.bucket.created)) for one in snapshots]
        return document(ListAllMyBucketsResult(owner=Owner(id=bucket.owner), buckets=tuple(entries)))

    return list_all


def _entry(snapshot: BucketCopy) -> str:
    """Format a snapshot as ``VERSION; name=NAME``, or only as its version if the client gave no name."""
    name = snapshot.origin.label or snapshot.origin.name
    version = snapshot.origin.version
    return version if name == version else f"{version}; name={name}"


async def _remove_snapshot(x: Exchange) -> Handler:
    await load(x)
    await authorize_snapshots(x, x.loaded_bucket, DELETE_SNAPSHOT)

    async def remove(x: Exchange) -> Reply:
        snapshot = await copies.find_snapshot(x.services, x.loaded_bucket, x.headers[VERSION])
        await copies.drop(x, snapshot.bucket, SECONDS)
        return Reply(status=204)

    return remove


# --- forks ------------------------------------------------------------------------------------------


async def _add_fork(x: Exchange) -> Handler:
    await authorize(x)
    name = x.bucket_name or ""
    snapshot = x.headers.get(FORK_SNAPSHOT)
    check_bucket_name(name)
    body = await read_body(x)
    configuration = xml.read(CreateBucketConfiguration, body) if body else CreateBucketConfiguration()
    await authorize_again(x)
    bucket = await _named_bucket(x, x.headers[FORK_SOURCE])
    documents = await permissions.authorize_fork(x, bucket, name, of_snapshot=snapshot is not None)
    _check_settings(x, configuration, location_of(x.services.settings, bucket))

    async def add(x: Exchange) -> Reply:
        source = bucket
        if snapshot is not None:
            source = (await copies.ready_snapshot(x.services, bucket, snapshot)).bucket
        await copies.add_fork(x, source, name, documents, SECONDS)
        return Reply(headers={"location": f"/{name}", "x-amz-bucket-arn": ARN + name})

    return add


def _check_settings(x: Exchange, configuration: CreateBucketConfiguration, region: str) -> None:
    """Check the settings in a request for a fork.

    A fork has the region of its source, and takes no settings from the request. Raises S3Error.
    """
    assert x.identity.account is not None
    reject_unsupported_headers(x.headers, x.services.settings)
    check_namespace(x, x.identity.account, region)
    if configuration.location_constraint not in (None, region):
        message = f"A fork must be in the same region as its source, which is {region}."
        raise S3Error("IllegalLocationConstraintException", message)
    requested = {
        "an ACL": has_acl_headers(x) and not asks_for_private(x),
        "object lock": x.headers.get("x-amz-bucket-object-lock-enabled", "false").lower() != "false",
        "an object ownership setting": x.headers.get("x-amz-object-ownership"),
        "tags": configuration.tags,
        "the directory bucket type": configuration.location or configuration.bucket,
    }
    if setting := next((name for name, value in requested.items() if value), None):
        raise S3Error("NotImplemented", f"A fork cannot be created with {setting}.")


async def _force_delete(x: Exchange) -> Handler:
    delete_empty, header = await _as_usual(x), x.headers[FORCE_DELETE]
    if header.lower() not in ("true", "false"):
        raise invalid_argument("The header must be true or false.", FORCE_DELETE, header)
    if header.lower() == "false":
        return delete_empty
    if COPY_OF in x.loaded_bucket.documents:
        await permissions.authorize_emptying(x, x.loaded_bucket)
        return _delete_fork

    async def delete_other(x: Exchange) -> Reply:
        try:
            return await delete_empty(x)
        except Refused as refused:
            if refused.reason is not Reason.BUCKET_NOT_EMPTY or refused.detail:
                raise
            raise S3Error("BucketNotEmpty", _ONLY_FORKS, BucketName=x.loaded_bucket.name) from refused

    return delete_other


async def _delete_fork(x: Exchange) -> Reply:
    await copies.drop(x, x.loaded_bucket, SECONDS)
    return Reply(status=204)


async def _list_forks(x: Exchange) -> Handler:
    await authorize_bucket(x, x.operation.permission)
    source = await _named_bucket(x, x.headers[FORKS_OF])
    await authorize_snapshots(x, source, MAY_LIST)
    text = x.query.get("max-buckets") or str(PAGE)
    if not re.fullmatch(r"[1-9][0-9]{0,8}", text):
        raise invalid_argument("max-buckets must be a positive integer.", "max-buckets", text)
    limit = min(int(text), PAGE)

    async def list_page(x: Exchange) -> Reply:
        forks = await _forks(x, source, x.query.get("continuation-token", ""), limit + 1)
        page = {
            "Buckets": {"Bucket": [_fork_entry(fork) for fork in forks[:limit]]},
            "ContinuationToken": forks[limit - 1].bucket.name if forks[limit:] else "",
        }
        return Reply(headers={"content-type": "application/json"}, body=json.dumps(page).encode())

    return list_page


async def _forks(x: Exchange, source: BucketRecord, after: str, limit: int) -> list[BucketCopy]:
    """The finished forks of a bucket by name. The list ends with the page that reaches ``limit``."""
    reads = copies.copy_reads(x.services)
    forks = list[BucketCopy]()
    while len(forks) < limit:
        page = await x.services.metadata.list_buckets(source.owner, prefix="", after=after, limit=PAGE)
        for bucket in page.entries:
            assert isinstance(bucket, BucketRecord)
            after, fork = bucket.name, await reads.copy(bucket.id) if COPY_OF in bucket.documents else None
            if fork is not None and fork.state == "ready" and copies.is_fork_of(fork, source):
                forks.append(fork)
        if not page.truncated:
            break
    return forks


def _fork_entry(fork: BucketCopy) -> Mapping[str, object]:
    created = iso_time(fork.bucket.created)
    parent = {"BucketName": fork.origin.source, "Snapshot": fork.origin.version, "ForkCreatedAt": created}
    return {"Name": fork.bucket.name, "CreationDate": created, "ForkInfo": {"Parents": [parent]}}


_REQUESTS: Mapping[tuple[str, frozenset[str]], Callable[[Exchange], Awaitable[Handler]]] = {
    (operation, frozenset(headers)): prepare
    for operation, headers, prepare in (
        ("CreateBucket", (), _as_usual),
        ("CreateBucket", (SNAPSHOT,), _add_snapshot),
        ("CreateBucket", (FORK_SOURCE,), _add_fork),
        ("CreateBucket", (FORK_SOURCE, FORK_SNAPSHOT), _add_fork),
        ("DeleteBucket", (VERSION,), _remove_snapshot),
        ("DeleteBucket", (FORCE_DELETE,), _force_delete),
        ("ListBuckets", (SNAPSHOT,), _list_snapshots),
        ("ListBuckets", (FORKS_OF,), _list_forks),
        ("GetObject", (VERSION,), snapshot_reads.read_object),
        ("HeadObject", (VERSION,), snapshot_reads.read_object),
        ("ListObjects", (VERSION,), snapshot_reads.list_objects),
        ("ListObjectsV2", (VERSION,), snapshot_reads.list_objects),
    )
}
"""The requests by operation and headers. The kernel answers all other combinations with 501."""
