"""Checks the destination of ``bleepstore backup``, and records the run for ``bleepstore status``."""

from __future__ import annotations

import contextlib
import os
import shlex
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from bleepstore.backups.found_damage import record_damaged_blobs
from bleepstore.backups.recorded_runs import Recording, record_end, recorded_runs, recording
from bleepstore.exchange import Services
from bleepstore.metadata import MetadataUnavailable
from bleepstore.problems import BACKED_UP as GATEWAY_BACKED_UP
from bleepstore.problems import BackupRun
from bleepstore.sqlite.snapshot import why_read_only
from bleepstore.sqlite.wal_damage import check_log_unless_served
from bleepstore.terminal import DONE, CommandFailed, print_error, print_outcome

from bleepstore_backup.folder import DATABASE, check_owner, failures, store_id
from bleepstore_backup.local_backend import BACKED_UP
from bleepstore_backup.saving.destination import (
    Destination,
    check_local,
    check_mounted,
    describe,
    place_of,
)
from bleepstore_backup.store_location import explaining_other_store

INCOMPLETE = "some objects or keys are damaged or missing; the command's output lists them"


def add_destination_options(parser: ArgumentParser) -> None:
    text = "write to DEST even if its disk does not appear to be mounted"
    parser.add_argument("--allow-unmounted", action="store_true", help=text)
    text = "copy nothing; record that you have stopped backing up to DEST and its subfolders"
    parser.add_argument("--ended", action="store_true", help=text)


def run_recorded(
    options: Namespace,
    given: str,
    database: Path,
    objects: Path | None,
    back_up: Callable[[Destination], int],
) -> int:
    """Call ``back_up`` if the destination is acceptable, and return its exit code. Raises CommandFailed.

    ``given``: the destination as it was typed. A path would lose the ``./`` and ``//`` that identify it.
    """
    folder = Path(given)
    directory = database.parent
    place = place_of(given)
    run = BackupRun(
        place=place,
        began=time.time_ns() // 1_000_000,
        command=options.complete(f"`bleepstore backup DIR {shlex.quote(place)}`")[1:-1],
        metadata_only=objects is None,
    )
    is_snapshot = why_read_only(database) is not None
    record = contextlib.nullcontext(Recording(run)) if is_snapshot else recording(directory, run)
    with record as current, _completed(options), failures(folder):
        check_owner(database)
        check_local(given)
        destination = describe(folder, database, objects)
        if not options.allow_unmounted:
            check_mounted(folder, destination, recorded_runs(directory))
        metadata = options.settings.metadata
        if metadata.engine == "sqlite" and not is_snapshot:  # otherwise an engine opens and checks the store
            check_log_unless_served(database, durable=metadata.durability == "full")
        with explaining_other_store(options.settings, place):
            code = back_up(destination)
        current.run = replace(
            run,
            store=store_id(folder / DATABASE),
            failure="" if code == DONE else INCOMPLETE,
            **destination._asdict(),
        )
        return code


@contextlib.contextmanager
def _completed(options: Namespace) -> Iterator[None]:
    """Complete the commands in a failure before it is recorded, because ``status`` quotes it."""
    try:
        yield
    except CommandFailed as error:
        error.args = (options.complete(str(error)),)
        raise


def note_time(database: Path, objects: Path | None, began: float) -> None:
    """Store the time of a complete backup, for ``status`` and the metrics."""
    path = database.parent / GATEWAY_BACKED_UP if objects is None else objects / BACKED_UP
    with contextlib.suppress(OSError):  # the backup is complete even if its time cannot be stored
        path.parent.mkdir(mode=0o700, exist_ok=True)
        path.touch(mode=0o600)
        os.utime(path, (began, began))


async def record_damage(options: Namespace, node: Services | None, blobs: Sequence[str]) -> None:
    """Record the objects of damaged blobs for ``status``. A single store is open only for this moment."""
    try:
        async with (
            options.open_store(shared=True) if node is None else contextlib.nullcontext(node) as services
        ):
            await record_damaged_blobs(services, blobs)
    except (CommandFailed, MetadataUnavailable) as error:
        print_error(f"the damaged objects could not be recorded for `bleepstore status`: {error}")


def end_backups(options: Namespace, given: str, database: Path) -> int:
    """Record that the backups to a place have ended, for ``--ended``.

    The destination is not touched. Raises CommandFailed, OSError.
    """
    check_owner(database)
    runs = recorded_runs(database.parent)
    # A store that was copied from another system has places that are not absolute paths here.
    place = given if any(run.place == given for run in runs) else place_of(given)
    if not any(Path(run.place).is_relative_to(place) for run in runs):
        raise CommandFailed(f"{place}: no backup to this destination is recorded here: {_known_places(runs)}")
    record_end(database.parent, place)
    line = (
        f"{place}: backups to this destination have ended. No files were removed, and a new backup resumes "
        "them."
    )
    print_outcome({"directory": place, "ended": True}, line, as_json=options.json)
    return DONE


def _known_places(runs: Sequence[BackupRun]) -> str:
    places = list(dict.fromkeys(run.place for run in reversed(runs) if run.outcome != "ended"))
    if not places:
        return "in a cluster, run the command on the node that made the backups"
    return f"the most recent destinations are {', '.join(places[:3])}"
