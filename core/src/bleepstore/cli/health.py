"""``bleepstore health``: checks whether a server is ready. Containers without curl need it.

Containers run it every few seconds, so it uses ``urllib``, which is imported faster than ``client``.
"""

from __future__ import annotations

import json
import os
import ssl
import time
from argparse import ArgumentParser, Namespace
from http.client import HTTPException
from urllib.error import HTTPError, URLError
from urllib.parse import urlsplit
from urllib.request import HTTPSHandler, OpenerDirector, ProxyHandler, build_opener

from bleepstore.cli.container import announced_url
from bleepstore.cli.options import add_config_option, configuration, local_endpoint
from bleepstore.config.server_records.run_file import read_run_file, server_at
from bleepstore.http.outgoing_tls import connection_fault
from bleepstore.secret import SecretUrl
from bleepstore.settings import ServerSettings
from bleepstore.terminal import (
    DONE,
    FOUND,
    CommandFailed,
    add_json_option,
    print_error,
    print_outcome,
)
from bleepstore.user_input.time_arguments import seconds

TIMEOUT = 10.0
"""Seconds."""
POLL_INTERVAL = 1.0
FILE_FAULTS = {
    "incomplete": (
        "some file copies are missing, and waiting will not help; `bleepstore status` shows the cause"
    ),
    None: "its reply does not report its files; run `bleepstore status`",
}
"""Why ``--files`` fails for a server that is ready, by the member ``files`` of its reply."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("url", nargs="?", metavar="URL", help="same as --endpoint URL")
    parser.add_argument("--endpoint", metavar="URL", help="server URL (default: from the configuration)")
    parser.add_argument(
        "--files", action="store_true", help="in a cluster, also require that the node has fetched its files"
    )
    parser.add_argument(
        "--wait",
        type=seconds,
        default=0,
        metavar="TIME",
        help="keep retrying for up to this long, such as 2h",
    )
    add_json_option(parser)
    add_config_option(parser)


def run(options: Namespace) -> int:
    if options.url and options.endpoint not in (None, options.url):
        raise CommandFailed(f"{options.url} and --endpoint {options.endpoint}: specify only one address")
    given = options.url or options.endpoint
    is_selected = bool(given or options.config)
    announced = None if is_selected else announced_url()
    url = given or announced or _own_server(options)
    if _origin(url) is None:
        raise CommandFailed(f"{url}: expected http://HOST:PORT")
    context = ssl.create_default_context()
    if not given:  # the certificate is for the public name; the request has no secrets
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    opener = build_opener(ProxyHandler({}), HTTPSHandler(context=context))
    deadline = time.monotonic() + options.wait
    while True:
        probe = f"{url.rstrip('/')}/_bleepstore/health/ready{'?files=true' if options.files else ''}"
        is_ready, text = _ask(opener, probe, url == announced)
        if is_ready or not time.monotonic() < deadline:
            break
        time.sleep(POLL_INTERVAL)
        if not is_selected:  # the container's server may have started in the meantime
            announced = announced_url()
            url = announced or url
    facts: dict[str, object] = {"endpoint": url, "ready": is_ready, "reason": None if is_ready else text}
    fault = None if is_ready else f"not ready: {text}"
    if options.files:
        facts["files"] = files = _files(text) if is_ready else None
        if is_ready and files != "complete":
            facts["reason"] = reason = FILE_FAULTS.get(files, FILE_FAULTS["incomplete"])
            fault = f"ready, but {reason}"
    if fault is not None:
        print_error(f"{url}: {fault}")
        print_outcome(facts, as_json=options.json)
        return FOUND
    print_outcome(
        facts, f"{url}: ready{', with all its files' if options.files else ''}", as_json=options.json
    )
    return DONE


def _ask(opener: OpenerDirector, probe: str, is_announced: bool) -> tuple[bool, str]:
    """Whether the server is ready, and its reply or the reason why there is none."""
    try:
        try:
            with opener.open(probe, timeout=TIMEOUT) as reply:
                return True, reply.read(1000).decode(errors="replace")
        except HTTPError as error:
            # The container's own server answers 404 if the plugin ``endpoints`` is disabled.
            is_ready = is_announced and error.code == 404
            with error:
                return is_ready, error.read(1000).decode(errors="replace")
    except (OSError, HTTPException, ValueError) as error:
        return False, connection_fault(error.reason if isinstance(error, URLError) else error)


def _files(reply: str) -> str | None:
    try:
        return str(json.loads(reply)["files"])
    except (ValueError, KeyError, TypeError):
        return None


def _own_server(options: Namespace) -> str:
    """The address in the configuration. In a gateway's container, ``AWS_ENDPOINT_URL`` names the upstream."""
    url = local_endpoint(_server_settings(options))
    other = os.environ.get("AWS_ENDPOINT_URL")
    if other and _origin(other) != _origin(url):
        shown = f" ({SecretUrl(other)})" if _origin(other) else ""
        print_error(
            f"checking {url} from the configuration, not AWS_ENDPOINT_URL{shown}; --endpoint selects a server"
        )
    return url


def _server_settings(options: Namespace) -> ServerSettings:
    """Find the server's settings.

    A run file is sufficient. The variables can name missing files, which its server has skipped.
    """
    address, _ = read_run_file(os.environ)
    if options.config is not None or not address:
        return configuration(options.config, store=False)[0].settings.server
    return server_at(address)


def _origin(url: str) -> tuple[str, str | None, int] | None:
    """Scheme, host and port; ``None`` if the text is not a URL of HTTP."""
    try:
        parts = urlsplit(url)
        port = {"http": 80, "https": 443}[parts.scheme]
        port = port if parts.port is None else parts.port
    except (KeyError, ValueError):
        return None
    return parts.scheme, "127.0.0.1" if parts.hostname == "localhost" else parts.hostname, port
