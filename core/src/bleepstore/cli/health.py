"""``bleepstore health``: checks whether a server is ready. Containers without curl need it.

Containers run it every few seconds, so it uses ``urllib``, which is imported faster than ``client``.
"""

from __future__ import annotations

import os
import ssl
from argparse import ArgumentParser, Namespace
from http.client import HTTPException
from pathlib import Path
from urllib.error import HTTPError, URLError
from urllib.parse import urlsplit
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

from bleepstore.cli.options import add_config_option, configuration, local_endpoint
from bleepstore.config.run_file import read_run_file
from bleepstore.http.outgoing_tls import connection_fault
from bleepstore.secret import SecretUrl
from bleepstore.settings import ServerSettings, TlsSettings
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    add_json_option,
    print_error,
    print_outcome,
)

TIMEOUT = 10.0
"""Seconds."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("url", nargs="?", metavar="URL", help="the same as --endpoint URL")
    parser.add_argument(
        "--endpoint", metavar="URL", help="URL of the server (default: from the configuration)"
    )
    add_json_option(parser)
    add_config_option(parser)


def run(options: Namespace) -> int:
    if options.url and options.endpoint not in (None, options.url):
        raise CommandFailed(f"{options.url} and --endpoint {options.endpoint}: give only one address")
    given = options.url or options.endpoint
    url = given or _own_server(options)
    if _origin(url) is None:
        raise CommandFailed(f"{url}: expected http://HOST:PORT")
    context = ssl.create_default_context()
    if not given:  # the certificate is for the public name; the request has no secrets
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    opener = build_opener(ProxyHandler({}), HTTPSHandler(context=context))
    try:
        with opener.open(f"{url.rstrip('/')}/_bleepstore/health/ready", timeout=TIMEOUT):
            print_outcome(
                {"endpoint": url, "ready": True, "reason": None}, f"{url}: ready", as_json=options.json
            )
            return DONE
    except HTTPError as error:
        with error:
            reason = error.read(1000).decode(errors="replace")
    except (OSError, HTTPException, ValueError) as error:
        reason = connection_fault(error.reason if isinstance(error, URLError) else error)
    print_error(f"{url}: not ready: {reason}")
    print_outcome({"endpoint": url, "ready": False, "reason": reason}, as_json=options.json)
    return FOUND


def _own_server(options: Namespace) -> str:
    """The address in the configuration. In a gateway's container, ``AWS_ENDPOINT_URL`` names the upstream."""
    url = local_endpoint(_server_settings(options))
    other = os.environ.get("AWS_ENDPOINT_URL")
    if other and _origin(other) != _origin(url):
        shown = f" ({SecretUrl(other)})" if _origin(other) else ""
        print_error(
            f"asking {url} from the configuration, not AWS_ENDPOINT_URL{shown}; --endpoint selects a server"
        )
    return url


def _server_settings(options: Namespace) -> ServerSettings:
    """A run file is sufficient. The variables can name missing files, which its server has skipped."""
    address, _ = read_run_file(os.environ)
    if options.config is not None or not address:
        return configuration(options.config, store=False)[0].settings.server
    tls = TlsSettings()
    if certificate := address.get("server.tls.certificate"):
        tls = TlsSettings(certificate=Path(certificate), key=Path(address["server.tls.key"]))
    return ServerSettings(host=address["server.host"], port=address["server.port"], tls=tls)


def _origin(url: str) -> tuple[str, str | None, int] | None:
    """Scheme, host and port; ``None`` if the text is not a URL of HTTP."""
    try:
        parts = urlsplit(url)
        port = {"http": 80, "https": 443}[parts.scheme]
        port = port if parts.port is None else parts.port
    except (KeyError, ValueError):
        return None
    return parts.scheme, "127.0.0.1" if parts.hostname == "localhost" else parts.hostname, port
