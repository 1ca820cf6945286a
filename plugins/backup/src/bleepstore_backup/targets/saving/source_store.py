"""Opens the store that a run saves. A run can take days, so it takes no lock that a server needs."""

from __future__ import annotations

import contextlib
from argparse import Namespace
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bleepstore.backups.needed_files import needed_files
from bleepstore.exchange import Services
from bleepstore.settings import Settings
from bleepstore.sqlite.claims import claimed_by_command
from bleepstore.sqlite.directory_locks import has_writer
from bleepstore.sqlite.unused_store import lock_path
from bleepstore.sqlite.wal_damage import check_log_unless_served
from bleepstore.storage import StorageBackend
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import check_objects, places_of, store_id
from bleepstore_backup.local_backend import LOCK, LocalBackend, disk_timeout


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """The store that is saved."""

    settings: Settings
    database: Path
    storage: StorageBackend | None
    """Reads and checks a blob, on any disk or node. ``None`` unless the backend is ``local``."""
    node: Services | None
    """The services of a cluster's node."""
    needed_files: Callable[[Path], Mapping[str, str]]
    """Returns the files that a database needs, by the names of their settings."""

    async def catch_up(self) -> None:
        """Wait until the database has all acknowledged writes. Raises MetadataUnavailable."""
        if self.node is not None:
            await self.node.metadata.current()


@contextlib.asynccontextmanager
async def opened_source(options: Namespace) -> AsyncIterator[Source]:
    """Open the store that the options name. Raises CommandFailed, and the errors of ``failures``."""
    settings: Settings = options.settings
    database, objects = places_of(settings)
    storage: StorageBackend | None = None
    async with contextlib.AsyncExitStack() as stack:
        node = None if settings.metadata.engine == "sqlite" else await _join_node(options, database, stack)
        if node is None:
            check_log_unless_served(database, durable=settings.metadata.durability == "full")
            for lock in filter(None, (lock_path(database), objects and objects / LOCK)):
                stack.enter_context(claimed_by_command(lock))
        if objects is not None and node is not None:
            storage = node.storage
        elif objects is not None:
            check_objects(objects, store := store_id(database))
            storage = LocalBackend(objects, disk_timeout=disk_timeout(settings))
            stack.push_async_callback(storage.stop)
            await storage.attach(store)
        files = partial(needed_files, database.parent, settings, options.configuration_file)
        yield Source(settings=settings, database=database, storage=storage, node=node, needed_files=files)


async def _join_node(options: Namespace, database: Path, stack: contextlib.AsyncExitStack) -> Services:
    """Attach to the running server of a cluster's node.

    The server must run. Otherwise this process would become the node, and the server could not start.
    """
    if has_writer(database.with_name(f"{database.name}-writer")):
        services: Services = await stack.enter_async_context(options.open_store(shared=True))
        if services.metadata.attached:
            return services
    raise CommandFailed(
        f"{database.parent}: this node is not running: start it, or run the backup on another node"
    )
