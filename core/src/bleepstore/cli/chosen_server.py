"""Chooses the server of a command. This is the only place that does, and ``credentials.py`` builds on it.

See ``specs/server/commands.md``. Health checks use this module, so it imports neither a client nor plugins.
"""

from __future__ import annotations

from argparse import Namespace
from contextlib import suppress
from pathlib import Path
from typing import Literal, NamedTuple
from urllib.parse import urlsplit

from bleepstore.cli.configured_server import ConfiguredServer, check_store, configuration_of_store, is_served
from bleepstore.cli.container import announced_url
from bleepstore.config.aws_shell import endpoint_source, origin, shell_endpoint
from bleepstore.config.data_directory import DATABASE
from bleepstore.config.local_endpoint import local_endpoint
from bleepstore.config.server_records.server_address import had_other_identity, read_aws_origins
from bleepstore.settings import ConfigError
from bleepstore.terminal import CommandFailed, print_error


class StoreNotServed(CommandFailed):
    """The data directory on the command line has no server. Another server can have its address."""


class ChosenServer(NamedTuple):
    url: str
    chosen_by: Literal["--endpoint", "shell", "configuration"]
    config: Path | None = None
    """The file of ``--config``, or that of the data directory on the command line."""
    is_named: bool = False
    """Whether the command line has ``--config`` or a data directory."""
    is_shell_endpoint: bool = False
    """Whether ``AWS_ENDPOINT_URL``, or else the shell's profile, names this server."""
    is_configured: bool = False
    """Whether the configuration describes this server. Otherwise the following fields are empty."""
    certificate: Path | None = None
    """The server's own certificate, if the URL is a local address, which the certificate does not name."""
    public_url: str = ""
    region: str = ""
    is_ambiguous: bool = False
    """Whether this server uses the shell's endpoint, but not its keys. So either server may be meant."""

    @property
    def url_for_clients(self) -> str:
        """The address in links and in the variables for a new user."""
        if self.public_url and self.chosen_by != "--endpoint":
            return self.public_url.rstrip("/")
        return self.url

    def has_address(self, url: str) -> bool:
        """Whether a URL is this server's, or its public one."""
        address = origin(url)
        return address is not None and address in (origin(self.url), origin(self.public_url))


def choose_server(options: Namespace, *, may_be_announced: bool = False) -> ChosenServer:
    """The server for ``--endpoint``, ``--config`` and an optional ``directory``. Raises CommandFailed.

    ``may_be_announced``: prefer the address that the container's server has published to the configured one.
    Any program on the host's network can publish one, so it is only for requests without credentials.
    """
    config = options.config
    directory = getattr(options, "directory", None)
    if directory is not None:
        check_store(directory)
        if not options.endpoint and not is_served(Path(directory, DATABASE)):
            raise StoreNotServed(f"{Path(directory).absolute()}: no server is running with this store")
        config = configuration_of_store(directory, config)
    is_named = directory is not None or config is not None
    shell_url = None if is_named else shell_endpoint()

    if options.endpoint:
        server = _described(ChosenServer(options.endpoint, "--endpoint", config, is_named), directory)
        is_shell_endpoint = shell_url is not None and server.has_address(shell_url)
        return server._replace(is_shell_endpoint=is_shell_endpoint)

    if shell_url is not None:
        server = _described(ChosenServer(shell_url, "shell", is_shell_endpoint=True))
        if not _is_used_by_server(server):
            directory = _server_in_current_folder(server)
            if directory is None:
                return _checked(server)
            config = configuration_of_store(directory, None)

    announced = announced_url() if may_be_announced and not is_named else None
    configured = ConfiguredServer(config, directory)
    url = announced or configured.url()
    is_ambiguous = shell_url is not None and configured.has_other_keys_than_shell()
    if shell_url is not None and not is_ambiguous and "endpoint_noted" not in options:
        options.endpoint_noted = True
        print_error(f"using {url}, because that server itself uses {endpoint_source()}; see --endpoint")
    server = ChosenServer(url, "configuration", config, is_named, is_ambiguous=is_ambiguous)
    return _described(server, directory)


def _checked(server: ChosenServer) -> ChosenServer:
    """Check the URL from the shell. Raises CommandFailed, without the URL: it can contain a password."""
    if origin(server.url) is None or "@" in urlsplit(server.url).netloc:
        name = endpoint_source()
        raise CommandFailed(f"{name}: expected http://HOST:PORT or https://HOST, without a password")
    return server


def _described(server: ChosenServer, directory: str | None = None) -> ChosenServer:
    """Add what the configuration says about the server, if it is the configured one."""
    configured = ConfiguredServer(server.config, directory)
    # A client may be unable to read the configuration, or lack some of its variables.
    with suppress(ConfigError, OSError):
        listener = configured.listener()
        local_url = local_endpoint(listener)
        if origin(server.url) == origin(local_url):
            certificate = listener.tls.certificate if server.url == local_url else None
            server = server._replace(is_configured=True, certificate=certificate)
        public_url = configured.setting("server.public_url")
        if server.is_configured or (public_url and origin(server.url) == origin(public_url)):
            server = server._replace(is_configured=True, public_url=public_url)
            server = server._replace(region=configured.setting("server.region"))
    return server


def are_aws_variables_taken() -> bool:
    """Whether the variables of AWS may be for the configured server's own requests."""
    if announced_url() is not None:
        return True
    with suppress(ConfigError, OSError):
        configured = ConfiguredServer(None)
        return bool(configured.aws_endpoints()) and not configured.has_other_keys_than_shell()
    return False


def _is_used_by_server(shell: ChosenServer) -> bool:
    """Whether the shell's endpoint is there for a gateway, a backup or a key service."""
    # The variables of a container belong to its server, whose command line is not visible here.
    if (announced := announced_url()) is not None:
        return origin(announced) != origin(shell.url)
    if shell.is_configured:
        return False
    try:
        return ConfiguredServer(None).calls(shell.url)
    except (ConfigError, OSError):
        return False  # no server could start in this shell


def _server_in_current_folder(shell: ChosenServer) -> str | None:
    """The data directory of a running server that itself uses the shell's endpoint. Raises CommandFailed.

    After ``serve ./state --files s3://BUCKET``, no configuration says that the variables are the gateway's.
    """
    if shell.is_configured:
        return None
    databases = [
        database
        for database in Path().glob(f"*/{DATABASE}")
        if origin(shell.url) in (read_aws_origins(database.parent) or ())
    ]
    found = sorted(str(database.parent) for database in databases if is_served(database))
    with_same_keys = [database.parent for database in databases if not had_other_identity(database.parent)]
    if with_same_keys and not found:
        raise StoreNotServed(
            f"{with_same_keys[0]}: no server is running with this store, which uses {endpoint_source()}: "
            "start it, or choose a server with --endpoint"
        )
    if len(found) > 1:
        names = " and ".join(found)
        raise CommandFailed(f"the servers of {names} use {endpoint_source()}: choose one with --endpoint")
    return found[0] if found else None
