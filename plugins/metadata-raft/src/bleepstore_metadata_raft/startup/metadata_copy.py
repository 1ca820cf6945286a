"""Copies the database of one node to another.

A node needs a copy if the log does not contain all entries that it lacks: it is new, it was down for too
long, or the store had data before its log began. Any node in service can create the copy on request.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import secrets
import sqlite3
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from pathlib import Path
from typing import IO

from bleepstore.metadata import MetadataUnavailable
from bleepstore.problems import Problems
from bleepstore.sqlite.integrity import DAMAGED_METADATA, record_damage
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.schema import connect
from bleepstore.storage import StorageFault, Unavailable
from bleepstore.storage.disk_files import sync_folder

from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.membership.old_nodes import is_too_old, old_nodes_message
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.replication.database_check import DamageFound, check_database, is_damaged
from bleepstore_metadata_raft.replication.log_holds import STALL, CopyProgress
from bleepstore_metadata_raft.status.cluster_status import Answer, ask_status

PIECE = 1024 * 1024
COPY_TIMEOUT = 1800.0
"""Seconds in which a node must have created the copy, which is slow for a large database. The log is also
kept this long while the receiver checks the copy, and again while it replaces its database."""
RETRY_DELAY = 1.0
"""Seconds before all nodes are asked again."""

SourceCheck = Callable[[Answer], bool]

log = logging.getLogger("bleepstore.cluster")


def _new_path(database: Path) -> Path:
    return database.with_name(f"{database.name}-copy-{secrets.token_hex(4)}")


def remove_copies(database: Path) -> None:
    """Delete incomplete copies of earlier processes."""
    for path in database.parent.glob(f"{database.name}-copy-*"):
        path.unlink(missing_ok=True)


def _copy(database: Path, target: Path) -> None:
    """Copy a database into a file that needs no write-ahead log, without a check. Raises sqlite3.Error."""
    target.touch(mode=0o600)
    with (
        contextlib.closing(connect(database, read_only=True)) as source,
        contextlib.closing(connect(target, read_only=False)) as copy,
    ):
        source.backup(copy)
        copy.execute("PRAGMA journal_mode = DELETE").fetchone()


async def _copy_if_intact(database: Path, target: Path) -> None:
    """Copy the database, and check the copy.

    Raises Unavailable if the disk is full or the database is damaged. Damage is recorded.
    """
    try:
        await asyncio.to_thread(_copy, database, target)
        await check_database(target)
        # A scrub also finds rows that contradict each other.
        if Problems(database.parent).recorded(DAMAGED_METADATA) and (
            found := await Scan(target).find_damage()
        ):
            raise DamageFound(found[0])
    except (sqlite3.Error, MetadataUnavailable) as error:
        record_damage(database, error)
        raise Unavailable(f"the metadata cannot be copied: {error}") from error


def keep_replaced(database: Path) -> None:
    """Keep a copy of a database that a new log replaces, because it may have writes of its own."""
    partial = _new_path(database)
    kept = database.with_name(f"{database.name}-replaced")
    if kept.exists():  # it may have the only copy of writes from before an earlier restart of the log
        kept = kept.with_name(f"{kept.name}-{secrets.token_hex(4)}")
    try:
        _copy(database, partial)
        partial.replace(kept)
        # If a power failure undid the rename, the next start would delete the file as an incomplete copy.
        sync_folder(kept.parent)
    except (sqlite3.Error, OSError) as error:
        partial.unlink(missing_ok=True)
        log.warning("replacing this node's metadata, but the old database cannot be kept: %s", error)
    else:
        log.warning("replacing this node's metadata; delete the old copy %s if no writes are missing", kept)


async def read_copy(database: Path) -> AsyncIterator[bytes]:
    """Copy the database as it is now, and yield the bytes of the copy."""
    target = _new_path(database)
    try:
        await _copy_if_intact(database, target)
        with target.open("rb") as file:
            while piece := await asyncio.to_thread(file.read, PIECE):
                yield piece
    finally:
        target.unlink(missing_ok=True)


async def fetch_copy(
    client: Client,
    addresses: Iterable[str],
    database: Path,
    *,
    wait: bool = True,
    of_new_log: bool = False,
    progress: CopyProgress | None = None,
    is_source: SourceCheck = lambda status: True,
) -> Path:
    """Get a copy from the first node that provides one without damage, and store it next to ``database``.

    ``wait``: repeat this until a node provides one. Otherwise raises Unavailable. ``of_new_log``: these nodes
    have a later generation of the log, and need not be in service. ``progress``: makes the other nodes keep
    the entries that follow the copy. The caller ends it after it has used the copy. ``is_source``:
    whether a node with this status belongs to the right store.
    """
    members = [Member("", address) for address in addresses]
    target = _new_path(database)
    path = "/copy/new-log" if of_new_log else "/copy"
    progress = progress or CopyProgress()
    try:
        await _fetch_any(client, members, path, is_source, target, progress, wait=wait)
    except BaseException:
        progress.end()
        target.unlink(missing_ok=True)
        raise
    return target


async def _fetch_any(
    client: Client,
    members: Sequence[Member],
    path: str,
    is_source: SourceCheck,
    target: Path,
    progress: CopyProgress,
    *,
    wait: bool,
) -> None:
    logged = False
    while True:
        for member in members:
            try:
                await _fetch(client, member, path, is_source, target, progress)
            except StorageFault as fault:
                progress.end()
                if not logged:
                    log.info("the metadata cannot be copied from another node yet, retrying: %s", fault)
            else:
                log.info("copied the metadata of %s", member)
                return
        if not wait:
            raise Unavailable("no other node can provide a copy of its metadata now")
        logged = True
        await asyncio.sleep(RETRY_DELAY)


async def _fetch(
    client: Client, member: Member, path: str, is_source: SourceCheck, target: Path, progress: CopyProgress
) -> None:
    status = await ask_status(client, member)  # this passes over a hanging node quickly
    if is_too_old(status):
        raise Unavailable(old_nodes_message([member.address]))
    if not await asyncio.to_thread(is_source, status):
        raise Unavailable(f"{member} belongs to a different store")
    index = status["applied"]
    progress.begin_step(index, COPY_TIMEOUT)
    async with _while_answering(client, member):
        await _download(client, member, path, target, lambda: progress.begin_step(index, STALL))
    progress.begin_step(index, COPY_TIMEOUT)
    if await is_damaged(target):
        raise Unavailable(f"{member}: its metadata is damaged")
    progress.begin_step(index, COPY_TIMEOUT)


async def _download(
    client: Client, member: Member, path: str, target: Path, received: Callable[[], None]
) -> None:
    with contextlib.closing(await client.call(member, "GET", path)) as call:
        call.timeout = COPY_TIMEOUT
        await call.answer()
        with _new_file(target) as file:
            async for piece in call:
                # The copy exists now, so a long pause means that one of the two nodes hangs.
                call.timeout = STALL
                received()
                await asyncio.to_thread(file.write, piece)


@contextlib.asynccontextmanager
async def _while_answering(client: Client, member: Member) -> AsyncIterator[None]:
    """End the block with Unavailable if a node hangs. It sends no data while it creates a copy."""
    timeout = asyncio.timeout(STALL)

    async def watch() -> None:
        while True:
            await asyncio.sleep(STALL / 10)
            with contextlib.suppress(StorageFault):
                await client.ask(member, "GET", "/status")
                if not timeout.expired():
                    timeout.reschedule(asyncio.get_running_loop().time() + STALL)

    watching = asyncio.create_task(watch(), name="sender of the copy")
    try:
        async with timeout:
            yield
    except TimeoutError:
        raise Unavailable(f"{member} has stopped responding") from None
    finally:
        watching.cancel()


def _new_file(path: Path) -> IO[bytes]:
    path.touch(mode=0o600)
    return path.open("wb")
