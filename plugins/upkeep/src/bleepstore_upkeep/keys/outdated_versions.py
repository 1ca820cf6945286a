"""Counts the versions that ``bleepstore rekey`` would rewrite, a part of the store at a time.

It reads only metadata. Unlike ``rekey --dry-run`` it creates no data key and needs no key provider.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence
from time import monotonic
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, DataKey, VersionEntry
from bleepstore.metadata.encryption import SSE_C, SSE_S3, Encryption
from bleepstore.metadata.version_ids import NULL_VERSION, place_id
from bleepstore.objects.encryption.bucket_defaults import BucketDefaults
from bleepstore.turns import in_turns
from bleepstore.upkeep.store_listing import PAGE, open_and_hidden_buckets

from bleepstore_upkeep.keys.rekeyed_copies import encrypting_bucket

SECONDS = 0.25
"""After this time, a call ends with the counts so far."""
COUNTS = ("earlier_key", "to_encrypt", "current", "plain", "customer")
"""``rekey`` rewrites the versions of the first two."""


class Position(NamedTuple):
    """The last version that was counted. With an empty key: the beginning of the bucket."""

    bucket: str
    key: str
    seq: int


class OutdatedVersions:
    def __init__(self, services: Services, keys: Sequence[DataKey]) -> None:
        self._services = services
        self._defaults = BucketDefaults(services.metadata)
        newest = {key.kms_key: key.id for key in keys}
        self._earlier = {key.id for key in keys} - set(newest.values())
        self.counts = dict.fromkeys(COUNTS, 0)

    async def count(self, after: Position) -> Position | None:
        """Add to :attr:`counts`. Returns the position for the next call, or ``None`` at the end."""
        end = monotonic() + SECONDS
        async for bucket in open_and_hidden_buckets(self._services):
            if bucket.name < after.bucket:
                continue
            if bucket.name > after.bucket:
                if after.bucket and monotonic() >= end:
                    return Position(bucket.name, "", 0)
                after = Position(bucket.name, "", 0)
            async for entry in self._versions(bucket, after):
                if not entry.marker:
                    await self._count_version(bucket, entry)
                if monotonic() >= end:
                    return Position(bucket.name, entry.key, entry.seq)
        return None

    async def _versions(self, bucket: BucketRecord, start: Position) -> AsyncIterator[VersionEntry]:
        after = (start.key, place_id(start.seq)) if start.key else ("", "")
        while True:
            page = await self._services.metadata.list_versions(
                bucket.id, prefix="", delimiter="", after=after, limit=PAGE
            )
            async for entry in in_turns(page.entries):
                assert isinstance(entry, VersionEntry)
                after = entry.key, place_id(entry.seq)
                yield entry
            if not page.truncated:
                return

    async def _count_version(self, bucket: BucketRecord, entry: VersionEntry) -> None:
        _, record = await self._services.metadata.object(
            bucket.name, entry.key, entry.version or NULL_VERSION
        )
        if record is not None:
            self.counts[await self._kind(bucket, record.properties.attributes.encryption)] += 1

    async def _kind(self, bucket: BucketRecord, existing: Encryption | None) -> str:
        if existing is not None and existing.algorithm == SSE_C:
            return "customer"
        if existing is not None and existing.cipher:
            return "earlier_key" if existing.data_key in self._earlier else "current"
        if self._services.objects.encrypts_all:
            return "to_encrypt"
        wanted = await self._defaults.apply(
            await encrypting_bucket(self._services.metadata, bucket), existing
        )
        disk_encrypts = self._services.settings.storage.encrypted_at_rest
        return "plain" if wanted is None or (wanted.algorithm == SSE_S3 and disk_encrypts) else "to_encrypt"
