"""Chooses the credentials for the server of a command. See ``specs/server/commands.md``."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import closing
from typing import TYPE_CHECKING, NamedTuple

from bleepstore.auth.regions import CLASSIC_REGION, default_region
from bleepstore.cli.chosen_server import ChosenServer, are_aws_variables_taken
from bleepstore.cli.shell_keys import shell_keys
from bleepstore.config.aws_shell import endpoint_source, shell_endpoint
from bleepstore.config.loader import Configuration
from bleepstore.secret import Secret
from bleepstore.settings import ANY_REGION, DEFAULT_SECRET_KEY, ConfigError
from bleepstore.terminal import CommandFailed, print_error

if TYPE_CHECKING:
    from ssl import SSLContext

    from bleepstore.client.blocking import BlockingClient

LOOKUP_TIMEOUT = 10.0
"""Seconds."""


class Credentials(NamedTuple):
    access_key: str
    secret_key: Secret
    region: str
    token: Secret | None = None
    are_from_shell: bool = False
    are_guessed: bool = False
    """Whether they are the shell's, and the server has not said whether they are its own."""


def choose_credentials(server: ChosenServer, load: Callable[[], Configuration]) -> Credentials:
    """The shell's credentials if they belong to the server, else the configured ones. Raises CommandFailed.

    ``load`` reads the whole configuration. A user with the shell's credentials may lack its secrets.
    """
    if server.is_ambiguous:
        raise CommandFailed(
            f"the server at {server.url} itself uses {endpoint_source()}, but with other keys than this "
            "shell: choose a server with --endpoint or --config"
        )
    keys = None if server.is_named else shell_keys(server)
    if keys is None:
        loaded = load()
        if server.chosen_by == "shell":
            _check_meant_for(server, loaded)
        return _configured(loaded)

    region = server.region if server.region not in ("", ANY_REGION) else keys.region or CLASSIC_REGION
    shell = Credentials(keys.access_key, keys.secret_key, region, keys.token, are_from_shell=True)
    if keys.are_for_server:
        return shell

    # As in `aws --endpoint-url`, these keys apply if there are no others.
    is_fallback = server.chosen_by == "--endpoint" and not shell_endpoint()
    try:
        loaded = load()
    except ConfigError:
        if is_fallback:
            return shell
        raise
    configured = _configured(loaded)
    if shell.access_key == configured.access_key and shell.token is None:
        # A gateway and its upstream can have the same access key, with different secret keys.
        is_the_same = configured.secret_key.matches(shell.secret_key.reveal())
        return shell if is_the_same or not loaded.credentials else configured

    # The keys may be a restricted user's, who must not become root. Or they are for AWS, and must stay here.
    is_known = _knows(server, configured, shell)
    if is_known or (is_known is None and is_fallback and not loaded.credentials):
        return shell
    if shell_endpoint() or are_aws_variables_taken():
        return configured
    if is_known is None:
        return shell._replace(are_guessed=True)
    print_error("using the configured credentials, because the server does not know the shell's access key")
    return configured


def _configured(loaded: Configuration) -> Credentials:
    auth = loaded.settings.auth
    return Credentials(auth.access_key, auth.secret_key, default_region(loaded.settings))


def _check_meant_for(server: ChosenServer, loaded: Configuration) -> None:
    """Check that the configured credentials may go to ``AWS_ENDPOINT_URL``. Raises CommandFailed."""
    source = loaded.settings.sources.get("auth.secret_key", "")
    is_public = loaded.settings.auth.secret_key.matches(DEFAULT_SECRET_KEY)
    # Variables were set together with the endpoint. A file in the current folder can be there by chance.
    is_chosen_by_variable = source in os.environ or bool(os.environ.get("BLEEPSTORE_CONFIG"))
    if not (server.is_configured or is_public or is_chosen_by_variable):
        raise CommandFailed(
            f"the shell has no credentials for {server.url}, and those in {source} may be for another "
            f"server: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add --endpoint {server.url}"
        )


def _knows(server: ChosenServer, configured: Credentials, shell: Credentials) -> bool | None:
    """Whether the shell's keys are from this server, or ``None`` if it does not say.

    The request is signed with the configured credentials, and contains no secret or token of the shell.
    """
    from bleepstore.auth.users.session_tokens import read_token
    from bleepstore.client.blocking import Refusal

    try:
        with closing(blocking_client(server, configured)) as client:
            client.wait(LOOKUP_TIMEOUT)
            if shell.token is not None:
                store_id = client.call("GET", "server")["metadata"]["store"]
                if read_token(shell.token.reveal(), shell.access_key, store_id) is not None:
                    return True
            client.iam("GetAccessKeyLastUsed", AccessKeyId=shell.access_key)
    except Refusal as error:
        return False if error.code in ("NoSuchEntity", "ValidationError") else None
    except (CommandFailed, KeyError):
        return None  # the command reports the cause when it sends its own request
    return True


def blocking_client(server: ChosenServer, credentials: Credentials) -> BlockingClient:
    """Raises CommandFailed."""
    from bleepstore.client.blocking import BlockingClient

    return BlockingClient(
        server.url,
        credentials.access_key,
        credentials.secret_key,
        credentials.region,
        tls_for(server),
        credentials.token,
    )


def tls_for(server: ChosenServer) -> SSLContext | None:
    """Raises CommandFailed if a certificate cannot be read."""
    from bleepstore.http.outgoing_tls import tls_context

    return tls_context(server.certificate) if server.url.startswith("https:") else None
