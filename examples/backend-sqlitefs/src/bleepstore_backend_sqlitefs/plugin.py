"""The plugin: registers the backend for ``storage.backend: sqlitefs``."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from bleepstore.plugin import Context, StorageSpec, hookimpl
from bleepstore.settings import setting
from bleepstore.storage import StorageBackend


@dataclass(frozen=True, slots=True, kw_only=True)
class SqliteFsSettings:
    """The settings in the section ``storage.sqlitefs``."""

    path: Path | None = setting(
        None, "Database file, created if missing. By default it is in the data directory."
    )


def default_path(directory: Path | None) -> Path:
    """The file in the data directory.

    An existing store may have it in ``bleepstore-data`` below the working directory, and keeps it there.
    """
    earlier = Path("bleepstore-data/blobs.db")
    if directory is None:
        return earlier
    path = directory / earlier.name
    has_own_metadata = earlier.with_name("metadata.db").exists()
    return earlier if earlier.exists() and not has_own_metadata and not path.exists() else path


def build(context: Context) -> StorageBackend:
    """Create the backend. The import is here, so that an unused plugin costs nothing."""
    from bleepstore_backend_sqlitefs.backend import SqliteFsBackend

    section: SqliteFsSettings = context.section
    path = section.path or default_path(context.directory)
    return SqliteFsBackend(path, durable=context.settings.metadata.durability == "full")


class SqliteFsPlugin:
    name = "sqlitefs"
    requires_api = (2, 6)

    @hookimpl
    def bleepstore_storage_backends(self) -> Iterable[StorageSpec]:
        return (StorageSpec(name="sqlitefs", build=build, section=SqliteFsSettings),)


plugin = SqliteFsPlugin()
