"""The backups of a store whose blobs are in a third party's opaque backend.

Such a backup has only the metadata. A gateway can rebuild its rows from its cloud, but an opaque backend
knows no buckets or keys. So the restored store depends on blobs that the original has kept changing.
"""

from __future__ import annotations

import contextlib
import logging
import sqlite3
import time
from argparse import Namespace
from pathlib import Path

from bleepstore.plugin import Context, StorageSpec
from bleepstore.sqlite.schema import connect
from bleepstore.storage import Layout, StorageBackend
from bleepstore.terminal import CommandFailed

from bleepstore_backup.folder import places_of

NOT_IN_BACKUP = (
    "This is only the metadata. The bytes of the objects are in the storage backend {backend}, and not in "
    "the backup: save them with another program. After a restore, objects that were replaced or deleted "
    "since this backup are lost."
)
SHARED_BLOBS = (
    "The bytes of the objects are not in the backup. This store shares them with the original, in the "
    "storage backend {backend}."
)
LOST_OBJECTS = (
    "Objects that were replaced or deleted since the backup are lost. To list them (in a cluster, only after "
    "all nodes have started): `bleepstore scrub DIR`."
)
NO_TRASH = "Do not add --trash: the unused blobs are the only copy of the objects written since the backup."
STOP_ORIGINAL = (
    "The original server must be stopped, and must not be started again. Otherwise each store deletes blobs "
    "that the other needs."
)
_IS_BLOB_NAME = (
    "typeof(blob) = 'text' AND blob GLOB '*[0-9a-f][0-9a-f]' AND blob NOT GLOB '*[^0-9A-Za-z_-]*' "
    "AND length(blob) = length(CAST(blob AS BLOB))"  # GLOB does not see the characters after a NUL
)
"""It also accepts harmless names that are not 32 hex digits, because the server does not refuse them."""


def has_opaque_backend(options: Namespace) -> bool:
    """Whether the store of a command has an opaque backend other than ``local``. Raises CommandFailed."""
    _, objects = places_of(options.settings)
    if objects is not None:
        return False
    spec = _spec(options)
    try:
        return _build(spec, options).capabilities.layout is Layout.OPAQUE
    except CommandFailed:
        if spec.url is None:
            raise
        return False  # only native backends have URLs, so a cloud needs no credentials for the answer


def check_read_only(options: Namespace) -> None:
    """Refuse a test restore if its server could change the original's blobs. Raises CommandFailed."""
    spec = _spec(options)
    if not _build(spec, options)._can_attach_read_only():
        raise CommandFailed(
            f"--trial: the storage backend {spec.name} cannot be opened read-only, because it does not "
            "implement `attach`. To test a backup at a URL without a restore, run `bleepstore backups check`"
        )


def check_blob_names(database: Path) -> None:
    """Refuse a database with a blob name that a server cannot have chosen. Raises CommandFailed.

    The contract promises a backend 32 hex digits, so it may use a name as a path without a check. A person
    who can change a backup could then make the restored server read or delete other files.
    """
    with contextlib.closing(connect(database, read_only=True)) as connection:
        name = _first_invalid_name(connection)
    if name is not None:
        raise CommandFailed(
            f"the backup refers to the blob {name!r:.256}, which an opaque backend cannot have: it was "
            "tampered with, or it is the backup of a gateway and needs that gateway's configuration"
        )


def _first_invalid_name(connection: sqlite3.Connection) -> object:
    for table in ("current", "history", "segments", "garbage"):
        condition = f"blob NOT NULL AND NOT ({_IS_BLOB_NAME})"
        if table == "garbage":
            condition += " AND handle IS NULL"  # the other rows name uploads, and never reach the backend
        query = f"SELECT blob FROM {table} WHERE {condition} LIMIT 1"  # noqa: S608 - only constants
        row = connection.execute(query).fetchone()
        if row is not None:
            return row[0]
    return None


def _spec(options: Namespace) -> StorageSpec:
    name = options.settings.storage.backend
    for specs in options.plugins.manager.hook.bleepstore_storage_backends():
        for spec in specs:
            if spec.name == name:
                return spec  # type: ignore[no-any-return]  # pluggy's hooks are untyped
    raise CommandFailed(f"storage.backend: no plugin provides {name!r}")


def _build(spec: StorageSpec, options: Namespace) -> StorageBackend:
    """Create the backend without starting it, so that its service may be down. Raises CommandFailed."""
    settings = options.settings
    database, _ = places_of(settings)
    section = settings.sections.get(f"storage.{spec.name}")
    try:
        if section is None and spec.section is not None:
            section = spec.section()
        context = Context(
            settings=settings,
            section=section,
            log=logging.getLogger(f"bleepstore.{spec.name}"),
            clock=lambda: time.time_ns() // 1_000_000,
            directory=database.parent,
        )
        return spec.build(context)
    except Exception as error:  # a plugin can raise anything
        raise CommandFailed(f"storage.{spec.name}: cannot be built: {error}") from error
