"""What the kernel asks the built-in engine without starting it. Only type checkers import this module."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Protocol

from bleepstore.metadata.engine import MetadataEngine
from bleepstore.settings import Settings


class BuiltInEngine(Protocol):
    """Answers questions about a database by its path. This process need not have it open."""

    def preload(self) -> None:
        """Import the code that a server needs."""

    def is_trial(self, database: Path) -> bool:
        """Whether the store is a test restore. The file may be in use, damaged or of another format."""

    def served_bucket(self, database: Path) -> str | None:
        """The record of ``RecordServedBucket``, unless it is only in the log or cannot be read."""

    def is_unused(self, database: Path) -> bool:
        """Whether an intact database has no buckets, users or jobs. Raises OSError."""

    def discard_new_store(self, database: Path, objects: Path | None, settings: Settings) -> None:
        """Remove the store that a refused start has created, unless a process or a client has used it."""

    def bucket_names(self, database: Path, limit: int) -> list[str]:
        """The names of up to ``limit`` buckets. Raises MetadataFailed."""

    def source_keys(self, database: Path) -> set[str]:
        """The names of the keys in ``auth.key_file`` that users need. Raises sqlite3.Error."""

    def iam_document(self, database: Path, name: str) -> bytes | None:
        """The body of a document, or ``None`` if it does not exist. Raises sqlite3.Error."""

    def newest_write(self, database: Path, before: int) -> int | None:
        """The time of the newest write up to ``before``, in milliseconds since 1970. Raises sqlite3.Error."""

    async def other_parts(self, database: Path, blobs: Collection[str]) -> list[str]:
        """All blobs of the multipart objects that use one of these. Raises MetadataUnavailable."""

    def open_read_only(
        self, database: Path, *, in_use: bool = False
    ) -> AbstractAsyncContextManager[tuple[MetadataEngine, Path]]:
        """Open a database that no server uses. The caller has checked its schema. Raises MetadataFailed.

        ``in_use``: a server may use it. Then each read sees the latest state.

        It yields an engine, and a file with the whole database, including the content of its log.
        """
