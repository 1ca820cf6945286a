"""Compares the versions of a key at a plugin's source with those in the store."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.replication import KeyHistory
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING

from bleepstore_transfer.plugin_sources.source_items import VersionItem
from bleepstore_transfer.replica_plan import DELETED, HERE, NEW, imported_id

CHANGED = "changed"
OTHER_OBJECT = "the store has a different object with this key: --overwrite replaces it"
NEWER_VERSIONS = "the null version cannot be added because the store has newer versions of this key"


class Decision(NamedTuple):
    kind: str
    """NEW, HERE, DELETED or CHANGED."""
    detail: str = ""
    renamed: VersionItem | None = None
    """A version ``null`` with its :func:`substitute_id`, if it has or gets that id in the store."""


def substitute_id(item: VersionItem) -> str:
    """The id for a version ``null`` if versioning must stay enabled. ``import --replica`` recognizes it."""
    return imported_id(replace(item, version=NULL_VERSION))


def has_versions(services: Services) -> bool:
    """Whether the store can keep versions with the ids of a source."""
    return services.objects.keeps_versions and services.metadata.replication is not None


async def decide(
    services: Services,
    bucket: BucketRecord,
    items: Sequence[VersionItem],
    *,
    overwrite: bool,
    keeps_null: bool,
) -> list[Decision]:
    """A decision for each version of a key. ``items``: the oldest first.

    ``keeps_null``: whether a new version ``null`` keeps that id.
    """
    reads = services.metadata.replication
    first = items[0]
    is_plain = len(items) == 1 and first.version is None and VERSIONING not in bucket.documents
    if reads is not None and not is_plain:
        history = await reads.key_history(bucket.id, first.key)
        stored_ids = {known.version for known in history.versions.values()}
        decisions = []
        for item in items:
            if item.version is None:
                may_replace = overwrite and item is items[-1]
                decisions.append(_decide_null(item, history, may_replace=may_replace, keeps_null=keeps_null))
            elif item.version in stored_ids:
                decisions.append(Decision(HERE))
            elif item.version in history.deleted:
                decisions.append(Decision(DELETED))
            else:
                decisions.append(Decision(NEW))
        return decisions

    _, row = await services.metadata.object(bucket.name, first.key)
    if (
        row is not None
        and row.size == first.size
        and (row.etag == first.etag or row.modified == first.modified)
    ):
        return [Decision(HERE)]
    if row is None or overwrite:
        return [Decision(NEW)]
    return [Decision(CHANGED, OTHER_OBJECT)]


def _decide_null(item: VersionItem, history: KeyHistory, *, may_replace: bool, keeps_null: bool) -> Decision:
    """Decide about a version ``null``. With that id, the store can add it only as the latest one."""
    versions = history.versions.values()
    renamed = replace(item, version=substitute_id(item))
    if any(known.version == renamed.version for known in versions):
        return Decision(HERE, renamed=renamed)
    if renamed.version in history.deleted:
        return Decision(DELETED)

    can_compare_etags = item.etag or item.marker
    for known in versions:
        has_same_date = known.modified == item.modified
        has_same_content = known.etag == item.etag if can_compare_etags else has_same_date
        # An import into a bucket whose versioning was enabled at that moment has given it an id.
        is_imported_with_id = has_same_date and not known.is_replica
        if has_same_content and (known.version is None or is_imported_with_id):
            return Decision(HERE)

    if not may_replace and any(known.version is None for known in versions):
        return Decision(CHANGED, OTHER_OBJECT)
    newest = max((known.modified for known in versions), default=-1)
    if not keeps_null:
        # Versions with ids are sorted by their dates, so a replacement must be the newest.
        modified = max(item.modified, newest + 1) if may_replace else item.modified
        return Decision(NEW, renamed=replace(renamed, modified=modified))
    if not may_replace and newest > item.modified:
        return Decision(CHANGED, NEWER_VERSIONS)
    return Decision(NEW)
