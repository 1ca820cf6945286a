"""Compares the configuration of a command with the settings that the store's last server has recorded.

A command often has only the data directory. It inherits the settings that are no secrets. It cannot inherit
keys or the location of the objects, so it names the server's configuration. See
``specs/server/configuration.md``.
"""

from __future__ import annotations

import contextlib
import json
import os
import shlex
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from bleepstore.config.data_directory import (
    CONFIGURED_FILES,
    ROOT_DIR,
    SQLITE_PATH,
    STORE_ID,
    VARIABLES,
    database_path,
    is_node_database,
    local_objects,
)
from bleepstore.config.server_records.server_address import (
    BACKEND,
    BACKUPS,
    ENGINE,
    INHERITED,
    KEYS,
    KMS,
    LOCATIONS,
    NOTE,
    ROOT_KEY,
    compared_value,
    read_address,
    section_of,
    source_of,
)
from bleepstore.settings import ConfigError, Settings
from bleepstore.sqlite.directory_locks import has_writer


class Recorded(NamedTuple):
    value: Any
    source: str
    """The configuration file, the variable, or the command line."""


class LastServer:
    """The recorded settings of the store that a command works on. Without a record, nothing differs."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._file = ""
        self._recorded: dict[str, Recorded] = {}
        self._keys: tuple[str, ...] = ()
        """The settings of :data:`KEYS` for which the record is complete."""
        self._is_running = False
        self._database = database = database_path(settings)
        if database is None:
            return
        self._file = read_address(database.parent)[1]
        self._is_running = has_writer(database.with_name(f"{database.name}-writer"))
        with contextlib.suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
            self._read(database.parent)

    def _read(self, directory: Path) -> None:
        document = json.loads((directory / NOTE).read_bytes())
        if "settings" in document:
            entries = document["settings"].items()
            self._recorded = {name: Recorded(value, str(source)) for name, (value, source) in entries}
            self._keys = KEYS
            return
        # The record of an earlier release lacks `settings`. Only CONFIGURED_FILES has the root key's path.
        files = json.loads((directory / CONFIGURED_FILES).read_bytes())
        variable = "BLEEPSTORE_ENCRYPTION_ROOT_KEY_FILE"
        source = variable if variable in files.get(VARIABLES, "") else self._file
        self._recorded = {ROOT_KEY: Recorded([files[ROOT_KEY]], source)}
        self._keys = (ROOT_KEY,)

    def inherited(self) -> Settings:
        """The settings of the command, with the server's values for those that it does not set."""
        settings = self._settings
        for name in INHERITED:
            recorded = self._recorded.get(name)
            if recorded is None or name in settings.sources or self._shares_source(name):
                continue
            settings = _with_value(settings, name, recorded.value)
        return settings

    @property
    def lacks_cluster(self) -> bool:
        """Whether the store is a node, which the command takes for a single server."""
        if self._database is None or not is_node_database(self._database):  # also after `cluster leave`
            return False
        is_single = self._settings.metadata.engine == "sqlite"
        return is_single and ENGINE in self._recorded and self._differs(ENGINE)

    def lacks_backend(self) -> bool:
        """Whether the store has another backend, and would be opened with the local one by default."""
        objects = local_objects(self._settings)
        if objects is None or BACKEND in self._settings.sources or os.path.lexists(objects / STORE_ID):
            return False
        return BACKEND in self._recorded and self._differs(BACKEND) and not self._shares_source(BACKEND)

    def check_backend(self) -> None:
        """Check that the store would not be opened as a local one by mistake. Raises ConfigError.

        The local backend would ask for its disk. If the database is lost, it would create an empty store.
        """
        if self.lacks_backend():
            raise ConfigError(f"{self._advice(BACKEND)}. For a local store, set {BACKEND}: local")

    def with_backend(self, settings: Settings) -> Settings:
        """The settings, with the name of the server's backend. Call it only if :meth:`lacks_backend`."""
        return _with_value(settings, BACKEND, self._recorded[BACKEND].value)

    def with_file(self, settings: Settings) -> Settings:
        """The settings, with the path of the server's configuration file."""
        return replace(settings, server=replace(settings.server, configuration_file=self._file))

    def check_database(self) -> None:
        """Check that the command would write to the database as the server does. Raises ConfigError."""
        if self.lacks_cluster:
            # The other nodes would never get the changes, or no copies of the files.
            raise ConfigError(self._advice(ENGINE))
        if self._has_other_database():
            raise ConfigError(self._advice(SQLITE_PATH))

    def _has_other_database(self) -> bool:
        recorded = self._recorded.get(SQLITE_PATH)
        if recorded is None or self._database is None or recorded.value == self._database.name:
            return False
        return os.path.lexists(self._database.parent / str(recorded.value))

    def check_keys(self, *, needs_kms: bool) -> None:
        """Check that the command would encrypt objects as the server does. Raises ConfigError."""
        for name in self._keys:
            is_inherited = name == KMS and name not in self._settings.sources
            if is_inherited and not needs_kms:
                continue
            if not self._differs(name) or self._is_deliberate(name):
                continue
            if name not in self._recorded or self._shares_source(name):
                raise ConfigError(
                    f"the running server does not have this command's value of {name}, and could not read "
                    "what the command encrypts: restart the server with this configuration first"
                )
            raise ConfigError(
                f"{self._advice(name)}. If you have changed the configuration, start the server with it first"
            )

    def advice(self, error: str | None) -> str:
        """A sentence about a differing setting that can explain a failure, or an empty text.

        ``error`` is ``None`` if the command has printed its findings itself.
        """
        keys = [name for name in self._keys if error is None or "encryption." in error]
        backups = [name for name in BACKUPS if name in (error or "") and name not in self._settings.sources]
        for name in (*LOCATIONS, *keys, *backups):
            if name in self._recorded and self._differs(name) and not self._shares_source(name):
                # A moved store has other paths. If it is complete, they are not the cause.
                if name == ROOT_DIR and not os.path.lexists(str(self._recorded[name].value)):
                    continue
                return self._advice(name)
        return ""

    def _differs(self, name: str) -> bool:
        own = compared_value(self._settings, name)
        recorded = self._recorded.get(name)
        if recorded is None:
            return bool(own != compared_value(Settings(), name))
        if name == ROOT_KEY and isinstance(recorded.value, list):
            # The path or the first key must match. That key wraps the new data keys.
            has_path = self._settings.encryption.root_key_file is not None
            marks = own[:2] if has_path else own[:1]
            return not any(mark in recorded.value for mark in marks)
        return bool(own != recorded.value)

    def _is_deliberate(self, name: str) -> bool:
        """Whether a difference looks like the configuration for the next start of a stopped server."""
        if self._is_running:
            return False
        if name not in self._recorded or self._shares_source(name):
            return True
        has_replacement = self._settings.server.configuration_file or source_of(self._settings, name)
        return self._is_file_gone(name) and bool(has_replacement)

    def _shares_source(self, name: str) -> bool:
        """Whether the command reads the file or the variable from which the server had a setting."""
        source = self._recorded[name].source
        if source != self._file:
            return source == source_of(self._settings, name)
        own_file = self._settings.server.configuration_file
        return bool(own_file) and os.path.realpath(own_file) == os.path.realpath(source)

    def _is_file_gone(self, name: str) -> bool:
        if self._recorded[name].source != self._file:
            return False
        try:
            Path(self._file).stat()
        except (OSError, ValueError) as error:
            return not isinstance(error, PermissionError)
        return False

    def _advice(self, name: str) -> str:
        source = self._recorded[name].source
        setting = f"a root key ({name})" if name == ROOT_KEY else name
        if self._is_file_gone(name):
            remedy = "that file no longer exists, so use --config to specify one with this setting"
        elif source == self._file:
            remedy = f"pass --config {shlex.quote(source)}"
        else:
            remedy = "give this command the same variables and options as the server"
        if name == SQLITE_PATH or ROOT_DIR in self._recorded:  # DIR would replace these paths
            remedy += " and no DIR"
        return f"the store's server has {setting} from {source}, but this command does not: {remedy}"


def _with_value(settings: Settings, name: str, value: Any) -> Settings:
    """Replace one setting. A value that does not fit, or whose plugin is missing, is ignored."""
    at, _, field = name.rpartition(".")
    section = section_of(settings, name)
    if not hasattr(section, field):
        return settings
    present = getattr(section, field)
    if name == "auth.key_file" and isinstance(value, str):
        value = Path(value)
        if not os.path.lexists(value.parent):  # the store was moved to another machine
            return settings
    elif isinstance(value, list) and isinstance(present, tuple):
        value = tuple(map(str, value))
    elif type(value) is not type(present):
        return settings
    section = replace(section, **{field: value})
    if at in settings.sections:
        return replace(settings, sections={**settings.sections, at: section})
    return replace(settings, **{at: section})
