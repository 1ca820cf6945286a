"""Decides the preconditions of writes and deletions. A failed one raises :class:`Refused`.

The ``condition`` of a command has If-Match and If-None-Match, and is compared with the latest version of the
key. The ``match`` of a deletion has further values, and is compared with the version that would be deleted.
"""

# In all functions, `row` is that version, or None if it does not exist. They run in the transaction of the
# write, so no other write can come between the check and the change.

from __future__ import annotations

from bleepstore.metadata import Reason, Refused
from bleepstore.metadata import commands as c
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.sqlite.apply.references import CurrentRow


def check(condition: c.Condition, row: CurrentRow | None) -> None:
    """Check If-None-Match and If-Match against the latest version."""
    if condition.if_none_match and row is not None:  # its only value is `*`: the key must not exist
        raise Refused(Reason.IF_NONE_MATCH)

    if condition.if_match is None:
        return
    if row is None:
        raise Refused(Reason.NO_SUCH_KEY)
    etag_matches = row.etag in condition.if_match or "*" in condition.if_match
    if not etag_matches:
        raise Refused(Reason.IF_MATCH)


def only_version(command: c.DeleteObject, row: CurrentRow | None) -> CurrentRow | None:
    """The version that a deletion names, in a bucket that never had versioning."""
    if command.version in (None, NULL_VERSION):
        return row
    return None  # in such a bucket, each object has the version id `null`


def check_deletion(command: c.DeleteObject, row: CurrentRow | None) -> CurrentRow | None:
    """Check all preconditions of deleting the latest version, and return that version."""
    check(command.condition, row)
    check_match(command, row)
    return row


def check_match(command: c.DeleteObject, row: CurrentRow | None, *, latest: bool = True) -> None:
    """Compare the version to delete with ``match``. ``latest``: whether it is the latest version."""
    if not command.match:
        return
    if row is None:
        raise Refused(Reason.NO_SUCH_KEY)

    modified_seconds = row.modified // 1000
    actual = {"size": row.size, "modified": modified_seconds, "seq": row.seq, "latest": latest}
    if any(actual[name] != expected for name, expected in command.match.items()):
        raise Refused(Reason.IF_MATCH)
