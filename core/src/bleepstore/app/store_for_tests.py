"""Lets a server with ``server.for_tests`` open only a store that was created for tests."""

from __future__ import annotations

from bleepstore.app.plugins.hooks import StartFailed
from bleepstore.config.data_directory import FILES
from bleepstore.exchange import Stamp
from bleepstore.metadata import MetadataEngine, Refused
from bleepstore.metadata.rehearsal_commands import MarkForTests
from bleepstore.settings import Settings
from bleepstore.storage import StorageBackend

OPTION = "--for-tests (server.for_tests)"


async def start_for_tests(settings: Settings, metadata: MetadataEngine, stamp: Stamp) -> None:
    """Start the metadata engine and mark a new store. Raises StartFailed, and leaves the store unchanged."""
    await metadata.start()
    await _mark_store(settings, metadata, stamp)


def check_engines_for_tests(settings: Settings, metadata: MetadataEngine, storage: StorageBackend) -> None:
    if "rehearsal" in settings.plugins.disabled:
        raise StartFailed(f"{OPTION} needs a feature that is disabled: plugins.disabled lists rehearsal")
    if metadata.replicated:
        raise StartFailed(f"{OPTION} needs a single server, but this is a cluster node")
    if storage.capabilities.shared:
        backend = settings.storage.backend
        kind = "serves a folder" if backend == FILES else f"is a gateway to {backend}"
        raise StartFailed(f"{OPTION} needs its own storage, but this server {kind}")


async def _mark_store(settings: Settings, metadata: MetadataEngine, stamp: Stamp) -> None:
    if metadata.rehearsal_reads is None:
        raise StartFailed(f"{OPTION}: the metadata engine {settings.metadata.engine} cannot mark a store")
    if not metadata.is_writer:
        raise StartFailed(f"{OPTION} needs a single process, but another process is serving this store")
    try:
        await metadata.apply(MarkForTests(**stamp))
    except Refused:
        raise StartFailed(f"{OPTION}: this store was not created for tests; use an empty directory") from None
