"""Decides whether a store may add backups to a target. Nothing is written or deleted before that."""

from __future__ import annotations

import contextlib
import json
import secrets
import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.restore_notes import LAST_RESTORE
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Damaged
from bleepstore.terminal import CommandFailed, format_time

from bleepstore_backend_local.backup.targets.encryption import LaterFormat, OtherKey
from bleepstore_backend_local.backup.targets.files import FILE_FAULTS, OWNER, TargetFiles, whole
from bleepstore_backend_local.backup.targets.local_record import LocalRecord
from bleepstore_backend_local.backup.targets.points import Found, Point, point_file, survey_points
from bleepstore_backend_local.backup.targets.target_detection import UNDELETE


class StoreState(NamedTuple):
    """The members are those of :class:`Point`."""

    store: str
    history: int
    seq: int
    feature_level: int

    @classmethod
    def of(cls, database: Path) -> StoreState:
        """Raises sqlite3.Error."""
        with contextlib.closing(connect(database, read_only=True)) as connection:
            store, seq, level = connection.execute(
                "SELECT store_id, seq, feature_level FROM state"
            ).fetchone()
            has_notes = connection.execute("SELECT 1 FROM sqlite_master WHERE name = 'notes'").fetchone()
            (history,) = (has_notes and connection.execute(LAST_RESTORE).fetchone()) or (0,)
        return cls(store, history, seq, level)


async def find_points(files: TargetFiles) -> Found:
    """Raises CommandFailed if the key is wrong, or if a later release has written the newest point."""
    found = await survey_points(files)
    for fault in found.faults:
        if isinstance(fault, LaterFormat):
            raise CommandFailed(f"{files.url}: {fault}: upgrade BleepStore")
    if found.newest is None and found.faults and all(isinstance(fault, OtherKey) for fault in found.faults):
        raise _wrong_key(files)
    return found


def _wrong_key(files: TargetFiles) -> CommandFailed:
    return CommandFailed(
        f"{files.url}: its backups were encrypted with another key: use that one. A new key needs a new URL"
    )


async def claim(
    files: TargetFiles,
    record: LocalRecord,
    found: Found,
    own: StoreState,
    *,
    had_points: bool,
    is_node: bool,
    take_over: bool,
) -> None:
    """Check that the target belongs to this store, and choose its key. Raises CommandFailed."""
    owner, newest = await _owner(files, found), found.newest
    if (
        owner
        and newest
        and (newest.store != owner["store"] or newest.target not in ("", owner.get("target")))
    ):
        owner = {}  # no point agrees with it
    for store in filter(None, (owner.get("store"), newest and newest.store)):
        if store != own.store:
            raise CommandFailed(
                f"{files.url}: holds the backups of another store ({store}): use another prefix"
            )
    is_gone = had_points and not owner
    if not take_over:
        _check_continues(files.url, record, newest, own, is_gone=is_gone, is_node=is_node)
    if not owner:
        known = (newest.target or record.fact("target")) if newest else None
        owner = {"store": own.store, "target": secrets.token_hex(16) if known is None else str(known)}
        document, is_missing = json.dumps(owner).encode(), await files.size(OWNER) is None
        if not await files.write(OWNER, whole(document), len(document), replace=newest is not None):
            raise CommandFailed(f"{files.url}: another backup has just begun there")
        if newest is not None:
            record.note(owner_fault=f"{OWNER} {'is missing' if is_missing else 'was changed'}")
    files.owner = owner
    if (target := owner.get("target", "")) != record.fact("target"):  # disks can take turns at one URL
        record.forget_blobs()
        record.note(target=target, known_files=None, last_number=None, checked=None, queued=None, reads=None)


async def _owner(files: TargetFiles, found: Found) -> Mapping[str, str]:
    """The ids of the store and the target; none if their file must be written. It also sets the key."""
    unsealing = files.unsealing(OWNER)
    try:
        document = b"".join([piece async for piece in files.read(OWNER, unsealing)])
    except FILE_FAULTS as fault:
        if found.newest is not None:
            unsealing = files.unsealing(point_file(found.newest.number))
            async with contextlib.aclosing(files.read(found.newest.file, unsealing)) as pieces:
                await anext(pieces)
            files.key = unsealing.key
        elif isinstance(fault, OtherKey):
            raise _wrong_key(files) from None
        elif found.listed or isinstance(fault, Damaged):
            raise CommandFailed(
                f"{files.url}: {fault}, and no backup can be read: use another prefix"
            ) from None
        return {}
    files.key = unsealing.key
    return dict(json.loads(document))


def _check_continues(
    url: str, record: LocalRecord, newest: Point | None, own: StoreState, *, is_gone: bool, is_node: bool
) -> None:
    """Raises CommandFailed unless the store follows from the newest point."""
    take_over = f"run `bleepstore backup DIR {shlex.quote(url)} --take-over`"
    if newest is None:
        if is_gone:
            raise CommandFailed(
                f"{url}: had backups, and is empty now. Mount it. {UNDELETE}. If they were deleted for "
                f"good, {take_over}"
            )
        return
    if newest.history != own.history:
        reason = "is of another copy of this store, since one of them was restored. It may have newer data"
    elif newest.seq > own.seq:
        reason = "has newer data: a later state than this store, which may have been rolled back"
    elif not is_node and not record.has_written(newest.run):
        reason = "was not made from this data directory. It has newer data if the directory was rolled back"
    else:
        return
    new = f"{record.folder.absolute().parents[1]}-backup-{newest.number}"
    restore = shlex.join(("bleepstore", "restore", new, url, "--number", str(newest.number)))
    raise CommandFailed(
        f"{url}: its newest backup, of {format_time(newest.time)}, {reason}. To restore that data, run "
        f"`{restore}`. If this is the only running copy of the store, and you want to keep its state, "
        f"{take_over}"
    )
