"""Warnings about valid settings. The server logs them at its start, and ``config check`` prints them.

The engines need not be started, so nothing here depends on a store.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterator
from pathlib import Path

from bleepstore._time_units import DAY
from bleepstore.auth.users.key_file import KeyFile
from bleepstore.config.data_directory import secret_files
from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.objects.store import ObjectStore
from bleepstore.optional.bundled_parts import REINSTALL, RemovedParts
from bleepstore.problems import Problem
from bleepstore.settings import Settings, UpkeepSettings
from bleepstore.storage import StorageBackend

_USERS_KEY_FILE = "auth.key_file"

log = logging.getLogger("bleepstore")


def settings_warnings(
    settings: Settings, storage: StorageBackend, objects: ObjectStore, disabled_features: Collection[str]
) -> Iterator[str]:
    """Warnings about settings that have no effect, or another one than the operator may expect."""
    if settings.encryption.has_root_key and objects.keyring is None:
        if objects.is_watched:
            yield "the root key is not used: the files of a served folder are not encrypted"
        else:
            yield "the root key is not used: a gateway leaves encryption to its cloud"

    if _asks_for_scrub(settings) and storage.capabilities.shared:
        yield "upkeep.scrub_days has no effect: this storage backend cannot be scrubbed"

    lifecycle = settings.lifecycle
    applies_rules = "lifecycle" not in disabled_features and not lifecycle.paused
    if applies_rules and lifecycle.day != DAY:
        yield f"lifecycle.day is {lifecycle.day}: lifecycle rules use days of this length"

    bucket_policies = "".join(getattr(bucket, "policy", None) or "" for bucket in settings.buckets)
    for user in settings.users:
        groups = [settings.groups[name] for name in user.groups]
        has_permissions = user.rights or user.policy or any(group.rights or group.policy for group in groups)
        if not has_permissions and f':user/{user.user_name}"' not in bucket_policies:
            yield f"user {user.user_name}: the configuration grants it no permissions; set `rights`"


def removed_part_warnings(settings: Settings, removed: RemovedParts) -> Iterator[str]:
    """Warnings about settings that ask for the work of a bundled plugin whose package was deleted."""
    undone: dict[str, str] = {}
    if settings.encryption.has_root_key:
        undone["keys"] = "the root key is not checked, and does not protect older data keys"
    if settings.metrics.enabled or settings.server.access_log != "off":
        undone["monitoring"] = "the server has no request log and no metrics"
    if settings.server.for_tests:
        undone["rehearsal"] = "this test server cannot inject faults or age buckets"
    if _asks_for_scrub(settings):
        undone["upkeep"] = "upkeep.scrub_days has no effect"

    for part in removed:
        if part.name in undone:
            yield f"{undone[part.name]}, because the plugin {part.name} is not installed: {REINSTALL}"


class ExposedSecrets:
    """Finds the secret files that other users can read or change. The server uses them anyway."""

    _REFUSED = ("encryption.root_key_file", "backup.key_file")
    """Their reader refuses a wrong mode, and reports it."""

    def __init__(self, settings: Settings, directory: Path | None) -> None:
        self._directory = directory
        self._files = secret_files(settings)
        self._default_key_file = KeyFile(None, directory if settings.auth.key_file is None else None)

    def warnings(self) -> list[str]:
        return [f"{name}: {path}: {reason}" for name, path, reason in self._find()]

    async def problems(self, _: Services) -> list[Problem]:
        """Report the users' key file. Other programs often own the other files, so those are only logged."""
        return [
            Problem(
                kind="secret-file-exposed",
                subject=name,
                severity="warning",
                text=f"The file {path} ({name}) contains a secret, but is not private.",
                remedy=f"{reason[0].upper()}{reason[1:]}",
            )
            for name, path, reason in self._find()
            if name == _USERS_KEY_FILE
        ]

    def log_other_files(self) -> None:
        for name, path, reason in self._find():
            if name != _USERS_KEY_FILE:
                log.warning("%s: %s: %s", name, path, reason)

    def _find(self) -> Iterator[tuple[str, Path, str]]:
        files = dict(self._files)
        if (key_file := self._default_key_file.path) is not None:
            files[_USERS_KEY_FILE] = key_file
        for name, path in files.items():
            if reason := system.why_exposed(path, self._directory, checks_mode=name not in self._REFUSED):
                yield name, path, reason


def _asks_for_scrub(settings: Settings) -> bool:
    days = settings.upkeep.scrub_days
    is_configured = "upkeep.scrub_days" in settings.sources or days != UpkeepSettings().scrub_days
    return days > 0 and is_configured
