"""Compares an object with the reply of another server to HeadObject: its bytes, headers and lock."""

from __future__ import annotations

import asyncio
import hashlib
import re
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing, suppress
from email.utils import parsedate_to_datetime
from typing import Any

from bleepstore.errors import S3Error
from bleepstore.http.object_headers import (
    DEFAULT_CONTENT_TYPE,
    META,
    SYSTEM_HEADERS,
    metadata_headers,
    stored_encoding,
    user_metadata,
)
from bleepstore.metadata import Attributes, Lock
from bleepstore.metadata.default_retention import COMPLIANCE
from bleepstore.objects.checksums import FULL_OBJECT
from bleepstore.objects.server_body import MD5, RunningDigests

from bleepstore_transfer.export_targets import Original, State
from bleepstore_transfer.s3_endpoint import HEADER_FIELDS, is_opaque, whole_checksum
from bleepstore_transfer.verifying import verifiable_etag

Head = Mapping[str, Any]
SERVER_DEFAULTS = {
    "cache-control": re.compile(r"private, ?max-age=0|public, ?max-age=3600"),
    "content-disposition": re.compile(r"inline; ?filename=.*"),
}
"""Values that servers send for objects without this header."""
UNTYPED = ("", DEFAULT_CONTENT_TYPE, "application/octet-stream")


async def parts_of(pieces: AsyncGenerator[bytes, None], size: int) -> AsyncGenerator[bytes, None]:
    """Yield parts of exactly ``size`` bytes and the rest, so that equal bytes always give the same ETag."""
    waiting: list[bytes] = []
    held = 0
    async with aclosing(pieces):
        async for piece in pieces:
            rest = piece
            while held + len(rest) >= size:
                part = b"".join([*waiting, rest[: size - held]])
                rest = rest[size - held :]
                waiting = []
                held = 0
                yield part
            waiting.append(rest)
            held += len(rest)
    if held:
        yield b"".join(waiting)


async def state_of_bytes(original: Original, head: Head, part_size: int) -> State:
    """Compare by digests. Reads the original if those in its row do not decide.

    ``part_size``: the size of the parts in which an export uploads this object.
    """
    row = original.row
    if head["ContentLength"] != row.size:
        return State.OTHER
    etag = head.get("ETag", "").strip('"')
    is_md5 = MD5.fullmatch(etag) and not is_opaque(head)
    if is_md5 and MD5.fullmatch(verifiable_etag(row)):
        return State.SAME if etag == row.etag else State.OTHER

    ours = row.properties.attributes.checksum
    theirs = whole_checksum(head)
    if ours and theirs and ours.type == FULL_OBJECT and ours.algorithm == theirs.algorithm:
        return State.SAME if ours.value == theirs.value else State.OTHER
    if etag and etag == row.etag:
        return State.SAME

    parts = -(-row.size // part_size)
    has_our_parts = etag.endswith(f"-{parts}") and not is_opaque(head)
    if not (is_md5 or theirs or has_our_parts):
        return State.UNPROVEN
    digests = RunningDigests(None if theirs is None else theirs.algorithm)
    of_parts = hashlib.md5(usedforsecurity=False)
    async with aclosing(parts_of(original.read(), part_size)) as bodies:
        async for body in bodies:
            await digests.update(body)
            of_parts.update((await asyncio.to_thread(hashlib.md5, body, usedforsecurity=False)).digest())
    if etag in (digests.md5, f"{of_parts.hexdigest()}-{parts}"):
        return State.SAME
    if theirs is not None and not is_md5:
        return State.SAME if digests.checksum == theirs else State.OTHER
    return State.UNPROVEN  # as many parts can have other sizes


def other_properties(attributes: Attributes, head: Head) -> list[str]:
    """The names of the headers and the user metadata that differ in more than their spelling."""
    theirs = {name: head.get(field, "") for name, field in HEADER_FIELDS.items()}
    theirs["expires"] = head.get("ExpiresString", "")
    theirs["content-encoding"] = stored_encoding(theirs["content-encoding"])
    for name, default in SERVER_DEFAULTS.items():
        if name not in attributes.headers and default.fullmatch(theirs[name]):
            theirs[name] = ""
    if not theirs["cache-control"] and head.get("CacheControl") and "expires" not in attributes.headers:
        theirs["expires"] = ""  # the server derives it from its default Cache-Control

    ours = attributes.headers
    names = [name for name in SYSTEM_HEADERS if not _is_equivalent(name, ours.get(name, ""), theirs[name])]
    sent = _decoded(metadata_headers(attributes.metadata))
    kept = _decoded({META + name.lower(): value for name, value in head.get("Metadata", {}).items()})
    return names + [name for name in sorted(sent | kept) if sent.get(name) != kept.get(name)]


def _is_equivalent(name: str, ours: str, theirs: str) -> bool:
    if name == "expires":
        with suppress(ValueError, OverflowError):
            return parsedate_to_datetime(ours) == parsedate_to_datetime(theirs)
    ours = _without_spaces(ours)
    theirs = _without_spaces(theirs)
    if name in ("content-disposition", "x-amz-website-redirect-location"):
        return ours == theirs  # they have names, whose case matters
    ours = ours.lower()
    theirs = theirs.lower()
    if name == "content-type":
        is_untyped = ours in UNTYPED and theirs in UNTYPED
        return is_untyped or theirs in (ours, f"{ours};charset=utf-8")
    return ours == theirs


def _without_spaces(value: str) -> str:
    return re.sub(r" ?([,;]) ?", r"\1", " ".join(value.split()))


def _decoded(headers: Mapping[str, str]) -> dict[str, str]:
    """The values as text. Servers encode them in their own way, and some omit empty ones."""
    texts = {}
    for name, value in headers.items():
        text = value
        with suppress(S3Error):  # too long for this store
            (text,) = user_metadata({name: value}).values()
        if text.strip():
            texts[name] = " ".join(text.split())
    return texts


def lacks_retention(lock: Lock, head: Head) -> bool:
    """Whether the retention of a copy is weaker or shorter than that of ``lock``."""
    if lock.until is None:
        return False
    until = head.get("ObjectLockRetainUntilDate")
    if until is None or head.get("ObjectLockMode") not in (lock.mode, COMPLIANCE):
        return True
    return int(until.timestamp()) < lock.until // 1000  # some servers keep only whole seconds


def lacks_hold(lock: Lock, head: Head) -> bool:
    return bool(lock.hold) and head.get("ObjectLockLegalHoldStatus") != "ON"
