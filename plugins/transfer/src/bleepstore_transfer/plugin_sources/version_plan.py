"""Compares the versions of a key at a plugin's source with those in the store."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, ObjectRecord
from bleepstore.metadata.replication import KeyHistory, KnownVersion
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING

from bleepstore_transfer.comparing import OTHER_BYTES, OTHER_VERSION
from bleepstore_transfer.import_pass import present_row
from bleepstore_transfer.plugin_sources.source_items import VersionItem
from bleepstore_transfer.replica_plan import DELETED, HERE, NEW, imported_id

CHANGED = "changed"
REPLACEABLE = "{}: --overwrite replaces it"
NEWER_VERSIONS = "the null version cannot be added because the store has newer versions of this key"


class Decision(NamedTuple):
    kind: str
    """NEW, HERE, DELETED or CHANGED."""
    detail: str = ""
    renamed: VersionItem | None = None
    """A version ``null`` with its :func:`substitute_id`, if it gets that id in the store."""
    row: ObjectRecord | None = None
    """The copy of an object that is HERE."""


Compare = Callable[[ObjectRecord, VersionItem], Awaitable[str]]
"""Returns how an object of the store differs from a version of the source, or ``""``."""


def substitute_id(item: VersionItem) -> str:
    """The id for a version ``null`` if versioning must stay enabled. ``import --replica`` recognizes it."""
    return imported_id(replace(item, version=NULL_VERSION))


def has_versions(services: Services) -> bool:
    """Whether the store can keep versions with the ids of a source."""
    return services.objects.keeps_versions and services.metadata.replication is not None


@dataclass(kw_only=True)
class VersionPlan:
    services: Services
    bucket: BucketRecord
    compare: Compare
    overwrite: bool
    keeps_null: bool
    """Whether a new version ``null`` keeps that id."""
    asks_storage: bool = False
    """See :func:`present_row`."""

    async def decide(self, items: Sequence[VersionItem]) -> list[Decision]:
        """A decision for each version of a key. ``items``: the oldest first. Raises as ``compare`` does."""
        reads = self.services.metadata.replication
        first = items[0]
        is_plain = len(items) == 1 and first.version is None and VERSIONING not in self.bucket.documents
        if reads is None or is_plain:
            return [await self._decide_plain(first)]

        history = await reads.key_history(self.bucket.id, first.key)
        by_id = {known.version: known for known in history.versions.values()}
        decisions = []
        for item in items:
            version = item.version or substitute_id(item)
            if version in by_id:
                decision = await self._match(item, by_id[version])
                if decision.detail == OTHER_BYTES:
                    decision = Decision(CHANGED, OTHER_VERSION)
            elif version in history.deleted:
                decision = Decision(DELETED)
            elif item.version is None:
                decision = await self._decide_null(item, history, is_newest=item is items[-1])
            else:
                decision = Decision(NEW)
            decisions.append(decision)
        return decisions

    async def _decide_plain(self, item: VersionItem) -> Decision:
        row = await present_row(self.services, self.bucket, item.key, asks_storage=self.asks_storage)
        if row is None:
            return Decision(NEW)
        difference = await self.compare(row, item)
        if not difference:
            return Decision(HERE, row=row)
        return Decision(NEW) if self.overwrite else Decision(CHANGED, REPLACEABLE.format(difference))

    async def _match(self, item: VersionItem, known: KnownVersion) -> Decision:
        """HERE if a version of the store is the same as the item, otherwise CHANGED."""
        is_marker = not known.etag
        if is_marker and item.marker:
            return Decision(HERE)
        if is_marker or item.marker:
            return Decision(CHANGED, OTHER_BYTES)
        _, row = await self.services.metadata.object(
            self.bucket.name, item.key, known.version or NULL_VERSION
        )
        difference = OTHER_BYTES if row is None else await self.compare(row, item)
        return Decision(CHANGED, difference) if difference else Decision(HERE, row=row)

    async def _decide_null(self, item: VersionItem, history: KeyHistory, *, is_newest: bool) -> Decision:
        """Decide about a version ``null``. With that id, the store can add it only as the latest one."""
        versions = history.versions.values()
        difference = ""
        for known in versions:
            # An import into a bucket whose versioning was enabled at that moment has given it an id.
            may_be_imported = known.modified == item.modified and not known.is_replica
            if known.version is None or may_be_imported:
                decision = await self._match(item, known)
                if decision.kind == HERE:
                    return decision
                if known.version is None:
                    difference = decision.detail

        may_replace = self.overwrite and is_newest
        if difference and not may_replace:
            return Decision(CHANGED, REPLACEABLE.format(difference))
        newest = max((known.modified for known in versions), default=-1)
        if not self.keeps_null:
            # Versions with ids are sorted by their dates, so a replacement must be the newest.
            modified = max(item.modified, newest + 1) if may_replace else item.modified
            return Decision(NEW, renamed=replace(item, version=substitute_id(item), modified=modified))
        if not may_replace and newest > item.modified:
            return Decision(CHANGED, NEWER_VERSIONS)
        return Decision(NEW)
