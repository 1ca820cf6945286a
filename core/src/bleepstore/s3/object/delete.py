"""DeleteObject and DeleteObjects.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObject.html and
https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteObjects.html

DeleteObjects applies one command for each key. The commands of a group are queued together, so that they
share a sync of the disk. Between two groups, and while policies are evaluated, the server answers other
requests. An anonymous request that could not delete any key is denied before its body is read. If metadata or
storage are unavailable, the whole request gets a 503, because SDKs retry it. They do not retry single keys
that a 200 reports as failed.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable, Mapping, Sequence
from typing import TypeVar

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import etags, write_condition
from bleepstore.http.dates import parse_http_date, parse_iso_time
from bleepstore.http.object_headers import reject_mfa
from bleepstore.metadata import Deleted, MetadataDamaged, Reason, Refused
from bleepstore.metadata.commands import Condition, DeleteObject
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.name_rules import check_key
from bleepstore.s3.authorization import authorize_key, authorize_some_key
from bleepstore.s3.documents import document, read_document
from bleepstore.s3.error_replies import FAULTS, OUTAGES, s3_error
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.lock_headers import bypasses, wants_bypass
from bleepstore.s3.minio_calls import follows_minio
from bleepstore.s3.replica_headers import REPLICATE_DELETE, requested_replica
from bleepstore.s3.requested_version import check_version_id, version_id
from bleepstore.s3.version_headers import DELETE_MARKER, VERSION_ID
from bleepstore.storage import AccessRefused, NotMounted, ReadOnly
from bleepstore.turns import in_turns, next_turn
from bleepstore.xml.shapes import Delete, DeletedObject, DeleteResult, Error, ObjectIdentifier

log = logging.getLogger("bleepstore.s3")

T = TypeVar("T")

MAX_KEYS = 1000
MAX_SIZE = 2**63 - 1
"""The type of ``Size`` is a signed integer of 64 bits."""
GROUP_SIZE = 50
"""Number of keys that are deleted together."""
UNSUPPORTED_CONDITIONS = ("x-amz-if-match-size", "x-amz-if-match-last-modified-time")
"""Conditions of directory buckets. They are refused: if the server ignored them, clients would lose
objects."""
DELETION_ID = "x-bleepstore-deletion-id"
"""The version ids of new delete markers end with this header, so that a client can find them again."""


async def delete_object(x: Exchange) -> Reply:
    """The status is 204 even if the object does not exist."""
    assert x.key is not None
    for name in UNSUPPORTED_CONDITIONS:
        if name in x.headers:
            raise S3Error("NotImplemented", Header=name)
    reject_mfa(x.headers)
    condition = write_condition(x.headers)
    if condition.if_none_match:
        raise S3Error("NotImplemented", Header="If-None-Match")
    wants_bypass(x)
    version = version_id(x)
    replica, _ = await requested_replica(x, REPLICATE_DELETE)
    if replica is not None and (version is not None or condition.if_match is not None):
        raise S3Error(
            "InvalidRequest", "The replica of a delete marker can have no versionId and no condition."
        )
    deleted = await _delete(x, x.key, version, condition, replica)
    headers = {DELETE_MARKER: "true"} if deleted.marker else {}
    version = version or deleted.version
    if version is not None:
        headers[VERSION_ID] = version
    return Reply(status=204, headers=headers)


async def delete_objects(x: Exchange) -> Reply:
    """The reply has a result for each key, or with ``Quiet`` only the failures."""
    if x.identity.anonymous:  # an account gets a result for each key, as on AWS
        await authorize_some_key(x)
    reject_mfa(x.headers)
    wants_bypass(x)
    # If a misspelled condition or version were ignored, the wrong object would be deleted.
    request = await read_document(x, Delete, digest=True, long=True, skipped=())
    _deletion_id(x)
    if not 1 <= len(request.objects) <= MAX_KEYS:
        raise S3Error("MalformedXML")
    results: list[DeletedObject | Error] = []
    for at in range(0, len(request.objects), GROUP_SIZE):
        if len(request.objects) > GROUP_SIZE:
            await next_turn()
        results += await _delete_group(x, request.objects[at : at + GROUP_SIZE])
    x.deletions = [(one.key or "", one.version_id, getattr(one, "code", None) or "") for one in results]
    return document(
        DeleteResult(
            deleted=()
            if request.quiet
            else tuple(result for result in results if isinstance(result, DeletedObject)),
            errors=tuple(result for result in results if isinstance(result, Error)),
        )
    )


async def _delete_group(x: Exchange, entries: Sequence[ObjectIdentifier]) -> list[DeletedObject | Error]:
    if (dialect := x.services.dialect) is not None:
        for entry in entries:
            entry.key = dialect.stored_key(entry.key or "")
            if entry.version_id == "" and follows_minio(x):
                entry.version_id = None
    refusals: list[Error | None] = []
    async for entry in in_turns(entries):  # a long policy may need milliseconds for one key
        refusals.append(await _attempt(x, entry, _authorize(x, entry)))
    deletions = (
        _attempt(x, entry, _delete_entry(x, entry))
        for entry, refusal in zip(entries, refusals, strict=True)
        if refusal is None
    )
    outcomes = iter(await asyncio.gather(*deletions, return_exceptions=True))
    results: list[DeletedObject | Error] = []
    for refusal in refusals:
        outcome = next(outcomes) if refusal is None else refusal
        if isinstance(outcome, OUTAGES) and not isinstance(outcome, NotMounted):
            log.warning("%s is answered 503, request %s: %s", x.operation.name, x.request_id, outcome)
            raise S3Error("ServiceUnavailable")
        if isinstance(outcome, BaseException):
            raise outcome
        results.append(outcome)
    return results


async def _attempt(x: Exchange, entry: ObjectIdentifier, work: Awaitable[T]) -> T | Error:
    """The result of ``work`` for a key, or the error for the reply.

    Raises :data:`OUTAGES`, ReadOnly and the AccessRefused of a cloud, which affect all keys.
    """
    try:
        return await work
    except S3Error as error:
        return _failed(entry, error)
    except MetadataDamaged as fault:
        return _failed(entry, s3_error(fault, x))
    except (*OUTAGES, ReadOnly):
        raise
    except FAULTS as fault:
        if isinstance(fault, AccessRefused) and not x.services.objects.is_watched:
            raise
        return _failed(entry, s3_error(fault, x))


async def _authorize(x: Exchange, entry: ObjectIdentifier) -> None:
    """Raises S3Error for an invalid key, and for a key that the client may not delete."""
    key = entry.key or ""
    version = entry.version_id
    if not key:
        raise S3Error("InvalidArgument", "A key must be specified.")
    check_key(key)
    if version is not None:
        check_version_id(version)
    await authorize_key(x, key, version, {"s3:if-match": entry.e_tag})


async def _delete_entry(x: Exchange, entry: ObjectIdentifier) -> DeletedObject:
    """``version_id`` is the requested version. For a new delete marker only the other two fields are set."""
    try:
        condition, match = await _entry_conditions(x, entry)
        deleted = await _delete(x, entry.key or "", entry.version_id, condition, match=match)
    except Refused as refused:
        # An absent key counts as deleted, so that a retry succeeds. With only an ETag, AWS reports an error.
        if refused.reason is not Reason.NO_SUCH_KEY or not _has_size_or_date(entry):
            raise
        deleted = Deleted(was_there=False)
    return DeletedObject(
        key=entry.key or "",
        version_id=entry.version_id,
        delete_marker=True if deleted.marker else None,
        delete_marker_version_id=deleted.version if deleted.marker else None,
    )


async def _delete(
    x: Exchange,
    key: str,
    version: str | None,
    condition: Condition,
    replica: Replica | None = None,
    match: Mapping[str, int] | None = None,
) -> Deleted:
    services = x.services
    command = DeleteObject(
        id=services.change_id() + _deletion_id(x),  # a version id ends as the id of its command
        at=services.clock(),
        bucket=x.loaded_bucket.id,
        key=key,
        version=version,
        condition=condition,
        match=match or {},
        bypass=version is not None and await bypasses(x, key, version),
        origin=event_origin(x),
        replica=replica,
    )
    return await services.objects.remove(x.loaded_bucket, command)


def _deletion_id(x: Exchange) -> str:
    """Empty if the request has none, or cannot add a marker. Raises S3Error InvalidArgument."""
    digits = x.headers.get(DELETION_ID)
    if digits is None:
        return ""
    if not re.fullmatch("[0-9a-f]{12}", digits):
        raise invalid_argument(f"{DELETION_ID} must be 12 lower-case hex digits.", DELETION_ID, digits)
    return digits if VERSIONING in x.loaded_bucket.documents else ""


def _failed(entry: ObjectIdentifier, error: S3Error) -> Error:
    return Error(key=entry.key, version_id=entry.version_id, code=error.code, message=error.message)


# --- the conditions of an entry -----------------------------------------------------------------------


def _has_size_or_date(entry: ObjectIdentifier) -> bool:
    return entry.size is not None or entry.last_modified_time is not None


async def _entry_conditions(x: Exchange, entry: ObjectIdentifier) -> tuple[Condition, dict[str, int]]:
    """Convert an entry's ``ETag``, ``Size`` and ``LastModifiedTime`` to ``condition`` and ``match``.

    AWS has the last two only for directory buckets. But programs pass the entries of a listing to
    DeleteObjects, and some SDKs then send each field that they know. Raises S3Error, Refused.
    Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ObjectIdentifier.html
    """
    match = {}
    if entry.size is not None:
        if not 0 <= entry.size <= MAX_SIZE:
            raise S3Error("InvalidArgument", f"Size must be between 0 and {MAX_SIZE}.")
        match["size"] = entry.size
    if entry.last_modified_time is not None:
        match["modified"] = _seconds(entry.last_modified_time)
    if entry.e_tag is None:
        return Condition(), match

    tags = etags(entry.e_tag)
    is_listed_version = _has_size_or_date(entry) and entry.version_id is not None
    if is_listed_version and x.services.objects.keeps_versions:
        # The command would compare the ETag with the latest version, so it is compared here. The sequence
        # number protects a version "null" that is replaced before the command is applied.
        match["seq"] = await _seq_of_version(x, entry, tags)
        return Condition(), match
    return Condition(if_match=tags), match


def _seconds(date: str) -> int:
    milliseconds = parse_http_date(date)
    if milliseconds is None:
        milliseconds = parse_iso_time(date)
    if milliseconds is None:
        message = "LastModifiedTime must be a date such as Fri, 02 Jan 2026 03:04:05 GMT."
        raise S3Error("InvalidArgument", message)
    return milliseconds // 1000


async def _seq_of_version(x: Exchange, entry: ObjectIdentifier, tags: tuple[str, ...]) -> int:
    """Raises Refused if the entry's version does not exist, or has none of these ETags."""
    metadata = x.services.metadata
    bucket = x.loaded_bucket
    key = entry.key or ""
    # A node of a cluster must not report a version as deleted because it has not received it yet.
    await metadata.current()
    _, record = await metadata.object(bucket.name, key, entry.version_id)
    if record is None:
        marker = await metadata.delete_marker(bucket.id, key, entry.version_id)
        raise Refused(Reason.NO_SUCH_KEY if marker is None else Reason.IF_MATCH)
    if record.etag not in tags and "*" not in tags:
        raise Refused(Reason.IF_MATCH)
    return record.seq
