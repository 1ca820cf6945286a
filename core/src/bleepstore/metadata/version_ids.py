"""Version ids: opaque to clients, but they tell the store where a version is.

An id has 16 hex digits of the sequence number of the command that made the version, and 16 of the command's
id. So a version is found by the primary key of its table, all replicas compute the same id, and a listing
can continue after a version that was deleted.
"""

from __future__ import annotations

VERSIONING = "versioning"
"""Name of the bucket document with the versioning state: ``Enabled`` or ``Suspended``."""
SAVED_VERSIONING = "versioning-before-import"
"""Name of a bucket document with the state that an import restores. It remains if the import is killed."""
NULL_VERSION = "null"
"""The id that clients see for a version written while versioning was off or suspended."""
_DIGITS = frozenset("0123456789abcdef")


def version_id(seq: int, command: str) -> str:
    """The id of the version that a command made. ``command``: the command's id."""
    return f"{seq:016x}{command[-16:]:0>16}"


def place_id(seq: int) -> str:
    """The position of a version ``null`` in the form of an id, for the markers of listings."""
    return version_id(seq, "")


def version_seq(version: str) -> int:
    """The sequence number in a version id; -1 if the id is malformed."""
    if len(version) != 32 or not _DIGITS.issuperset(version):
        return -1
    return min(int(version[:16], 16), (1 << 63) - 1)
