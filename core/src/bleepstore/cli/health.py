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
from urllib.request import HTTPSHandler, OpenerDirector, ProxyHandler, build_opener

from bleepstore.cli.chosen_server import StoreNotServed, choose_server
from bleepstore.cli.container import announced_url
from bleepstore.cli.options import add_server_options
from bleepstore.config.aws_shell import origin
from bleepstore.http.outgoing_tls import connection_fault, tls_context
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
    text = "same as --endpoint URL, or the data directory of a server on this machine"
    parser.add_argument("server", nargs="?", metavar="URL|DIR", help=text)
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
    add_server_options(parser)


def run(options: Namespace) -> int:
    _sort_argument(options)
    deadline = time.monotonic() + options.wait
    while True:
        # The server is chosen again, because it may have started in the meantime, on another port.
        url, is_ready, text = _check(options)
        if is_ready or not time.monotonic() < deadline:
            break
        time.sleep(POLL_INTERVAL)
    facts: dict[str, object] = {"endpoint": url, "ready": is_ready, "reason": None if is_ready else text}
    fault = None if is_ready else f"not ready: {text}"
    if options.files:
        facts["files"] = files = _files(text) if is_ready else None
        if is_ready and files != "complete":
            facts["reason"] = reason = FILE_FAULTS.get(files, FILE_FAULTS["incomplete"])
            fault = f"ready, but {reason}"
    if fault is not None:
        print_error(f"{url}: {fault}" if url else fault)
        print_outcome(facts, as_json=options.json)
        return FOUND
    print_outcome(
        facts, f"{url}: ready{', with all its files' if options.files else ''}", as_json=options.json
    )
    return DONE


def _sort_argument(options: Namespace) -> None:
    """Take the argument as ``--endpoint`` or as the data directory. Raises CommandFailed."""
    argument = options.server
    if not argument:
        return
    if os.path.isdir(argument):  # noqa: PTH112 - never raises
        options.directory = argument
    elif options.endpoint in (None, argument):
        options.endpoint = argument
    else:
        raise CommandFailed(f"{argument} and --endpoint {options.endpoint}: specify only one address")


def _check(options: Namespace) -> tuple[str | None, bool, str]:
    """The URL of the server, and the result of :func:`_ask`. Raises CommandFailed."""
    try:
        server = choose_server(options, may_be_announced=True)
    except StoreNotServed as error:
        return None, False, str(error)
    if origin(server.url) is None:
        raise CommandFailed(f"{server.url}: expected http://HOST:PORT")

    is_given = server.chosen_by == "--endpoint"
    is_announced = not is_given and server.url == announced_url()
    is_local = is_announced or (not is_given and server.certificate is not None)
    context = tls_context(None) if server.url.startswith("https:") else None
    if context is not None and is_local:  # the certificate is for the public name; the request has no secrets
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    opener = build_opener(ProxyHandler({}), HTTPSHandler(context=context))
    probe = f"{server.url.rstrip('/')}/_bleepstore/health/ready{'?files=true' if options.files else ''}"
    return server.url, *_ask(opener, probe, is_announced)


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
