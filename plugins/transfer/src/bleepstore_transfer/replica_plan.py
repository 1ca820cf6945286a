"""Decides which versions of a key at another server are imported, and with which id and date.

The id of an imported version is ``f``, 7 hex digits of its position among the versions of the same
millisecond, and 24 of a digest of its id, ETag and date at the source. A later run finds it by the digest,
because positions change when versions are deleted. ETag and date are part of it, because each overwrite in a
bucket without versioning has the id ``null`` again.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bleepstore.metadata.replication import KeyHistory, Replica

from bleepstore_transfer.import_sources import Item

NEW = "to import"
HERE = "here already"
SENT = "sent from here"
DELETED = "deleted here"
SUPERSEDED = "superseded"
"""A delete marker that would hide a version of this store, although the source has that version above it."""

_IMPORTED = "f"
"""Other ids begin with a seq. A listing that continues after a deleted version with this id skips nothing."""
_DIGEST = 24
NO_HISTORY = KeyHistory(versions={}, copies={}, deleted=frozenset(), unsent=frozenset())


class Step(NamedTuple):
    """The decision for one version of the source."""

    item: Item
    kind: str
    replica: Replica | None = None
    """The version to add, if it is NEW."""
    existing: str | None = None
    """The id of the version in this store, if it is HERE."""


def plan(items: Sequence[Item], history: KeyHistory, originals: Mapping[Item, str | None]) -> list[Step]:
    """Decide the step for each version of a key.

    ``items`` has all its versions, the oldest first. ``originals`` has the ids in their metadata.
    """
    steps = []
    oldest_above = None  # the date of the nearest original whose copy is above the current item
    newest_first = reversed(list(_compare(items, history, originals)))
    for step in newest_first:
        marker_replica = step.replica if step.item.marker else None
        would_hide_original = marker_replica and oldest_above and oldest_above <= marker_replica.modified
        if would_hide_original:
            # It may be a marker of this store that arrived late, and has no entry in the ledger.
            steps.append(Step(step.item, SUPERSEDED))
        else:
            steps.append(step)

        original_seq = history.copies.get(step.item.version or "", 0)
        original = history.versions.get(original_seq)
        if original is not None and not step.item.marker:
            oldest_above = original.modified
    return steps[::-1]


def may_have_copies(history: KeyHistory) -> bool:
    """Whether this store may have sent a version of the key to another server."""
    return bool(history.deleted) or not all(known.is_replica for known in history.versions.values())


def _compare(
    items: Sequence[Item], history: KeyHistory, originals: Mapping[Item, str | None]
) -> Iterator[Step]:
    by_id = {known.version: seq for seq, known in history.versions.items() if known.version}
    imported = {version[-_DIGEST:]: version for version in by_id if version.startswith(_IMPORTED)}
    deleted = {version[-_DIGEST:] for version in history.deleted if version.startswith(_IMPORTED)}
    # The versions of an import without --replica, which can be one millisecond earlier.
    plain: dict[tuple[str, int], str] = {}
    for known in history.versions.values():
        if known.etag and not known.is_replica:
            for date in (known.modified, known.modified + 1):
                plain[known.etag, date] = known.version or "null"

    passed: set[int] = set()
    """The seqs of the versions whose copies are below the current item."""
    modified = -1
    position = 0
    for item in items:
        version = item.version or ""
        digest = _digest(item)
        original = originals.get(item)
        if version in history.copies:
            passed.add(history.copies[version])
            yield Step(item, SENT)
        elif version in history.deleted or original in history.deleted:
            yield Step(item, DELETED)
        elif original in by_id and by_id[original] not in passed and digest not in imported:
            # With another original, or above the real copy, it is a client's copy of a copy.
            yield Step(item, SENT)
        else:
            position = position + 1 if item.modified <= modified else 0
            modified = max(modified, item.modified)
            if digest in imported:
                position = max(position, int(imported[digest][1:-_DIGEST], 16))
                yield Step(item, HERE, existing=imported[digest])
            elif version in by_id:  # the source is a BleepStore that replicates to this one
                yield Step(item, HERE, existing=version)
            elif (item.etag, item.modified) in plain:
                yield Step(item, HERE, existing=plain.pop((item.etag, item.modified)))
            elif digest in deleted:
                yield Step(item, DELETED)
            else:
                yield Step(item, NEW, Replica(version=imported_id(item, position), modified=modified))


def imported_id(item: Item, position: int = 0) -> str:
    """The id that a version of another server gets in this store."""
    return f"{_IMPORTED}{position:07x}{_digest(item)}"


def _digest(item: Item) -> str:
    return hashlib.sha256(f"{item.version}\n{item.etag}\n{item.modified}".encode()).hexdigest()[:_DIGEST]
