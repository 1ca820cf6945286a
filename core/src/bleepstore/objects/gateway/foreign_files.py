"""Updates the row of an object of a watched backend, such as a file that another program has changed.

Upstream has no ETags, and reading all of a large folder would take hours. So only small files get their MD5.
The others get a hash of their token with ``-1``: clients take it for the ETag of a multipart upload, and do
not compare it with the bytes. ``specs/storage/folders.md`` has the rules.
"""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Sequence
from typing import NamedTuple

from bleepstore.metadata import Attributes, Checksum, ObjectRecord
from bleepstore.metadata._file_commands import AdoptFile
from bleepstore.metadata.arrivals import arrival_of, with_arrival
from bleepstore.metadata.commands import AdoptObject, Content
from bleepstore.objects.gateway.engines import Engines, blob_of, etag_of_token
from bleepstore.objects.gateway.replaced_rows import has_own_access, replace_row
from bleepstore.objects.gateway.same_bytes import MAX_COMPARED
from bleepstore.objects.gateway.upstream_body import known_checksum
from bleepstore.objects.labels import DEFAULT_TYPE
from bleepstore.objects.server_body import MD5, RunningDigests
from bleepstore.storage import AccessRefused, BackendFailed, Blob, BlobMissing, TokenMismatch
from bleepstore.storage.guessed_types import guess_content_type
from bleepstore.storage.native import UpstreamObject
from bleepstore.storage.watched import WatchedBackend

MAX_HASHED = 8 * 1024**2
"""Bytes of the largest file that gets its MD5."""
MAX_READS = 3
"""A file that changes during this many reads gets no MD5."""
MAX_BATCHED = 256 * 1024
"""Bytes of the largest file that the backend hashes together with others."""
READERS = 4
"""Files that one scan reads at the same time. Each takes a thread and the memory of a piece."""
SAVE_TIME = 0.25
"""Seconds for which a file may be missing while an editor saves it."""
LATEST = 253_370_764_800_000
"""The beginning of the year 9999. Clients cannot parse later dates."""

log = logging.getLogger("bleepstore.scan")


class _Content(NamedTuple):
    etag: str
    checksum: Checksum | None = None
    is_same: bool | None = None
    """Whether the bytes are those of the row. ``None``: this is unknown."""


class Reading:
    """Asks the backend for the adoptions that share it, and limits their reads."""

    def __init__(self, storage: WatchedBackend, budget: float = math.inf) -> None:
        self._storage = storage
        self.budget = budget
        """Bytes that may still be read."""
        self.turn = asyncio.Semaphore(READERS)
        self._states: dict[str, UpstreamObject | None] = {}

    def without_budget(self) -> Reading:
        """A reading that takes turns with this one, and may read any number of bytes."""
        unlimited = Reading(self._storage)
        unlimited.turn = self.turn
        return unlimited

    async def prepare(self, names: Sequence[str]) -> None:
        """Ask for many files at once. Call it after the seqs of their rows were read. Raises StorageFault."""
        hashed = int(min(MAX_BATCHED, self.budget))
        self._states = dict(await self._storage.stat_many(names, hashed=hashed))
        size = sum(state.size for state in self._states.values() if state is not None and state.etag)
        self.budget = max(self.budget - size, 0)

    async def stat(self, name: str) -> UpstreamObject | None:
        if name in self._states:
            return self._states.pop(name)
        async with self.turn:
            return await self._storage.stat(name)


async def adopt_file(
    engines: Engines,
    name: str,
    *,
    bucket: int,
    key: str,
    seq: int,
    owner: str = "",
    reservation: str | None = None,
    reading: Reading | None = None,
    is_distrusted: bool = False,
) -> bool:
    """Adopt a file like ``adopt``. A row that is current stays as it is, and causes no event.

    ``is_distrusted``: the bytes did not match the row, so its token proves nothing.
    """
    storage = engines.storage
    assert isinstance(storage, WatchedBackend)
    reading = reading or Reading(storage)
    ends_intent = reservation is not None
    etag = ""
    modified = 0
    attributes = Attributes()
    is_same = False
    for reads_left in reversed(range(MAX_READS + 1)):
        file = await reading.stat(name)
        would_delete_row = file is None and seq != 0
        if would_delete_row and not ends_intent and await _has_tags_or_acl(engines, name, key):
            await asyncio.sleep(SAVE_TIME)  # an editor may be replacing the file
            file = await reading.stat(name)
        if file is None:
            break

        row = None
        allowed = reading
        if seq:
            bucket_record, row = await engines.metadata.object(file.bucket, key)
            if bucket_record is None or row is None or row.seq != seq:
                return False
            is_current = row.token == file.token and not is_distrusted
            if is_current and not ends_intent:
                return True
            if row.size == file.size and has_own_access(bucket_record, row):
                allowed = reading.without_budget()  # who may read the file must not depend on a scan's budget
        if not reads_left:
            allowed = Reading(storage, budget=0)  # a file that keeps changing still gets its row

        try:
            content = await _content(engines, file, row, allowed, is_distrusted=is_distrusted)
            is_same = row is not None and _has_same_bytes(storage, file, row, content)
            attributes = await _attributes(storage, file, row, content)
        except (BlobMissing, TokenMismatch):
            continue
        etag = content.etag
        modified = min(max(file.modified, 0), LATEST)
        if row is not None and content.is_same and storage.may_be_same(blob_of(row), file):
            modified = row.modified
        if row is not None and content.is_same and modified == row.modified:
            arrived = arrival_of(row.properties.attributes)
        else:
            arrived = engines.clock()  # a file keeps its date when it is moved here
        attributes = with_arrival(attributes, arrived)
        break
    log.debug("another program %s %s", "removed" if file is None else "wrote", name)
    has_file_commands = getattr(engines.metadata, "has_file_commands", False)
    kind = AdoptFile if has_file_commands else AdoptObject
    adoption = kind(
        id=engines.new_id(),
        at=engines.clock(),
        bucket=bucket,
        key=key,
        seq=seq,
        content=None if file is None else Content(size=file.size, blob=name, token=file.token),
        etag=etag,
        owner=owner,
        modified=modified,
        attributes=attributes,
        reservation=reservation,
    )
    if file is None or not seq:
        return await engines.metadata.apply(adoption)
    return await replace_row(engines, file.bucket, adoption, is_same=is_same)


def was_uploaded(row: ObjectRecord) -> bool:
    """Whether the bytes of a row came from an S3 client. The files of other programs get no checksum."""
    return row.properties.attributes.checksum is not None


def _has_same_bytes(
    storage: WatchedBackend, file: UpstreamObject, row: ObjectRecord, content: _Content
) -> bool:
    return storage.may_be_same(blob_of(row), file) if content.is_same is None else content.is_same


async def _has_tags_or_acl(engines: Engines, name: str, key: str) -> bool:
    # Tags and ACLs are stored only in the row, so they are lost with it.
    _, row = await engines.metadata.object(name.partition("/")[0], key)
    return row is not None and (row.properties.tags is not None or row.properties.acl is not None)


async def _attributes(
    storage: WatchedBackend, file: UpstreamObject, row: ObjectRecord | None, content: _Content
) -> Attributes:
    # Headers and metadata belong to bytes, so those of the row never pass to other bytes.
    headers = file.headers
    metadata = file.metadata
    if row is not None:
        blob = blob_of(row)
        known = row.properties.attributes
        has_same_bytes = _has_same_bytes(storage, file, row, content)
        has_same_headers = headers == known.headers and metadata == known.metadata

        # A file keeps its headers when another program edits it, so they may describe the old bytes.
        may_be_outdated = headers and not (has_same_bytes and has_same_headers)
        if may_be_outdated and await storage.reject_headers(blob, file, are_of_blob=has_same_headers):
            headers = {}
            metadata = {}
        if not headers and has_same_bytes:
            headers = known.headers
            metadata = known.metadata
    headers = headers or {"content-type": guess_content_type(file.key) or DEFAULT_TYPE}
    return Attributes(headers=dict(headers), metadata=dict(metadata), checksum=content.checksum)


async def _content(
    engines: Engines,
    file: UpstreamObject,
    row: ObjectRecord | None,
    reading: Reading,
    *,
    is_distrusted: bool,
) -> _Content:
    """ETag and checksum: those of the row if the bytes are the same. Raises BlobMissing, TokenMismatch."""
    storage = engines.storage
    assert isinstance(storage, WatchedBackend)
    if row is None or row.size != file.size:
        return _Content(await _new_etag(engines, file, reading), is_same=False)

    # First try to decide without reading the file.
    same = _Content(row.etag, await _checksum(engines, row), is_same=True)
    if file.etag == row.etag:
        return same
    # If nothing shows a write, other bytes in an uploaded file are damage, and must not get a new checksum.
    if storage.is_at(blob_of(row), file) and (was_uploaded(row) or not is_distrusted):
        return same
    if same.checksum is None and file.etag and MD5.fullmatch(row.etag):
        return _Content(file.etag, is_same=False)  # both ETags are an MD5, and they differ

    # If the row has a digest, compare the bytes with it.
    if same.checksum is not None or MD5.fullmatch(row.etag):
        digests = await _read(engines, file, reading, MAX_COMPARED, same.checksum)
        if digests is not None:
            if not digests.mismatch(file.size, row.etag, same.checksum):
                return same
            etag = digests.md5 if file.size <= MAX_HASHED else etag_of_token(file)
            return _Content(etag, is_same=False)

    # The bytes cannot be compared, so only the tokens are left.
    if not is_distrusted and storage.is_harmless(blob_of(row), file):
        return same
    return _Content(await _new_etag(engines, file, reading), is_same=False if is_distrusted else None)


async def _new_etag(engines: Engines, file: UpstreamObject, reading: Reading) -> str:
    if file.etag:
        return file.etag
    digests = await _read(engines, file, reading, MAX_HASHED)
    return etag_of_token(file) if digests is None else digests.md5


async def _checksum(engines: Engines, row: ObjectRecord) -> Checksum | None:
    """The checksum of all bytes, because an adopted row has no parts."""
    return None if row.properties.attributes.checksum is None else await known_checksum(engines.metadata, row)


async def _read(
    engines: Engines, file: UpstreamObject, reading: Reading, limit: int, checksum: Checksum | None = None
) -> RunningDigests | None:
    """Compute the digests of a file. ``None`` if it is too large or unreadable; it is still listed then."""
    if file.size > min(limit, reading.budget):
        return None
    reading.budget -= file.size
    digests = RunningDigests(None if checksum is None else checksum.algorithm)
    if not file.size:
        return digests
    try:
        async with reading.turn:
            reader = await engines.storage.open(Blob(name=file.name, size=file.size, token=file.token))
            try:
                async for piece in reader:
                    await digests.update(piece)
            finally:
                await reader.close()
    except (AccessRefused, BackendFailed):
        return None
    return digests
