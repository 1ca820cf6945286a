"""Options that several commands have, such as ``DIR`` and ``--config``, and the configuration from them."""

from __future__ import annotations

import os
import re
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any

from bleepstore.app.plugins.discovery import DiscoveryError, Plugins, discover
from bleepstore.config.console_address import console_address
from bleepstore.config.data_directory import (
    DATABASE,
    check_system,
    database_path,
    has_folder_record,
    in_directory,
    is_located,
    local_objects,
    locate,
)
from bleepstore.config.loader import Choices, Configuration, Disabled, disabled_plugins, find_file, load
from bleepstore.config.local_endpoint import local_endpoint
from bleepstore.config.parsing.file import read_file
from bleepstore.config.parsing.mistakes import STRICT, Mistakes
from bleepstore.config.parsing.setting_values import COMMAND_LINE
from bleepstore.config.server_records.run_file import read_run_file
from bleepstore.interprocess import system
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY, ConfigError, Settings
from bleepstore.terminal import FOUND, CommandFailed, print_error

if TYPE_CHECKING:
    from bleepstore.cli.chosen_server import ChosenServer
    from bleepstore.cli.credentials import Credentials
    from bleepstore.client.blocking import BlockingClient
    from bleepstore.client.signed_client import Client
    from bleepstore.config.server_records.last_server import LastServer


def add_config_option(parser: ArgumentParser) -> None:
    text = "configuration file (default: $BLEEPSTORE_CONFIG, else ./bleepstore.yaml or ./bleepstore.toml)"
    parser.add_argument("--config", type=Path, metavar="FILE", help=text)


def add_store_options(parser: ArgumentParser) -> None:
    # Not a Path, which would change ``s3://`` to ``s3:/``.
    text = "data directory (default: data_dir in the configuration, else ./bleepstore-data)"
    parser.add_argument("directory", nargs="?", metavar="DIR", help=text)
    add_config_option(parser)


def add_server_options(parser: ArgumentParser) -> None:
    """Add ``--endpoint`` and ``--config``, for commands that connect to a running server."""
    text = "server URL, as used by clients (default: $AWS_ENDPOINT_URL, else from the configuration)"
    parser.add_argument("--endpoint", metavar="URL", help=text)
    add_config_option(parser)


def server_and_credentials(options: Namespace) -> tuple[ChosenServer, Credentials]:
    """The server of a command with :func:`add_server_options`, and its credentials. Raises CommandFailed.

    Also adds ``url_for_clients`` and ``uses_shell`` to the options.
    """
    from bleepstore.cli.chosen_server import choose_server
    from bleepstore.cli.credentials import choose_credentials

    server = choose_server(options)
    credentials = choose_credentials(server, lambda: configuration(server.config, store=False)[0])
    options.url_for_clients = server.url_for_clients
    options.uses_shell = server.chosen_by == "shell" or credentials.are_from_shell
    return server, credentials


def s3_client(options: Namespace, *, max_idle: int = 16) -> Client:
    """An asynchronous client of a running server. Raises CommandFailed."""
    from bleepstore.cli.credentials import tls_for
    from bleepstore.client import Client, ClientError, HttpTransport

    server, keys = server_and_credentials(options)
    try:
        transport = HttpTransport(server.url, tls_for(server), max_idle=max_idle)
        return Client(transport, keys.access_key, keys.secret_key, keys.region, session_token=keys.token)
    except ClientError as error:
        raise CommandFailed(error.message) from error


@contextmanager
def admin_client(options: Namespace) -> Iterator[BlockingClient]:
    """A blocking client of a running server. Raises CommandFailed.

    Read the replies inside the block. If one lacks a field because the server is too old, the error says so.
    """
    from bleepstore.cli.credentials import blocking_client
    from bleepstore.client.blocking import Refusal
    from bleepstore.client.server_version import version_fault

    chosen, credentials = server_and_credentials(options)
    with closing(blocking_client(chosen, credentials)) as server:
        try:
            yield server
        except Refusal as error:
            if error.status == HTTPStatus.FORBIDDEN and credentials.are_from_shell:
                error.args = (
                    f"{error} (signed with the shell's keys; --config selects the configured ones)",
                )
            raise
        except KeyError as error:
            if fault := server.run(version_fault(server.client)):
                raise CommandFailed(fault) from error
            raise


def discover_plugins(
    config: Path | None = None,
    *,
    lenient: bool = True,
    warn: bool = True,
    environ: Mapping[str, str] | None = None,
) -> Plugins:
    """The installed plugins that the configuration does not disable. Raises ConfigError, DiscoveryError.

    ``lenient``: skip broken plugins instead of raising; ``warn`` prints the reasons.
    """
    environ = os.environ if environ is None else environ
    return _plugins(disabled_plugins(find_file(config, environ, Path()), environ), lenient=lenient, warn=warn)


def _plugins(disabled: Disabled, *, lenient: bool, warn: bool) -> Plugins:
    try:
        plugins = discover(disabled.names, source=disabled.source, lenient=lenient)
    except DiscoveryError as error:
        error.args = (disabled.with_line(str(error)),)
        raise
    for problem in plugins.problems if warn else ():
        print_error(f"{problem}; continuing without this plugin")
    return plugins


def configuration(
    config: Path | None,
    directory: str | None = None,
    overrides: Mapping[str, Any] | None = None,
    *,
    store: bool = True,
    lenient: bool = True,
    warn: bool = True,
    defaults: Mapping[str, tuple[Any, str]] | None = None,
    environ: Mapping[str, str] | None = None,
    mistakes: Mistakes = STRICT,
) -> tuple[Configuration, Plugins]:
    """The plugins, and the configuration from file, environment and command line.

    ``directory``: the data directory. ``overrides``: values by dotted path, such as ``server.port``.
    ``store``: whether the command needs the paths of the data and the setting ``users``. For the others see
    :func:`discover_plugins` and :func:`load`. Without ``config`` and ``defaults``, the run file of a running
    server is read too. Raises CommandFailed, ConfigError, DiscoveryError.
    """
    environ = os.environ if environ is None else environ
    if directory is not None and not os.path.lexists(Path(directory, DATABASE)):
        from bleepstore.sqlite.files.folder_kinds import check_ordinary_folder

        check_ordinary_folder(directory, "a data directory. For backups, see `bleepstore backups --help`")
    if config is None and defaults is None:
        address, defaults = read_run_file(environ)
        overrides = {**address, **(overrides or {})}
    path = find_file(config, environ, Path())
    file = None if path is None else read_file(path)
    try:
        plugins = _plugins(disabled_plugins(file, environ), lenient=lenient, warn=warn)
    except CommandFailed as error:
        mistakes.add(("plugins", "disabled"), error)
        plugins = _plugins(Disabled((), ""), lenient=True, warn=False)
    loaded = load(
        file,
        environ=environ,
        defaults=defaults,
        overrides={**({} if directory is None else in_directory(directory)), **(overrides or {})},
        choices=Choices.of(
            plugins.manager.hook, complete=not plugins.problems, unmet_features=plugins.unmet_features
        ),
        users=store,
        mistakes=mistakes,
    )
    if store:
        with mistakes.recording(("data_dir",), ("storage",), ("metadata",), ("cluster",)):
            with loaded.naming_sources():
                loaded = replace(loaded, settings=locate(loaded.settings))
            check_system(loaded.settings)
    else:
        # Clients must work even if the place is ambiguous.
        with suppress(ConfigError):
            loaded = replace(loaded, settings=locate(loaded.settings))
    return loaded, plugins


def on_store(run: Callable[[Any], int]) -> Callable[[Namespace], int]:
    """Wrap ``run``, and add the settings and ``open_store`` to its options.

    A command that can encrypt objects sets the default ``writes_with_keys``, a function of its options. If it
    works on all data keys, it also sets ``needs_kms``.
    """

    def run_on_store(options: Namespace) -> int:
        from bleepstore.config.server_records.last_server import LastServer
        from bleepstore.server.logs import configure_command

        configure_command()
        if arrange := getattr(options, "arrange", None):
            options.is_store_configured = partial(_is_store_configured, options.config)
            arrange(options)
        loaded, plugins = _store_configuration(options)
        for warning in loaded.warnings:
            print_error(warning)
        server = LastServer(loaded.settings)
        add_store(options, server.inherited(), loaded.path, plugins)
        if server.lacks_backend():
            options.open_store = partial(_open_with_backend, server, options.open_store)
        if server.lacks_cluster:
            options.open_store = partial(_open_without_problems, options.open_store)
            # Otherwise the commands that it advises would lack the configuration too.
            options.complete = partial(
                completed, settings=server.with_file(options.settings), options=options
            )
        if "writes_with_keys" in options and options.writes_with_keys(options):
            server.check_database()
            server.check_keys(needs_kms="needs_kms" in options)
        try:
            with loaded.naming_sources():
                check_trial(loaded.settings)
                code = run(options)
        except CommandFailed as error:
            if server.lacks_backend():
                from bleepstore.monitoring.recovery_advice import for_backend

                error.args = (for_backend(str(error), server.with_backend(loaded.settings)),)
            advice = server.advice(str(error))
            if advice not in str(error):
                error.args = (f"{str(error).removesuffix('.')} ({advice})",)
            raise
        is_for_person = not getattr(options, "json", False)  # a script may read both streams as JSON
        if code == FOUND and is_for_person and (advice := server.advice(None)):
            print_error(advice)
        return code

    return run_on_store


def _open_with_backend(server: LastServer, open_store: Callable[..., Any], *given: Any, **named: Any) -> Any:
    """Refuse to open the store of another backend as a local one. ``compact`` and others need no backend."""
    if "storage" not in named and "settings" not in named:  # otherwise the command has chosen the backend
        server.check_backend()
    return open_store(*given, **named)


@asynccontextmanager
async def _open_without_problems(
    open_store: Callable[..., Any], *given: Any, **named: Any
) -> AsyncIterator[Any]:
    """Open a node without its cluster. The files of other nodes seem lost, which must not be recorded."""
    from bleepstore.problems import Problems

    async with open_store(*given, **named) as services:
        yield replace(services, problems=Problems())


def check_trial(settings: Settings) -> None:
    """Check that a test restore uses its own objects folder. Raises ConfigError.

    Some commands write to that folder before they open the store.
    """
    from bleepstore.metadata._store_layout import check_own_objects, trial_file

    if (database := database_path(settings)) is not None and os.path.lexists(trial_file(database)):
        check_own_objects(database, local_objects(settings))


def _is_store_configured(config: Path | None) -> bool:
    """Whether the configuration says where the store is, so that a command needs no ``DIR``."""
    return is_located(configuration(config, store=False, warn=False)[0].settings)


def add_store(options: Namespace, settings: Settings, file: Path | None, plugins: Plugins) -> None:
    """Add what ``CommandSpec.store`` promises to the options of a command."""
    from bleepstore.app.application import open_store
    from bleepstore.config.storage_urls import backend_at

    options.settings = settings
    options.configuration_file = file
    options.plugins = plugins
    options.complete = partial(completed, settings=settings, options=options)
    options.open_store = partial(open_store, settings=settings, plugins=plugins)
    options.storage_at = partial(backend_at, plugins.manager.hook, settings)


def _store_configuration(options: Namespace) -> tuple[Configuration, Plugins]:
    """The configuration of a command. Only ``serve`` has ``--files``, so the store knows its place."""
    # The parser has already discovered the plugins and printed their problems.
    loaded, plugins = configuration(options.config, options.directory, warn=False)
    database = database_path(loaded.settings)
    if database is None:
        return loaded, plugins
    if not has_folder_record(database.parent):
        from bleepstore.config import served_bucket

        values = served_bucket.settings_for_commands(loaded.settings, database)
        if not values:
            return loaded, plugins
        return configuration(options.config, options.directory, values, warn=False)
    from bleepstore.config.served_folders.recorded_exclusions import for_command
    from bleepstore.config.served_folders.served_folder import settings_for_commands

    values = settings_for_commands(loaded.settings, database.parent)
    loaded, plugins = configuration(options.config, options.directory, values, warn=False)
    return replace(loaded, settings=for_command(loaded.settings, database.parent)), plugins


def served_bucket_options(database: Path) -> str:
    """The options of ``serve`` for a store or a backup that serves a cloud bucket. Empty for all others."""
    from bleepstore.config.served_bucket import recorded_bucket

    recorded = recorded_bucket(database)
    return "" if recorded is None else recorded.options()


def completed(text: str, settings: Settings, options: Namespace | None = None) -> str:
    """The text with commands that run as printed for the store of these settings."""
    from bleepstore.monitoring.backup_runs import read_runs
    from bleepstore.monitoring.printed_commands import BACKUP, PrintedCommands
    from bleepstore.monitoring.recovery_advice import for_backend

    text = for_backend(text, settings)
    database = database_path(settings) if BACKUP in text else None
    runs = () if database is None else read_runs(database.parent).values()
    given = (getattr(options, name, None) for name in ("url", "backup", "destination"))
    url = next((one for one in given if isinstance(one, str) and re.match(r"\w+://[^/@]*(/|$)", one)), "")
    key_file = getattr(options, "key_file", None)
    key_file = key_file if isinstance(key_file, Path) else None  # the option of a plugin can have any type
    commands = PrintedCommands.of(settings, runs, url, key_file)
    if options is not None and "`" in text and (endpoint := _other_endpoint(settings)):
        commands = replace(commands, endpoint=endpoint)
    return commands.complete(text)


def _other_endpoint(settings: Settings) -> str:
    """The address of the store's server, if the configured one could be that of another server."""
    from bleepstore.config.server_records.run_file import server_at
    from bleepstore.config.server_records.server_address import read_address
    from bleepstore.metadata._store_layout import trial_file
    from bleepstore.sqlite.directory_locks import has_writer

    if (database := database_path(settings)) is None:
        return ""
    address = read_address(database.parent)[0]
    is_trial = os.path.lexists(trial_file(database))
    with suppress(OSError):
        if address and has_writer(database.with_name(f"{database.name}-writer")):
            running = local_endpoint(server_at(address))
            return running if is_trial or running != local_endpoint(settings.server) else ""
    return "URL-OF-THE-TRIAL" if is_trial else ""


def completed_by_options(text: str, options: Namespace) -> str:
    """Complete a text like :func:`completed`, with the store or server that the command line names."""
    from bleepstore.monitoring.printed_commands import PrintedCommands

    if "settings" in options:
        return completed(text, options.settings, options)
    file = find_file(getattr(options, "config", None), os.environ, Path())
    if getattr(options, "uses_shell", False):
        file = None  # --config would replace the shell's server and credentials
    directory = getattr(options, "directory", None)
    return PrintedCommands(
        directory=str(Path(directory).absolute()) if directory else None,
        config="" if file is None else str(file.absolute()),
        endpoint=getattr(options, "endpoint", None) or "",
    ).complete(text)


def check_exposure(loaded: Configuration) -> None:
    """Refuse to listen for other machines unless keys are configured. Raises ConfigError.

    The default keys are public. They are accepted if the configuration contains them explicitly. Raises
    BindFailed if the host name is unknown.
    """
    from bleepstore.server.sockets import BindFailed, is_loopback

    if loaded.credentials:
        return
    settings = loaded.settings
    hosts = {settings.server.host: "server.host"}
    if settings.console.enabled:
        hosts.setdefault(console_address(settings)[0], "console.address")
    for host, name in hosts.items():
        try:
            is_exposed = not is_loopback(host)
        except BindFailed as error:
            if settings.sources.get(name, COMMAND_LINE) != COMMAND_LINE:
                error.args = (f"{name}: {error}",)
            raise
        if is_exposed:
            raise ConfigError(
                f"{name}: {host} is reachable from other machines, but no credentials are configured: set "
                "auth.access_key and auth.secret_key (BLEEPSTORE_AUTH_ACCESS_KEY, "
                "BLEEPSTORE_AUTH_SECRET_KEY)"
            )


def check_workers(settings: Settings) -> None:
    """Check that this system can run the configured number of workers. Raises ConfigError."""
    if settings.server.workers not in ("auto", 1) and not system.HAS_WORKERS:
        remedy = "set --workers or server.workers to 1 or auto, or use Linux, macOS or WSL"
        raise ConfigError(system.not_on_windows("servers with several workers", remedy))


def has_documented_keys(settings: Settings) -> bool:
    """Whether the first account has the public default keys."""
    auth = settings.auth
    return auth.access_key == DEFAULT_ACCESS_KEY and auth.secret_key.matches(DEFAULT_SECRET_KEY)
