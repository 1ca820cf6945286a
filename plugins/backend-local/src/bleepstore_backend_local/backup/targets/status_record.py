"""Records a run at a target for ``bleepstore status``, and for the schedule of the server."""

from __future__ import annotations

import contextlib
import sqlite3
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from dataclasses import replace

from bleepstore.backups.child_command import backup_command
from bleepstore.backups.recorded_runs import recording
from bleepstore.problems import BackupRun
from bleepstore.terminal import CommandFailed

from bleepstore_backend_local.backup.destination import Destination
from bleepstore_backend_local.backup.folder import places_of
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.points import Point

SMALL_DATABASE = 16 * 2**20
"""Copying a smaller database only measures the machine's load, so its time does not lengthen the pause."""
DAMAGED = "it lacks objects or keys that are damaged in the store, which `bleepstore scrub DIR` lists"


@contextlib.contextmanager
def recorded_run(
    options: Namespace, url: str, record: LocalRecord
) -> Iterator[Callable[[Point, Destination], None]]:
    """The block calls the result with the point and its place. An exception in the block is a failure."""
    database, objects = places_of(options.settings)
    run = BackupRun(
        place=url,
        began=time.time_ns() // 1_000_000,
        command=backup_command(options.settings, url, options.key_file),
        metadata_only=objects is None,
        every=getattr(options, "every", 0),
    )

    def note_point(point: Point, destination: Destination) -> None:
        current.run = replace(
            run,
            store=point.store,
            failure=options.complete(DAMAGED) if point.damaged else "",
            number=point.number,
            newest=point.time,
            seq=point.seq,
            **destination._asdict(),
        )

    with recording(database.parent, run) as current:
        try:
            yield note_point
        except CommandFailed as error:
            error.args = (options.complete(str(error)),)  # ``status`` quotes it
            raise
        finally:
            with contextlib.suppress(OSError, sqlite3.Error):
                is_small = database.stat().st_size < SMALL_DATABASE
                current.run = replace(
                    current.run,
                    copy_time=0 if is_small else int(record.fact("copy_time") or 0),
                    checked=int(record.fact("checked") or 0),
                    findings=options.complete(str(record.fact("findings") or "")),
                    check_summary=str(record.fact("summary") or ""),
                    resent=str(record.fact("resent") or ""),
                )
