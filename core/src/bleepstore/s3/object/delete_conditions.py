"""The conditions in an entry of DeleteObjects: ``ETag``, ``Size`` and ``LastModifiedTime``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_ObjectIdentifier.html
AWS has the last two only for directory buckets. But programs pass the entries of a listing to DeleteObjects,
and some SDKs then send each field that they know.
"""

from __future__ import annotations

from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange
from bleepstore.http.conditions import etags
from bleepstore.http.dates import parse_http_date, parse_iso_time
from bleepstore.metadata import Reason, Refused
from bleepstore.metadata.commands import Condition
from bleepstore.xml.shapes import ObjectIdentifier

MAX_SIZE = 2**63 - 1
"""The type of ``Size`` is a signed integer of 64 bits."""


def has_size_or_date(entry: ObjectIdentifier) -> bool:
    return entry.size is not None or entry.last_modified_time is not None


async def entry_conditions(x: Exchange, entry: ObjectIdentifier) -> tuple[Condition, dict[str, int]]:
    """Return ``condition`` and ``match`` for the command DeleteObject. Raises S3Error, Refused."""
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
    is_listed_version = has_size_or_date(entry) and entry.version_id is not None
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
