"""Plugins and BleepStore store bucket documents side by side, and no check at startup can see a clash."""

from bleepstore.metadata.commands.command_base import LEVELS
from bleepstore.optional.parts import PARTS
from bleepstore.sqlite.salvaging.bucket_repair import MARKS

STORED_WITHOUT_PREFIX = """
    analytics annotated encryption inventory keep-deleted lifecycle logging needs-owner notification
    object-lock replication replication-tracked restores tiering-by-default versioning watched website
"""


def test_new_bucket_documents_have_the_reserved_prefix():
    names = {*LEVELS, *MARKS}
    names.update(name for part in PARTS.values() for name in part.documents)
    unprefixed = {name for name in names if not name.startswith("bleepstore-")}
    assert unprefixed == set(STORED_WITHOUT_PREFIX.split())
