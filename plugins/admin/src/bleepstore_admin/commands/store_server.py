"""Finds the server that ``bleepstore status`` asks: by its data directory, its configuration or its URL."""

from __future__ import annotations

import os
from argparse import Namespace
from pathlib import Path
from ssl import SSLCertVerificationError

from bleepstore.cli.options import configuration, local_endpoint
from bleepstore.client import ClientError, HttpTransport
from bleepstore.client.blocking import BlockingClient
from bleepstore.config.data_directory import database_path, is_located
from bleepstore.config.loader import find_file
from bleepstore.config.server_records.server_address import read_address
from bleepstore.settings import Settings
from bleepstore.sqlite.directory_locks import has_writer
from bleepstore.sqlite.files.folder_kinds import is_backup
from bleepstore.storage.disk_files import is_present, locks_exclude
from bleepstore.terminal import NO_STORE, CommandFailed

HANDSHAKE_TIMEOUT = 5.0


def aim_at_store(options: Namespace) -> Path | None:
    """Point the options at the server of the store that they name, unless they have an endpoint.

    Returns the folder of the store if no server uses it. Another server can have its address then. Raises
    CommandFailed, OSError.
    """
    is_named = options.directory is not None
    if is_named and options.directory.startswith(("http://", "https://")):
        raise CommandFailed(f"{options.directory}: is not a data directory: specify a URL with --endpoint")
    if not is_named and (options.endpoint or os.environ.get("AWS_ENDPOINT_URL")):
        return None
    settings = _settings(options)
    database = database_path(settings)
    if database is None or not is_located(settings):
        return None
    # A configuration can be a copy on another machine, or belong to another user.
    if not (is_present(database) if is_named else os.access(database, os.R_OK)):
        if is_named:
            raise CommandFailed(f"{database}: {NO_STORE}")
        return None
    if is_named and is_backup(database.parent):
        raise CommandFailed(
            f"{options.directory}: is a backup, which has no server: specify the data directory"
        )
    if not options.endpoint and not _is_served(database):
        return database.parent.absolute() if is_named else None
    address, file = read_address(database.parent)
    if is_named and file and find_file(options.config, os.environ, Path(os.devnull)) is None:
        if not is_present(Path(file)):
            raise CommandFailed(
                f"{file}: the server of {options.directory} was started with this configuration, which no "
                "longer exists: use --config to specify a file with its credentials"
            )
        options.config = Path(file)
    if options.endpoint:
        return None
    options.overrides = address
    options.endpoint = local_endpoint(_settings(options).server)
    return None


def check_scheme(server: BlockingClient, error: CommandFailed) -> None:
    """Check whether a request has failed because the server expects HTTPS. Raises CommandFailed if so."""
    cause = error.__cause__ and error.__cause__.__cause__
    if not server.endpoint.startswith("http://") or isinstance(cause, ConnectionRefusedError | TimeoutError):
        return
    secure = server.endpoint.replace("http", "https", 1)
    try:
        server.run(HttpTransport(secure, timeout=HANDSHAKE_TIMEOUT).check())
    except ClientError as failure:
        if not isinstance(failure.__cause__, SSLCertVerificationError):
            return
    raise CommandFailed(
        f"{server.endpoint}: a server is running there, but it uses HTTPS: specify its data directory, or "
        f"its configuration with --config, or --endpoint {secure}"
    )


def _settings(options: Namespace) -> Settings:
    overrides = getattr(options, "overrides", None)
    return configuration(options.config, options.directory, overrides, store=False, warn=False)[0].settings


def _is_served(database: Path) -> bool:
    """Whether a server may use the database. If locks do not work, this is true, and the server is asked."""
    role = database.with_name(f"{database.name}-writer")
    return has_writer(role) or (is_present(role) and not locks_exclude(role))
