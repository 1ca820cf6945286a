"""What the configuration and the data directory say about a server. Reading it needs no secret."""

from __future__ import annotations

import os
from pathlib import Path

from bleepstore.config.aws_shell import aws_sections, origin
from bleepstore.config.data_directory import DATABASE, RAFT_PATH, ROOT_DIR, SQLITE_PATH
from bleepstore.config.loader import find_file
from bleepstore.config.local_endpoint import local_endpoint
from bleepstore.config.server_records.run_file import read_run_file, server_at
from bleepstore.config.server_records.server_address import (
    BACKEND,
    had_other_identity,
    read_address,
    read_aws_origins,
    read_setting,
)
from bleepstore.config.single_settings import SingleSettings
from bleepstore.settings import ConfigError, ServerSettings, TlsSettings
from bleepstore.sqlite.directory_locks import has_writer
from bleepstore.sqlite.files.folder_kinds import check_ordinary_folder, is_backup
from bleepstore.storage.disk_files import is_present, locks_exclude
from bleepstore.terminal import NO_STORE, CommandFailed


class ConfiguredServer:
    """The server of ``--config`` or of the default configuration. All methods raise ConfigError."""

    def __init__(self, config: Path | None, directory: str | None = None) -> None:
        self._settings = SingleSettings(find_file(config, os.environ, Path()), os.environ)
        self._running, self._defaults = read_run_file(os.environ) if config is None else ({}, {})
        self._directory = directory

    def listener(self) -> ServerSettings:
        """The host, port and certificate. A running server may have got them on its command line."""
        database = self._database()
        recorded = read_address(database.parent)[0] if database and is_served(database) else {}
        if address := recorded or self._running:
            return server_at(address)

        values = {
            "host": self._settings.get("server.host"),
            "port": self._settings.get("server.port", int),
            "tls": TlsSettings(certificate=self._settings.get("server.tls.certificate", Path | None)),
        }
        return ServerSettings(**{name: value for name, value in values.items() if value is not None})

    def url(self) -> str:
        return local_endpoint(self.listener())

    def setting(self, name: str) -> str:
        """A text setting that the run file has too. Empty if it is not set."""
        default, _ = self._defaults.get(name, ("", ""))
        return str(self._settings.get(name) or default)

    def calls(self, url: str) -> bool:
        """Whether a gateway, a backup or a key service sends requests to the shell's endpoint ``url``."""
        database = self._database()
        # A running server may have started in a shell with other variables.
        recorded = read_aws_origins(database.parent) if database and is_served(database) else None
        if recorded is not None:
            return origin(url) in recorded
        return any(origin(endpoint or url) == origin(url) for endpoint in self.aws_endpoints())

    def aws_endpoints(self) -> list[str]:
        """The ``endpoint_url`` of each part that calls AWS. If it is empty, the SDK reads the variables."""
        database = self._database()
        # `serve --files s3://BUCKET` needs no configuration.
        backend = self._settings.get(BACKEND) or (database and read_setting(database.parent, BACKEND))
        sections = aws_sections(self._settings.get, is_gateway=backend == "aws")
        return [self._settings.get(f"{name}.endpoint_url") or "" for name in sections]

    def has_other_keys_than_shell(self) -> bool:
        """Whether the shell has keys, and the last server is known to have called AWS with others."""
        database = self._database()
        return database is not None and had_other_identity(database.parent)

    def _database(self) -> Path | None:
        """The configured database, if it is readable. A configuration can be a copy on another machine."""
        if self._directory is not None:
            return Path(self._directory, DATABASE)
        places = [self._path(RAFT_PATH), self._path(SQLITE_PATH)]
        if directory := self._path("data_dir"):
            places.append(directory / DATABASE)
        if objects := self._path(ROOT_DIR):
            places += [objects / DATABASE, objects.parent / DATABASE]
        return next((place for place in places if place and os.access(place, os.R_OK)), None)

    def _path(self, name: str) -> Path | None:
        try:
            path: Path | None = self._settings.get(name, Path | None)
        except ConfigError:
            return None  # the store only helps to find the server
        return path


def check_store(directory: str) -> None:
    """Check that an argument is a data directory. Raises CommandFailed, OSError."""
    if directory.startswith(("http://", "https://")):
        raise CommandFailed(f"{directory}: is not a data directory: specify a URL with --endpoint")
    database = Path(directory, DATABASE)
    if not is_present(database):
        check_ordinary_folder(directory, "a data directory. For backups, see `bleepstore backups --help`")
        raise CommandFailed(f"{database}: {NO_STORE}")
    if is_backup(database.parent):
        raise CommandFailed(f"{directory}: is a backup, which has no server: specify the data directory")


def configuration_of_store(directory: str, config: Path | None) -> Path | None:
    """The configuration file for the server of a data directory. Raises CommandFailed, OSError."""
    _, recorded = read_address(Path(directory))
    is_specified = find_file(config, os.environ, Path(os.devnull)) is not None
    if is_specified or not recorded:
        return config
    if not is_present(Path(recorded)):
        raise CommandFailed(
            f"{recorded}: the server of {directory} was started with this configuration, which no "
            "longer exists: use --config to specify a file with its credentials"
        )
    return Path(recorded)


def is_served(database: Path) -> bool:
    """Whether a server may use the database. If locks do not work, this is true, and the server is asked."""
    role = database.with_name(f"{database.name}-writer")
    return has_writer(role) or (is_present(role) and not locks_exclude(role))
