"""The results of a check: a finding for each version that is not in order, and counts."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from bleepstore.metadata import VersionEntry
from bleepstore.metadata.version_ids import NULL_VERSION

MISSING = "missing"
DIFFERS = "differs"
NOT_LATEST = "not_latest"
WRONG_ORDER = "wrong_order"
PENDING = "pending"
FAILED = "failed"
UNREADABLE = "unreadable"
TARGET_ONLY = "target_only"
DELETE_FIRST = (
    "BleepStore keeps one copy of each version: delete it from the target by version id, and repair again"
)


class Finding(NamedTuple):
    """A version and its problem."""

    kind: str
    key: str
    version: str
    """The id at the source. For TARGET_ONLY, the id at the target."""
    marker: bool
    detail: str = ""
    error: str = ""
    """The text of an error, which only administrators may see in full."""
    seq: int = 0
    work: int = 0
    """The work that a repair queues: bits of :attr:`bleepstore.metadata.replication.QueuedVersion.work`."""
    obstacle: str = ""
    """Why it cannot be repaired."""


def finding(
    kind: str, entry: VersionEntry, detail: str = "", *, error: str = "", work: int = 0, obstacle: str = ""
) -> Finding:
    """A finding about a version of the source."""
    version = entry.version or NULL_VERSION
    return Finding(kind, entry.key, version, entry.marker, detail, error, entry.seq, work, obstacle)


@dataclass(slots=True)
class Counts:
    """Numbers of versions. Delete markers are versions."""

    checked: int = 0
    """Versions of the source that the target must have."""
    excluded: int = 0
    """Versions of the source that no rule copies."""
    changed: int = 0
    """Versions of the source that were written, changed or deleted during the check."""
    target_only: int = 0
    target_only_latest: int = 0
    """Versions that only the target has, and that are the latest one of their key there."""


@dataclass(slots=True)
class Results:
    """The results of one call."""

    findings: list[Finding] = field(default_factory=list)
    counts: Counts = field(default_factory=Counts)
    exclusions: Counter[str] = field(default_factory=Counter)
    """The excluded versions by their reason."""
