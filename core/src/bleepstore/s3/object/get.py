"""GetObject and HeadObject: return an object, a range of it, or one of its parts.

The pipeline has authorized the request, and has loaded the object's *record* (its metadata) into
``x.object``. The record is enough for the headers, the conditions (304, 412) and the range (206, 416). The
data are opened last, and never for a HEAD.

The record can be outdated: another request has replaced the object, or another program has changed it in the
cloud or folder that the server presents. A GET then loads the new record, is authorized again, and starts
over. If the object keeps changing, the client gets a 503.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html
"""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from typing import NamedTuple

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import decide
from bleepstore.http.dates import http_date, parse_http_date
from bleepstore.http.object_headers import metadata_headers, utf8_metadata_headers
from bleepstore.http.ranges import Span, Unsatisfiable, invalid_range, parse_range
from bleepstore.http.rehearsal_hooks import RehearsalHooks
from bleepstore.metadata import Checksum, ObjectRecord
from bleepstore.metadata.arrivals import age_start
from bleepstore.metadata.replication import TRACKED
from bleepstore.objects.store import CHANGED
from bleepstore.s3.authorization import authorize_again, may_read_tags
from bleepstore.s3.dialect_check import follows_minio
from bleepstore.s3.headers.checksum_headers import checksum_headers
from bleepstore.s3.headers.encryption_headers import encryption_headers, key_of_read
from bleepstore.s3.headers.lifecycle_headers import expiration_headers
from bleepstore.s3.headers.lock_headers import is_locked, lock_headers
from bleepstore.s3.headers.version_headers import read_version
from bleepstore.s3.other_servers.minio_calls import is_minio_sdk
from bleepstore.s3.other_servers.replica_headers import status_header
from bleepstore.s3.tags import tag_count
from bleepstore.s3.upload.part import part_number
from bleepstore.storage import BlobMissing, Unavailable

OVERRIDES = {
    "response-cache-control": "cache-control",
    "response-content-disposition": "content-disposition",
    "response-content-encoding": "content-encoding",
    "response-content-language": "content-language",
    "response-content-type": "content-type",
    "response-expires": "expires",
}
"""Query parameters that replace reply headers."""
DECIDED_BY_ROW = (412, 416)
"""Statuses of errors that are decided by the metadata, without the storage."""
MAX_ATTEMPTS = 4
"""Maximum number of further attempts if an object is replaced while it is opened."""


class _Selection(NamedTuple):
    """The requested part of an object."""

    span: Span
    is_partial: bool
    """Whether the reply is a 206."""
    checksum: Checksum | None
    """The checksum that belongs to the span."""
    parts: int = 0
    """``x-amz-mp-parts-count``, if the request has a ``partNumber`` and the object was uploaded in parts."""


async def get_object(x: Exchange) -> Reply:
    """Answer GetObject or HeadObject, whose reply is the same without a body."""
    # Opening the data reveals an outdated record. A 304, 412 or 416 opens nothing, so it needs its own check.
    try:
        reply = await get_loaded(x)
    except CHANGED:  # the stored bytes no longer belong to the record
        return await _get_again(x)
    except S3Error as error:
        if error.status in DECIDED_BY_ROW and await _is_stale(x):
            return await _get_again(x)
        raise
    if reply.status == 304 and await _is_stale(x):
        return await _get_again(x)
    return reply


async def _is_stale(x: Exchange) -> bool:
    """Whether another program has changed the object of a GET since its record was written."""
    if x.method == "HEAD" or x.object is None:
        return False  # the pipeline has compared the record of a HEAD with the storage
    return await x.services.objects.is_stale(x.object)


async def get_loaded(x: Exchange) -> Reply:
    """The reply for ``x.object``. Raises one of CHANGED if its bytes were replaced.

    Raises S3Error PreconditionFailed, InvalidRange, InvalidPartNumber, InvalidArgument, InvalidRequest.
    """
    record = x.loaded_object
    request_headers = x.headers
    # This comes first: without the key of an SSE-C object, a client must not get its headers, even in a 304.
    customer_key = key_of_read(x, record)

    headers = _stored_headers(x, record)
    # The documents of a bucket are its configurations, such as versioning. Most reads skip this call.
    if x.loaded_bucket.documents or record.properties.tags is not None or "versionId" in x.query:
        headers |= await _feature_headers(x, record)
    if x.query and not OVERRIDES.keys().isdisjoint(x.query):
        headers |= _overrides(x)

    # Conditions have precedence over the range (RFC 9110 section 13.2.2).
    failed_condition = decide(request_headers, record.etag, record.modified)
    if failed_condition is not None:
        if not failed_condition.not_modified:
            raise S3Error("PreconditionFailed", Condition=failed_condition.value)
        without_content = {name: value for name, value in headers.items() if not name.startswith("content-")}
        return Reply(status=304, headers=without_content)

    status = 200
    start = 0
    length = record.size
    checksum = record.properties.attributes.checksum
    if "range" in request_headers or "partNumber" in x.query:
        span, is_partial, checksum, parts = await _select(x, record)
        start = span.start
        length = span.length
        if is_partial:
            status = 206
            headers["content-range"] = span.content_range(record.size)
        if parts:
            headers["x-amz-mp-parts-count"] = str(parts)

    mode_header = "x-amz-checksum-mode"
    if mode_header in request_headers and request_headers[mode_header].upper() == "ENABLED":
        headers |= checksum_headers(checksum)

    if x.method == "HEAD":
        return Reply(status, headers, b"", length)
    body = await x.services.objects.open(record, start, length, customer_key)
    return Reply(status, headers, body, length)


async def _get_again(x: Exchange) -> Reply:
    """Read the object that replaced the first one, if the client may read that too. Raises S3Error."""
    objects = x.services.objects
    key = x.loaded_object.key
    for attempt in range(1, MAX_ATTEMPTS + 1):
        # Many writers of one key can always be faster than a read. During the last attempt they must wait.
        is_last_attempt = attempt == MAX_ATTEMPTS
        writer_lock = objects.turn(x.loaded_bucket, key) if is_last_attempt else nullcontext()
        async with writer_lock:
            # Update the metadata first, because ``authorize_again`` loads ``x.object`` from it. The new
            # object may have a different owner, ACL or tags, so the earlier decision does not cover it.
            await objects.renew(x.loaded_bucket, x.loaded_object)
            await authorize_again(x)
            test_server_check = RehearsalHooks.of(x.services).check_replaced_read
            if test_server_check:
                await test_server_check(x)

            try:
                return await get_loaded(x)
            except CHANGED:
                continue
    raise Unavailable(f"{key} is being overwritten faster than it can be read")


def _stored_headers(x: Exchange, record: ObjectRecord) -> dict[str, str]:
    """The headers that depend only on the object."""
    attributes = record.properties.attributes
    headers = {
        "last-modified": http_date(record.modified),
        "etag": f'"{record.etag}"',
        "accept-ranges": "bytes",
        **attributes.headers,
    }
    if attributes.metadata:
        # These SDKs send raw UTF-8, and minio-java does not decode the words of RFC 2047.
        if is_minio_sdk(x, "go", "java"):
            headers |= utf8_metadata_headers(attributes.metadata)
        else:
            headers |= metadata_headers(attributes.metadata)
    if attributes.storage_class != "STANDARD":
        headers["x-amz-storage-class"] = attributes.storage_class
    if attributes.encryption is not None or x.services.settings.storage.encrypted_at_rest:
        headers |= encryption_headers(x, attributes.encryption)
    return headers


async def _feature_headers(x: Exchange, record: ObjectRecord) -> dict[str, str]:
    """The headers about tags, versions and the configurations of the bucket."""
    headers = read_version(x, record)
    tags = record.properties.tags
    if tags is not None and await may_read_tags(x, record, x.bucket, x.query.get("versionId")):
        headers["x-amz-tagging-count"] = str(tag_count(tags))
    if is_locked(x):
        headers |= await lock_headers(x, record)
    if TRACKED in x.loaded_bucket.documents:  # its versions can have a replication status
        headers |= await status_header(x, record)
    if "versionId" not in x.query:
        headers |= await expiration_headers(x, record.size, age_start(record), tags)
    return headers


def _overrides(x: Exchange) -> dict[str, str]:
    """The headers that ``response-*`` parameters replace. Raises S3Error for an anonymous request."""
    overrides = {header: x.query[name] for name, header in OVERRIDES.items() if x.query.get(name)}
    dialect = x.services.dialect
    if dialect is not None and dialect.has_open_overrides:
        # The store follows another server's rules: no signature is needed, and values are sent as UTF-8.
        return {header: value.encode().decode("latin-1") for header, value in overrides.items()}
    if x.identity.anonymous:
        message = "Request specific response headers cannot be used for anonymous GET requests."
        raise S3Error("InvalidRequest", message)
    return overrides


async def _select(x: Exchange, record: ObjectRecord) -> _Selection:
    """Select the bytes that ``partNumber`` or ``Range`` asks for."""
    header = x.headers.get("range")
    whole = _Selection(Span(0, record.size), False, record.properties.attributes.checksum)

    if "partNumber" in x.query:
        if header is not None:
            message = "Cannot specify both Range header and partNumber query parameter."
            raise S3Error("InvalidRequest", message)
        return await _select_part(x, record, part_number(x), whole)

    if header is None or not _meets_if_range(x, record):
        return whole
    try:
        span = parse_range(header, record.size)
    except Unsatisfiable:
        if record.size == 0 and header.startswith("bytes=-") and follows_minio(x):
            return whole  # MinIO returns the last bytes even of an empty object
        raise invalid_range(header, record.size) from None
    if span is None:
        return whole  # an invalid header is ignored
    return _Selection(span, True, None)  # a 206 without a checksum, because that covers the whole object


def _meets_if_range(x: Exchange, record: ObjectRecord) -> bool:
    """Whether ``If-Range`` is absent or matches. Otherwise the client must get the whole object."""
    if_range = x.headers.get("if-range")
    if if_range is None or if_range == f'"{record.etag}"':
        return True
    last_modified = record.modified // 1000 * 1000  # the client knows it only in whole seconds
    return parse_http_date(if_range) == last_modified


async def _select_part(x: Exchange, record: ObjectRecord, number: int, whole: _Selection) -> _Selection:
    """Select a part. An object without a list of parts counts as one part."""
    if record.parts == 0 or record.segments is None:
        if number != 1:
            raise S3Error("InvalidPartNumber", PartNumberRequested=str(number), ActualPartCount="1")
        # Content-Range cannot describe zero bytes, so an empty part gets a 200.
        return _Selection(whole.span, is_partial=record.size > 0, checksum=whole.checksum)

    metadata = x.services.metadata
    start_and_part = await metadata.part(record.segments, number)
    if start_and_part is None:
        if not await metadata.parts(record.segments, limit=1):
            # The object was replaced, and its list of parts deleted. This is one of CHANGED.
            raise BlobMissing(record.key)
        raise S3Error("InvalidPartNumber", PartNumberRequested=str(number), ActualPartCount=str(record.parts))
    start, part = start_and_part

    is_composite = whole.checksum is not None and whole.checksum.type == "COMPOSITE"
    checksum = None
    if part.checksum and is_composite:
        checksum = replace(part.checksum, type="COMPOSITE")
    elif is_minio_sdk(x, "go"):
        checksum = part.checksum  # other clients could take it for the checksum of the whole object
    return _Selection(Span(start, part.size), is_partial=part.size > 0, checksum=checksum, parts=record.parts)
