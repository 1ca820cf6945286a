"""Reads all rules of a bucket, and lists its versions and uploads with the facts that these rules need.

The rules are those of its lifecycle configuration, and the rule of the setting ``keep_deleted``.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import NamedTuple

from bleepstore.metadata import AgedVersion, BucketRecord, MetadataDamaged, MetadataEngine, UploadRecord
from bleepstore.metadata.lifecycle_rules import (
    LIFECYCLE,
    ParsedLifecycleRule,
    Rules,
    Version,
    read_rules,
    read_rules_in_turns,
)
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.turns import in_turns
from bleepstore.upkeep.keep_deleted import ENABLED, KEEP_DELETED, RULE, read_setting

DOCUMENTS = frozenset({LIFECYCLE, KEEP_DELETED})
"""Names of the bucket documents with rules."""
PAGE = 1000
"""Versions per read."""
_ALL = 1 << 60


class StoredRules(NamedTuple):
    """The documents of a bucket. They are compared to notice that rules changed."""

    configuration: bytes | None
    keep_deleted: bytes | None

    def read(self, day: int) -> Rules:
        """Parse the rules. ``day`` is the setting ``lifecycle.day``."""
        rules = Rules((), day=day) if self.configuration is None else read_rules(self.configuration, day)
        if self.keep_deleted is None:
            return rules
        return Rules((*rules.all, _rule_of(self.keep_deleted)), rules.disabled, day=day)

    async def read_in_turns(self, day: int) -> Rules:
        """Read the rules, and let other tasks run while a long configuration is parsed."""
        if self.configuration is not None:
            await read_rules_in_turns(self.configuration, day)  # `read` finds the result in the cache
        return self.read(day)


async def stored_rules(metadata: MetadataEngine, bucket: int, *, ended: bool = False) -> StoredRules | None:
    """Read the rules of a bucket; ``None`` if it has none, or does not exist any more.

    If ``keep_deleted`` is off and a client enables versioning, all versions are kept from then on. ``ended``:
    include the rule of the setting nevertheless, because it may have removed versions before.
    """
    read = metadata.bucket_document
    kept = await read(bucket, KEEP_DELETED)
    if (
        kept is not None
        and not ended
        and read_setting(kept).off
        and await read(bucket, VERSIONING) == ENABLED
    ):
        kept = None
    stored = StoredRules(await read(bucket, LIFECYCLE), kept)
    return None if stored == (None, None) else stored


async def aged_versions(
    metadata: MetadataEngine,
    bucket: BucketRecord,
    rules: Rules,
    *,
    prefix: str = "",
    after: str = "",
    skipped: Callable[[int], None] = lambda count: None,
) -> AsyncIterator[tuple[AgedVersion, Version]]:
    """Yield all versions that a rule may match. ``after``: the last key that was handled completely.

    ``skipped`` gets the number of damaged keys that each page has left out.
    """
    for rule_prefix in rules.prefixes:
        if rule_prefix.startswith(prefix) or prefix.startswith(rule_prefix):
            longer_prefix = max(rule_prefix, prefix, key=len)
            async for version in _versions(metadata, bucket, longer_prefix, after, skipped):
                yield version


async def _versions(
    metadata: MetadataEngine, bucket: BucketRecord, prefix: str, key: str, skipped: Callable[[int], None]
) -> AsyncIterator[tuple[AgedVersion, Version]]:
    after = (key, 0)
    newer = 0
    above: AgedVersion | None = None
    marker: AgedVersion | None = None
    """A delete marker that is the latest version. The next row shows whether it is the only one."""
    while True:
        page = await metadata.aged_versions(bucket.id, prefix=prefix, after=after, limit=PAGE)
        skipped(getattr(page, "skipped", 0))
        async for row in in_turns(page):  # a thousand rules take a millisecond for each version
            if marker is not None:
                yield marker, _facts(marker, alone=marker.key != row.key)
                marker = None
            if above is None or row.key != above.key:
                newer = 0
                if row.marker:
                    marker = row
                else:
                    yield row, _facts(row)
            else:
                yield row, _facts(row, since=above.modified if row.since is None else row.since, newer=newer)
                newer += not row.marker
            above = row
        if len(page) < PAGE:
            break
        after = page[-1].key, page[-1].seq
    if marker is not None:
        yield marker, _facts(marker, alone=True)


def _facts(row: AgedVersion, *, since: int | None = None, newer: int = 0, alone: bool = False) -> Version:
    return Version(
        row.key, row.size, row.modified, row.tags, row.storage_class, row.marker == 1, since, newer, alone
    )


async def uploads(
    metadata: MetadataEngine, bucket: BucketRecord, *, prefix: str = ""
) -> AsyncIterator[UploadRecord]:
    """Yield the unfinished multipart uploads of a bucket, unchecked. Unreadable ones are left out."""
    after = ("", "")
    last = ("", 0, "")
    while True:
        try:
            page = await metadata.list_uploads(
                bucket.id, prefix=prefix, delimiter="", after=after, limit=PAGE
            )
        except (MetadataDamaged, TypeError, AttributeError, ValueError, LookupError):
            # A damaged value ends the listing. This slow read leaves out its upload.
            for record in await metadata.expired_uploads(_ALL, _ALL):
                is_listed = (
                    record.bucket == bucket.id and record.completed is None and record.key.startswith(prefix)
                )
                if is_listed and (record.key, record.created, record.id) > last:
                    yield record
            return
        async for upload in in_turns(page.entries):
            assert isinstance(upload, UploadRecord)
            after = (upload.key, upload.id)
            last = (upload.key, upload.created, upload.id)
            yield upload
        if not page.truncated:
            return


def _rule_of(stored: bytes) -> ParsedLifecycleRule:
    """The lifecycle rule for a stored setting."""
    return ParsedLifecycleRule(RULE, old_days=read_setting(stored).days, lone_markers=True)
