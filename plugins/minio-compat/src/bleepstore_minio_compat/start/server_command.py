"""``bleepstore server``: runs the server with the command line and the variables of ``minio server``."""

from __future__ import annotations

import contextlib
import logging
import os
import shlex
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from bleepstore.backups.needed_files import KEY_FILE_INSIDE
from bleepstore.interprocess import system
from bleepstore.serving import Launcher, Sources, run_server
from bleepstore.settings import BucketSettings, ConfigError, Settings
from bleepstore.sqlite.unused_store import configured_buckets, lock_path
from bleepstore.terminal import DONE, print_result

from bleepstore_minio_compat import FOLDERS, SOURCE
from bleepstore_minio_compat.start import certificates
from bleepstore_minio_compat.start.bitnami import Bitnami
from bleepstore_minio_compat.start.bucket_folders import DATABASE, BucketFolders
from bleepstore_minio_compat.start.command_line import (
    OPTIONS,
    PAGE,
    SWITCHES,
    CommandLine,
    host_and_port,
    only_drive,
    parse,
)
from bleepstore_minio_compat.start.protections import check_protections
from bleepstore_minio_compat.start.variables import IMAGE_FILES, SECRETS, Defaults, Variables

log = logging.getLogger("bleepstore")


def configure(parser: ArgumentParser) -> None:
    parser.add_argument(
        "words", nargs="*", metavar="DIR", help="a single data directory (default: the data_dir setting)"
    )
    for name, (metavar, text) in OPTIONS.items():
        parser.add_argument(f"--{name}", metavar=metavar, help=text)
    for name, text in SWITCHES.items():
        parser.add_argument(f"--{name}", action="store_true", help=text)
    parser.epilog = f"Other `minio server` options are accepted and ignored. See {PAGE}."
    # The options above are for help and completion. No argument begins with this character, so all of them
    # arrive in ``words``.
    parser.prefix_chars = "\0"
    parser.set_defaults(print_help=parser.print_help)


def run(options: Namespace) -> int:
    command_line = parse(options.words)
    if command_line.switches.get("help"):
        options.print_help()
        return DONE
    try:
        return run_server(Server(command_line))
    except ConfigError as error:
        error.args = (_with_other_image(str(error)),)
        raise


class Server(Launcher):
    port_option = "--address"
    refuses_foreign_files = True
    writes_run_file = True

    def __init__(self, command_line: CommandLine) -> None:
        """Read the command line and the variables. Raises CommandFailed."""
        self._command_line = command_line
        self._options = command_line.options
        self.json_logs = command_line.switches.get("json", False)
        self._variables = Variables(os.environ)
        # As in MinIO, the variable has priority over the command line.
        volumes = self._variables.get("MINIO_VOLUMES").split()
        drives, source = (volumes, "MINIO_VOLUMES") if volumes else (command_line.drives, "DIR")
        self._named = only_drive(drives, source) if drives else None
        self._has_directory = False
        if self._named is not None:
            self._use(Path(self._named))

    def _use(self, directory: Path) -> None:
        self._directory = directory
        self._has_directory = True
        self._folders = BucketFolders(directory)
        # A store that ``serve`` has created keeps its key file.
        self._has_outer_key_file = os.path.lexists(f"{directory.absolute()}.key")

    def sources(self) -> Sources:
        options = self._options
        self._variables = variables = Variables(os.environ)
        defaults: Defaults = {
            "server.host": ("", SOURCE),
            "server.dialect": ("", SOURCE),
            "server.new_store_dialect": ("minio", SOURCE),
            **variables.defaults(),
        }
        overrides: dict[str, Any] = {}
        is_bitnami = self._command_line.switches.get("bitnami", False)
        self._bitnami = Bitnami(variables.environ, is_enabled=is_bitnami)
        defaults |= self._bitnami.defaults
        if options.get("address"):
            overrides |= _address_settings(options["address"], "--address")
        elif address := variables.get("MINIO_ADDRESS"):
            settings = _address_settings(address, "MINIO_ADDRESS")
            defaults |= {name: (value, "MINIO_ADDRESS") for name, value in settings.items()}
        if options.get("console-address"):
            overrides["console.address"] = options["console-address"]
        if (directory := certificates.named_directory(options)) is not None:
            overrides |= certificates.certificate_in(directory)
        else:
            settings = certificates.default_certificate(variables.environ)
            defaults |= {name: (value, SOURCE) for name, value in settings.items()}
        return Sources(
            directory=self._named,
            config=Path(options["config"]) if options.get("config") else None,
            overrides=overrides,
            defaults=defaults,
            environ=variables.environ,
            files=variables.files,
            searched=[
                *certificates.searched_files(options, variables.environ),
                *(SECRETS / name for name in IMAGE_FILES.values()),
            ],
        )

    def adjust(self, settings: Settings) -> Settings:
        if not self._has_directory:
            self._use(settings.data_dir or Path(only_drive((), "DIR")))  # without both, it raises
        if "auth.access_key" not in settings.sources:
            missing = "".join(
                f"; the file for {name} is missing or empty" for name in self._variables.without_file
            )
            raise ConfigError(
                f"no credentials are configured: set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD{missing}; see "
                f"docs/from-minio/compose.md#root-credentials"
            )
        check_protections(self._variables, settings)
        if settings.server.tls.certificate is None and certificates.named_directory(self._options) is None:
            certificates.check_readable_mount()
        sources = {**settings.sources}
        # All nodes of a cluster need the same key file, so the operator must name it.
        if (
            settings.auth.key_file is None
            and settings.metadata.engine == "sqlite"
            and not self._has_outer_key_file
        ):
            key_file = self._directory.absolute() / KEY_FILE_INSIDE
            settings = replace(settings, auth=replace(settings.auth, key_file=key_file))
            sources["auth.key_file"] = SOURCE
        configured = configured_buckets(settings)  # they can have another owner
        named = (*(BucketSettings(name=name) for name in self._folders.buckets), *self._bitnami.buckets)
        added = (replace(bucket, only_creates=True) for bucket in named if bucket.name not in configured)
        if settings.metadata.engine == "sqlite":
            sources[FOLDERS] = str(self._directory.absolute())
        return replace(settings, buckets=(*settings.buckets, *added), sources=sources)

    def starting(self, settings: Settings) -> None:
        unread = (name for name in self._variables.ignored() if name not in self._bitnami.read)
        if ignored := [*self._command_line.ignored, *unread]:
            log.warning("ignored, because they have no effect here: %s; see %s", ", ".join(ignored), PAGE)
        for warning in self._bitnami.warnings:
            log.warning("%s", warning)
        for name in self._variables.without_file:
            log.warning("%s: ignored, because the file is missing or empty", name)
        directory = certificates.named_directory(self._options)
        if directory is not None and settings.server.tls.certificate is None:
            log.warning("%s has no public.crt and private.key: the server uses HTTP, not HTTPS", directory)
        if settings.auth.secret_key.matches("minioadmin"):
            log.warning("the secret key is MinIO's well-known default: set your own MINIO_ROOT_PASSWORD")
        if settings.sources.get("auth.key_file") == SOURCE:
            advice = _key_file_advice(settings)
            log.info(
                "the key file for users is %s, in the data directory; %s", settings.auth.key_file, advice
            )
        self._folders.starting()
        _take_over(self._directory / DATABASE)

    def ready(self, settings: Settings, banner: Sequence[str]) -> None:
        self._folders.ready()
        url = settings.server.url
        # Testcontainers for Rust waits for "API:", in some versions on standard output.
        log.info("API: %s", url)
        if not (self.json_logs or self._command_line.switches.get("quiet")):
            print_result(*banner, f"API: {url}")


def _key_file_advice(settings: Settings) -> str:
    """Say which backups have the key file of users, and whether the operator needs a copy."""
    backup: Any = settings.sections.get("backup")
    if backup is None:  # the plugin that makes backups is not loaded
        return "keep a copy if you add users"
    if not backup.include_keys:
        return "backup.include_keys is false, so keep a copy if you add users"
    if backup.to:
        return "backups at a URL include it"
    return "backups at a URL include it, but keep a copy if you back up into a plain folder"


def _address_settings(address: str, source: str) -> dict[str, Any]:
    """The settings for an address.

    An address without a host leaves ``server.host`` as it is configured. Raises CommandFailed.
    """
    host, port = host_and_port(address, source)
    return {"server.port": port, **({"server.host": host} if host else {})}


# --- the users of the two images ------------------------------------------------------------------
# The two targets of the Dockerfile have different users, and either can get the volume of the other.

_DEFAULT_USER = 10001
"""The user of the default target. The target ``minio`` runs as root."""


def _with_other_image(message: str) -> str:
    """Adds a further remedy if the message says that the default image cannot write its volume."""
    if f"Permission denied for the user {_DEFAULT_USER}:" not in message:
        return message
    return (
        f"{message}; or use the image bleepstore:minio, which runs as root: see "
        "docs/from-minio/compose.md#change-the-image"
    )


def _take_over(database: Path) -> None:
    """Make root the owner of the database and its lock, if root starts on a store of the default image.

    The default image cannot read the files that root writes. It now refuses to start and prints the remedy,
    instead of failing for single objects. Commands compare their user with the owner of the lock.
    """
    with contextlib.suppress(OSError):  # a new store, or a file system with fixed owners
        if not system.is_root() or database.lstat().st_uid != _DEFAULT_USER:
            return
        for path in (database, lock_path(database)):
            os.chown(path, 0, -1, follow_symlinks=False)
        log.warning(
            "this store belonged to user %d and now belongs to root; to return to the default image, first "
            "run `chown -R %d:%d %s`",
            *(_DEFAULT_USER,) * 3,
            shlex.quote(str(database.parent)),
        )
