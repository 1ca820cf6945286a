"""Compares the headers, metadata, tags, lock and bytes of a version with those of its copy."""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
from collections.abc import AsyncIterable, Mapping
from datetime import datetime

from bleepstore.client.s3 import Object
from bleepstore.client.transport import header_text
from bleepstore.exchange import Services
from bleepstore.metadata import Lock, ObjectRecord
from bleepstore.metadata.replication import DATA, LEGAL_HOLD, RETENTION, TAGS
from bleepstore.s3.other_servers.replica_protocol import SOURCE_VERSION
from bleepstore.s3.tags import tag_pairs

from bleepstore_features.replication.destination import Destination

HASHED_INLINE = 64 * 1024
"""Larger pieces are hashed in a thread."""


class ContentCheck:
    """The methods raise ClientError, and StorageFault if the version cannot be read."""

    def __init__(self, services: Services, destination: Destination, record: ObjectRecord, copy: str) -> None:
        """Prepare to compare ``record`` with its copy, whose version id at the target is ``copy``."""
        self._services = services
        self._destination = destination
        self._record = record
        self._copy = copy

    async def differences(self, head: Object, lock: Lock | None) -> dict[str, int]:
        """The names of all that differs, each with the work that repairs it."""
        attributes = self._record.properties.attributes
        lock = lock or Lock()
        # Servers add a content type if the source has none, so only the headers of the source count.
        differences = {
            name: DATA
            for name, value in attributes.headers.items()
            if not _is_same_header(name, value, head.headers.get(name))
        }
        is_held = head.headers.get("x-amz-object-lock-legal-hold") == "ON"
        for name, work, is_same in (
            ("metadata", DATA, _user_metadata(attributes.metadata) == _user_metadata(head.metadata)),
            ("tags", TAGS, await self._has_same_tags()),
            ("retention", RETENTION, self._has_same_retention(head.headers, lock)),
            ("legal hold", LEGAL_HOLD, is_held == bool(lock.hold)),
            ("bytes", DATA, await self._has_same_bytes()),
        ):
            if not is_same:
                differences[name] = work
        return differences

    async def _has_same_tags(self) -> bool:
        query = {"tagging": "", "versionId": self._copy}
        root, _ = await self._destination.document("GET", self._record.key, query)
        tags = {tag.findtext("{*}Key"): tag.findtext("{*}Value") or "" for tag in root.iterfind(".//{*}Tag")}
        return tags == dict(tag_pairs(self._record.properties.tags))

    def _has_same_retention(self, headers: Mapping[str, str], lock: Lock) -> bool:
        """Whether the copy has the retention of its source.

        A copy without a retention of its own can have the default retention of its bucket.
        """
        if lock.until is None or lock.until <= self._services.clock():
            return True
        try:
            until = datetime.fromisoformat(headers.get("x-amz-object-lock-retain-until-date", ""))
        except ValueError:
            return False
        is_same_time = abs(until.timestamp() * 1000 - lock.until) < 1000  # some servers keep whole seconds
        return is_same_time and headers.get("x-amz-object-lock-mode") == lock.mode

    async def _has_same_bytes(self) -> bool:
        """Whether the copy has the bytes of its source.

        One side is read after the other, so that no connection is idle while a disk is slow.
        """
        destination = self._destination
        record = self._record
        async with contextlib.aclosing(self._services.objects.read(record)) as pieces:
            expected = await _digest(pieces)
        async with await destination.client.get_object(destination.bucket, record.key, self._copy) as reply:
            return await _digest(reply) == expected


async def _digest(pieces: AsyncIterable[bytes]) -> bytes:
    digest = hashlib.sha256()
    async for piece in pieces:
        if len(piece) > HASHED_INLINE:
            await asyncio.to_thread(digest.update, piece)
        else:
            digest.update(piece)
    return digest.digest()


def _user_metadata(metadata: Mapping[str, str]) -> dict[str, str]:
    return {name.lower(): value.strip() for name, value in metadata.items() if name != SOURCE_VERSION}


def _is_same_header(name: str, stored: str, received: str | None) -> bool:
    """Whether the copy has the stored value of a header.

    A stored value has a character for each byte, or is text if it was imported.
    """
    if received is None:
        return False
    if name == "expires":  # servers write the date in their own form
        return True
    with contextlib.suppress(UnicodeEncodeError):
        stored = header_text(stored.encode("latin-1"))
    return stored.strip() == received.strip()
