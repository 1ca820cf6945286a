"""``bleepstore cluster export``: copies all data of a cluster into the data directory of a single server.

The copy of the database stays in ``incoming/`` until all files in it were copied. The last step moves the
database into place. Until then the directory is an empty store, and another run can continue.
"""

from __future__ import annotations

import asyncio
import contextlib
import shutil
import sqlite3
from argparse import ArgumentParser, Namespace
from dataclasses import replace
from pathlib import Path

from bleepstore.settings import Settings
from bleepstore.sqlite.after_restore import after_restore
from bleepstore.sqlite.copying import leave_cluster
from bleepstore.sqlite.scan import Scan
from bleepstore.sqlite.system_files import is_desktop_file, remove_tree
from bleepstore.sqlite.unused_store import configured_buckets, is_unused
from bleepstore.storage import ENDINGS, BlobMissing
from bleepstore.storage.disk_files import make_folder, sync_folder
from bleepstore.terminal import (
    DONE,
    CommandFailed,
    Line,
    add_json_option,
    counted,
    print_outcome,
)

from bleepstore_metadata_raft.cli.cluster_client import client_of, status_in_service
from bleepstore_metadata_raft.files.copy_notes import CopyNotes
from bleepstore_metadata_raft.files.free_space import FreeSpace
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.network.internal_http.client import Client
from bleepstore_metadata_raft.network.internal_http.faults import OtherRelease
from bleepstore_metadata_raft.startup.metadata_copy import fetch_copy

PASSES = 5
"""Maximum number of copies of the database. A new one is needed if files were deleted in the meantime."""


def configure(parser: ArgumentParser) -> None:
    parser.description = (
        "Copy all data from the running cluster into the new directory DIR. To serve the copy from a single "
        "server, run `bleepstore serve DIR` with `metadata.engine: sqlite`. The cluster stays available, but "
        "writes made after this command starts may be missing from the copy."
    )
    add_json_option(parser)


def run(options: Namespace) -> int:
    """Run ``bleepstore cluster export``. Raises CommandFailed."""
    if options.directory is None:
        raise CommandFailed("DIR: must be set to a new directory for the data")
    asyncio.run(_export(options, Path(options.directory)))
    return DONE


async def _export(options: Namespace, directory: Path) -> None:
    settings: Settings = options.settings
    single = replace(settings, metadata=replace(settings.metadata, engine="sqlite"))
    database = directory / "metadata.db"
    incoming = directory / "incoming"
    _check_directory(database, incoming, settings)
    with client_of(settings) as (client, known):
        serving = (await status_in_service(client, known)).serving
        client.membership.update(serving, 1, ())
        is_local = settings.storage.backend == "local"
        if not is_local:
            await _check_shared(client, serving[0], settings.storage.backend)
        shutil.rmtree(incoming, ignore_errors=True)
        make_folder(incoming)
        addresses = [member.address for member in serving]
        line = Line()
        if is_local:
            async with options.open_store(settings=single, create=True) as services:
                free_space = FreeSpace(services.storage, None)
                disk = SpreadBackend(
                    services.storage, client, CopyNotes(incoming), free_space, replicas=1, sync=1
                )
                for _ in range(PASSES):
                    copy = await fetch_copy(client, addresses, incoming / "metadata.db")
                    if await _fetch_files(copy, disk, line):
                        break
                else:
                    raise CommandFailed(
                        "objects are being deleted faster than they can be copied; stop the clients first"
                    )
                store_id = services.metadata.store_id
        else:
            copy, store_id = await fetch_copy(client, addresses, incoming / "metadata.db"), None
        with contextlib.closing(sqlite3.connect(copy)) as connection:
            leave_cluster(connection, store_id)
            precautions = after_restore(connection)  # the cluster continues with its jobs and events
        _move_into_place(copy, database)
        text = f"{directory}: ready for a single server with metadata.engine: sqlite"
        print_outcome({"directory": str(directory)}, text, *precautions.lines(), as_json=options.json)


async def _check_shared(client: Client, member: Member, backend: str) -> None:
    """Check that the new server can use the storage of the nodes as it is. Raises CommandFailed."""
    try:
        await client.ask(member, "GET", "/in-flight")
    except OtherRelease:
        return  # only a node with files of its own knows this request
    raise CommandFailed(
        f"storage.backend: with {backend}, each node has its own files, and this command can collect only "
        "those of the backend local; copy the objects with `bleepstore export` instead"
    )


def _check_directory(database: Path, incoming: Path, settings: Settings) -> None:
    """Check that the export replaces at most the files of an interrupted one. Raises CommandFailed."""
    if database.exists():
        # A server may have used the empty store since the interruption.
        can_continue = incoming.exists() and is_unused(database, None, configured_buckets(settings))
        if not can_continue:
            raise CommandFailed(f"{database}: a store already exists; use a new directory")
    for path in incoming.glob("*"):
        is_disposable = is_desktop_file(path.name) and path.is_file()
        if not is_disposable and not path.name.startswith(f"{database.name}-copy-"):
            raise CommandFailed(f"{path}: the export would delete this; use a new directory")


def _move_into_place(copy: Path, database: Path) -> None:
    """Replace the empty database durably, and remove the folder of the copy."""
    copy.replace(database)
    sync_folder(database.parent)
    remove_tree(copy.parent)


async def _fetch_files(copy: Path, disk: SpreadBackend, line: Line) -> bool:
    """Copy the files of the database that the disk lacks. Returns whether all were found."""
    # This deletes the unfinished file of a run that was killed. Otherwise it would count as copied.
    await disk.backend.abandoned()
    fetched, names = 0, set(await disk.backend.names(ENDINGS))
    scan = Scan(copy)
    try:
        async with line.ticking(lambda: f"{counted(fetched, 'file')} copied"):
            async for blob in scan.blobs(ENDINGS):
                if blob.name in names:
                    continue
                try:
                    await disk.replace(blob, BlobMissing(blob.name))
                except BlobMissing:
                    return False
                fetched += 1
    finally:
        await scan.close()
    return True
