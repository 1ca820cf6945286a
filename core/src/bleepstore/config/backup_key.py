"""Reads the target and the key of the backups at a URL from the settings."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

from bleepstore.config.data_directory import database_path
from bleepstore.kms import KeyUnavailable
from bleepstore.monitoring.backup_runs import read_runs
from bleepstore.objects.encryption.root_keys import LocalProvider, read_key_file
from bleepstore.settings import Settings


def configured_target(settings: Settings) -> tuple[str, Path | None]:
    """The values of ``backup.to`` and ``backup.key_file``."""
    section = settings.sections.get("backup")
    return getattr(section, "to", ""), getattr(section, "key_file", None)


def shared_key_warnings(settings: Settings) -> Iterator[str]:
    """A warning if a root key also encrypts the backups."""
    if (file := configured_target(settings)[1]) is None:
        return
    with contextlib.suppress(KeyUnavailable):
        if set(read_key_file(file)) & set(LocalProvider(settings.encryption).keys()):
            yield (
                "backup.key_file contains one of the store's root keys. If you remove this key after a "
                "rotation, no backup can be read: give the backups their own key from `bleepstore key "
                "create`"
            )


def has_target(settings: Settings) -> bool:
    """Whether the store is backed up to a URL, by its configuration or by earlier runs."""
    database = database_path(settings)
    runs = () if database is None else read_runs(database.parent).values()
    return bool(configured_target(settings)[0]) or any("://" in run.place for run in runs)
