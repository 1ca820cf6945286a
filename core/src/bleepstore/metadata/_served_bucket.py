"""The record of a store that serves an existing cloud bucket."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import Command

SERVED_BUCKET_LEVEL = 23
"""Code with a lower level would look for the objects below ``BUCKET/``, and delete all rows."""
NO_QUOTAS = "a served cloud bucket cannot have quotas, because its usage is unknown"


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RecordServedBucket(Command):
    """Set the record, or with ``None`` remove it. Result: None. A ``fresh`` store stays so.

    Refused: BUCKET_STATE if ``url`` or ``as_bucket`` would change in a store that has buckets or users.
    """

    level = SERVED_BUCKET_LEVEL
    frees = True  # a start may need it

    record: str | None
    """A JSON object with ``url``, ``as_bucket``, ``read_only`` and ``service``."""
