"""Compares the versions of a key at a plugin's source with those in the store."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.replication import KeyHistory
from bleepstore.metadata.version_ids import VERSIONING

from bleepstore_transfer.object_import import is_same
from bleepstore_transfer.plugin_sources.source_items import VersionItem
from bleepstore_transfer.replica_plan import DELETED, HERE, NEW

CHANGED = "changed"
OTHER_OBJECT = "the store has a different object with this key: --overwrite replaces it"
NEWER_VERSIONS = "the null version cannot be added because the store has newer versions of this key"


class Decision(NamedTuple):
    kind: str
    """NEW, HERE, DELETED or CHANGED."""
    detail: str = ""


def has_versions(services: Services) -> bool:
    """Whether the store can keep versions with the ids of a source."""
    return services.objects.keeps_versions and services.metadata.replication is not None


async def decide(
    services: Services, bucket: BucketRecord, items: Sequence[VersionItem], *, overwrite: bool
) -> list[Decision]:
    """A decision for each version of a key. ``items``: the oldest first."""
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
                decisions.append(_decide_null(item, history, may_replace=may_replace))
            elif item.version in stored_ids:
                decisions.append(Decision(HERE))
            elif item.version in history.deleted:
                decisions.append(Decision(DELETED))
            else:
                decisions.append(Decision(NEW))
        return decisions

    _, row = await services.metadata.object(bucket.name, first.key)
    if row is not None and is_same(row, first):
        return [Decision(HERE)]
    if row is None or overwrite:
        return [Decision(NEW)]
    return [Decision(CHANGED, OTHER_OBJECT)]


def _decide_null(item: VersionItem, history: KeyHistory, *, may_replace: bool) -> Decision:
    """Decide about a version ``null``, which the store can add only as the latest one."""
    versions = history.versions.values()
    can_compare_etags = item.etag or item.marker
    for known in versions:
        has_same_date = known.modified == item.modified
        has_same_content = known.etag == item.etag if can_compare_etags else has_same_date
        # An import into a bucket whose versioning was enabled at that moment has given it an id.
        is_imported_with_id = has_same_date and not known.is_replica
        if has_same_content and (known.version is None or is_imported_with_id):
            return Decision(HERE)
    if may_replace:
        return Decision(NEW)
    if any(known.version is None for known in versions):
        return Decision(CHANGED, OTHER_OBJECT)
    if any(known.modified > item.modified for known in versions):
        return Decision(CHANGED, NEWER_VERSIONS)
    return Decision(NEW)
