"""Decides whether a store may add backups to a *target*, the place at a URL that holds them.

No backup is written or deleted before that. One backup is a *point*. The *owner file* ``owner/store`` has the
id of the store and a random id of the target. The *record* is what this node remembers about the target.

A target is always refused if:

- its backups belong to another store, or were encrypted with another key;
- a later release has written its newest point in an unknown format;
- it has points or an owner file, but none of them can be read.

Unless the operator passes ``--take-over``, it is also refused if:

- it had backups and is empty now, like a disk that is not mounted;
- its newest point may have data that this store lacks. That point is from another copy of the store, has a
  later state, or (except in a cluster) was not made from this data directory.

If the target is accepted, a missing, damaged or foreign owner file is written again.
"""

from __future__ import annotations

import contextlib
import json
import secrets
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.restore_notes import LAST_RESTORE, RESTORED_BACKUP
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Damaged
from bleepstore.terminal import CommandFailed, format_time

from bleepstore_backup.store_location import OtherStore
from bleepstore_backup.targets.encryption import LaterFormat, OtherKey
from bleepstore_backup.targets.files import FILE_FAULTS, OWNER, TargetFiles, whole
from bleepstore_backup.targets.local_record import LocalRecord
from bleepstore_backup.targets.points import Point, PointSurvey, survey_points
from bleepstore_backup.targets.target_detection import UNDELETE


class Overtaken(CommandFailed):
    """Another writer has added a file that this run was about to write."""


class StoreState(NamedTuple):
    """Which store a database belongs to, and how far it has come. :class:`Point` has the same fields."""

    store: str
    history: int
    """When the store was last restored, or 0. It tells a restored copy from its original."""
    seq: int
    """The sequence number of the last command that the store has applied."""
    feature_level: int

    @classmethod
    def of(cls, database: Path) -> StoreState:
        """Read the state from a database. Raises sqlite3.Error."""
        with contextlib.closing(connect(database, read_only=True)) as connection:
            query = "SELECT store_id, seq, feature_level FROM state"
            store, seq, feature_level = connection.execute(query).fetchone()

            history = 0
            has_notes = connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'notes'").fetchone()
            if has_notes:
                last_restore = connection.execute(LAST_RESTORE).fetchone()
                if last_restore is not None:
                    (history,) = last_restore
        return cls(store, history, seq, feature_level)


def restored_run(database: Path) -> str:
    """The ``run`` of the point from which a store was last restored, or ``""``. Raises sqlite3.Error."""
    with contextlib.closing(connect(database, read_only=True)) as connection:
        if not connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'notes'").fetchone():
            return ""
        row = connection.execute("SELECT value FROM notes WHERE name = ?", (RESTORED_BACKUP,)).fetchone()
    return "" if row is None else str(row[0])


async def find_points(files: TargetFiles) -> PointSurvey:
    """List the points, and read the newest one that can be read.

    Raises CommandFailed if the key is wrong, or if a later release has written the newest point.
    """
    survey = await survey_points(files)
    for fault in survey.faults:
        if isinstance(fault, LaterFormat):
            raise CommandFailed(f"{files.url}: {fault}: upgrade BleepStore")

    has_only_unreadable_points = survey.newest is None and bool(survey.faults)
    if has_only_unreadable_points and all(isinstance(fault, OtherKey) for fault in survey.faults):
        raise _wrong_key(files)
    return survey


def _wrong_key(files: TargetFiles) -> CommandFailed:
    return CommandFailed(
        f"{files.url}: its backups were encrypted with a different key: use that key. A new key needs a new "
        "URL"
    )


async def claim(
    files: TargetFiles,
    record: LocalRecord,
    survey: PointSurvey,
    state: StoreState,
    *,
    restored_from: str,
    had_points: bool,
    is_node: bool,
    take_over: bool,
) -> None:
    """Check that this store may write to the target, and set ``files.key`` and ``files.owner``.

    ``had_points`` says whether the record knows of earlier backups there, and ``is_node`` whether the store
    is a cluster. ``restored_from`` is the result of :func:`restored_run`. Raises CommandFailed.
    """
    newest = survey.newest
    owner = await _read_owner_and_key(files, survey)
    if owner and newest and not _agrees_with_owner(newest, owner):
        # The survey accepts such a point only if no point agrees with the owner file. So that file is wrong.
        owner = {}

    # All refusals come before the write, so that a refused run leaves the owner file as it is.
    _check_same_store(files.url, owner.get("store"), state)
    if newest is not None:
        _check_same_store(files.url, newest.store, state)
    if not take_over:
        is_gone = had_points and not owner
        _check_continues(files.url, record, newest, state, restored_from, is_gone=is_gone, is_node=is_node)

    if not owner:
        owner = await _write_owner(files, record, newest, state)
    files.owner = owner

    # Several disks can take turns at one URL. What the record knows about one is wrong for the next.
    target_id = owner.get("target", "")
    if target_id != record.facts.target_id:
        _reset_record(record, target_id)


async def _read_owner_and_key(files: TargetFiles, survey: PointSurvey) -> Mapping[str, str]:
    """Read the ids in the owner file. The result is empty if that file must be written.

    A key file can hold several keys. ``files.key`` becomes the one that the target already uses.
    """
    decryptor = files.decryptor(OWNER)
    try:
        document = b"".join([piece async for piece in files.read(OWNER, decryptor)])
    except FILE_FAULTS as fault:
        if survey.newest is not None:
            files.key = await _key_of(files, survey.newest)
        elif isinstance(fault, OtherKey):
            raise _wrong_key(files) from None
        elif survey.listed or isinstance(fault, Damaged):
            raise CommandFailed(
                f"{files.url}: {fault}, and no backup can be read: use another prefix"
            ) from None
        return {}

    files.key = decryptor.key
    return dict(json.loads(document))


async def _key_of(files: TargetFiles, point: Point) -> bytes:
    """The key that decrypts the first block of a point."""
    decryptor = files.decryptor(point.file)
    async with contextlib.aclosing(files.read(point.file, decryptor)) as pieces:
        await anext(pieces)
    return decryptor.key


def _agrees_with_owner(point: Point, owner: Mapping[str, str]) -> bool:
    # Points of release 0.5 do not name their target.
    return point.store == owner["store"] and point.target in ("", owner.get("target"))


def _check_same_store(url: str, store: str | None, state: StoreState) -> None:
    if store and store != state.store:
        raise OtherStore(f"{url}: holds the backups of another store ({store})")


def _check_continues(
    url: str,
    record: LocalRecord,
    newest: Point | None,
    state: StoreState,
    restored_from: str,
    *,
    is_gone: bool,
    is_node: bool,
) -> None:
    """Check that the store continues from the newest point, or that the target is new.

    ``is_gone`` means that the target had backups, and has no owner file now. Raises CommandFailed.
    """
    take_over = f"run `bleepstore backup DIR {shlex.quote(url)} --take-over`"
    if newest is None:
        if is_gone:
            raise CommandFailed(
                f"{url}: had backups, but is now empty. Mount it. {UNDELETE}. If they were deleted "
                f"permanently, {take_over}"
            )
        return

    if newest.run == restored_from:
        raise CommandFailed(
            f"{url}: this store was restored from its newest backup, and has not taken over the target. "
            f"If the original store is no longer running, {take_over}"
        )

    if newest.history != state.history:
        reason = "comes from another copy of this store (one of the two was restored). It may have newer data"
    elif newest.seq > state.seq:
        reason = "has newer data: a later state than this store, which may have been rolled back"
    elif not is_node and not record.has_written(newest.run):  # in a cluster, any node may have made it
        reason = "was not made from this data directory. It has newer data if the directory was rolled back"
    else:
        return

    data_directory = record.folder.absolute().parent.parent  # the record is DIR/backups/ID
    new_directory = f"{data_directory}-backup-{newest.number}"
    restore = shlex.join(("bleepstore", "restore", new_directory, url, "--number", str(newest.number)))
    raise CommandFailed(
        f"{url}: its newest backup, from {format_time(newest.time)}, {reason}. To restore that data, run "
        f"`{restore}`. If this is the only running copy of the store, and you want to keep its state, "
        f"{take_over}"
    )


async def _write_owner(
    files: TargetFiles, record: LocalRecord, newest: Point | None, state: StoreState
) -> Mapping[str, str]:
    """Write the owner file of a new target, or repair that of a target with points. Returns its ids."""
    target_id = None
    if newest is not None:
        # The target keeps its id, because the existing points name it.
        target_id = newest.target or record.facts.target_id
    if target_id is None:
        target_id = secrets.token_hex(16)
    owner = {"store": state.store, "target": target_id}
    document = json.dumps(owner).encode()

    is_repair = newest is not None
    was_missing = await files.size(OWNER) is None
    # At a new target the file is written only if it is absent. Of two stores that begin at once, one fails.
    is_written = await files.write(OWNER, whole(document), len(document), replace=is_repair)
    if not is_written:
        raise Overtaken(f"{files.url}: another backup has just started there")

    if is_repair:
        fault = "is missing" if was_missing else "was changed"
        record.facts.owner_fault = f"{OWNER} {fault}"
    return owner


def _reset_record(record: LocalRecord, target_id: str) -> None:
    """Make the record describe a target about which it knows nothing yet."""
    # The blobs are forgotten first. Once the record has the new id, no later run repeats this reset.
    record.forget_blobs()

    facts = record.facts
    with record.transaction():
        facts.target_id = target_id
        facts.known_files_json = None
        facts.last_number = None
        facts.checked_at = None
        facts.queued_at = None
        facts.reads_json = None
