"""Metrics of the database."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from bleepstore.metadata import MetadataUnavailable
from bleepstore.sqlite.checksums.backfill import UNFINISHED
from bleepstore.sqlite.checksums.row_checksums import TRUSTED
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.reader import Reader
from bleepstore.storage import Measure, disk_measures

PROGRESS = "checksum_progress_ratio"
ALMOST_DONE = 0.99
"""Rows are added during the fill, so their first count may be reached before its end."""


def measures(path: Path, queued: int, feature_level: int) -> Sequence[Measure]:
    """The metrics of the database. ``queued`` commands wait for the writer. Raises OSError."""
    log = path.with_name(f"{path.name}-wal")
    return (
        Measure(name="queued_commands", value=queued, help="Writes waiting to be committed."),
        Measure(name="database_bytes", value=path.stat().st_size, help="Size of metadata.db."),
        Measure(
            name="log_bytes",
            value=log.stat().st_size if log.exists() else 0,
            help="Size of the write-ahead log of metadata.db.",
        ),
        Measure(
            name="feature_level",
            value=feature_level,
            help="Releases with a lower feature level refuse to open the store.",
        ),
        *disk_measures(path.parent),
    )


def checksum_measures(reader: Reader) -> Sequence[Measure]:
    """The part of the rows that have checksums."""
    progress = 0.0
    with suppress(MetadataUnavailable):  # an older backup lacks the table
        if (trusted := reader.few_rows(TRUSTED, ())) == [(len(CHECKSUMMED),)]:
            progress = 1.0
        elif trusted:
            for done, total in reader.few_rows(UNFINISHED, ()):
                with suppress(TypeError, ZeroDivisionError):  # the rows are not counted yet
                    progress = min(done / total, ALMOST_DONE)
    return (Measure(name=PROGRESS, value=progress, help="Fraction of rows that have checksums, 0 to 1."),)
