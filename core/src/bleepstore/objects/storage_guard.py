"""Lets the engine of a cluster make sure that all of its nodes use the same storage."""

from __future__ import annotations

from typing import Protocol

from bleepstore.metadata import MetadataEngine
from bleepstore.storage import StorageBackend


class StorageGuard(Protocol):
    async def start(self, storage: StorageBackend) -> None:
        """Start the backend, if it is that of the other nodes. Raises ConfigError, StorageFault."""

    async def check_adoption(self, name: str, *, is_missing: bool) -> None:
        """Raise Unavailable if an object may differ from its row only in this node's storage."""


def guard_of(metadata: MetadataEngine) -> StorageGuard | None:
    return getattr(metadata, "storage_guard", None)
