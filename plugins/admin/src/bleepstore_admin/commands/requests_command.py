"""``bleepstore admin requests``: shows the last requests and follows new ones."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from time import sleep

from bleepstore.backoff import Backoff
from bleepstore.cli.options import admin_client
from bleepstore.cli.output import Json, Shown, add_options, print_shown, styled
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.client.transport import ClientError
from bleepstore.interprocess.system import is_output_closed
from bleepstore.terminal import (
    DONE,
    CommandFailed,
    counted,
    format_bytes,
    format_time,
    print_error,
    print_json,
)
from bleepstore.user_input.bucket_addresses import whole_bucket

LAST = 20
"""Default of ``--last``."""
WAIT = 1
"""Seconds that the server waits for a new request before it answers. A closed pipe is noticed after them."""
RETRY_DELAYS = (0.1, 2.0)
"""The first and the longest pause, in seconds, while ``trace`` waits for a server."""
REMEMBERED = 50_000
"""Ids of requests that are not shown again after a lost connection. A server keeps fewer."""
COLOURS = {2: "green", 3: "cyan", 4: "yellow", 5: "red"}
DETAILS_DENIED = (
    "--verbose needs the action bleepstore:TraceRequests: ask an administrator to allow it, or omit the "
    "option"
)
NO_DETAILS = "not recorded: no trace was running, or there were too many requests"


def configure(parser: ArgumentParser, *, follows: bool = False) -> None:
    """Add the options.

    With ``follows``, the command follows new requests without ``--follow``, and after a restart.
    """
    help_ = f"{'begin with the last' if follows else 'show'} N requests (default: {LAST})"
    parser.add_argument("--last", "-n", type=int, default=LAST, metavar="N", help=help_)
    if not follows:
        parser.add_argument("--follow", "-f", action="store_true", help="show new requests until Ctrl-C")
    help_ = "also show path, query, headers, and the keys of a batch delete"
    parser.add_argument("--verbose", "-v", action="store_true", help=help_)
    parser.add_argument("--errors", action="store_true", help="only failed requests")
    parser.add_argument("--bucket", type=whole_bucket, metavar="NAME", help="only requests to this bucket")
    help_ = "only requests from this user or account; '-' for requests without a valid signature"
    parser.add_argument("--user", metavar="NAME", help=help_)
    add_options(parser)
    parser.set_defaults(follow=follows, reconnects=follows)


def run(options: Namespace) -> int:
    with admin_client(options) as server:
        page = _page(server, options, after="")
        last = page["requests"]
        _print(last[max(len(last) - options.last, 0) :], options)
        if node := page["node"]:
            print_error(f"showing only the requests to node {node}: use --endpoint for each other node")
        if options.follow:
            print_error(f"waiting for requests to {server.endpoint}; press Ctrl-C to stop")
            _follow(server, options, page)
        elif not last:
            print_error("no requests match; use --follow to wait for new ones")
    return DONE


def _follow(server: BlockingClient, options: Namespace, page: Json) -> None:
    """Print the requests after a page until the output is closed. Raises CommandFailed."""
    after = page["after"]
    is_connected = True
    backoff = Backoff(*RETRY_DELAYS)
    seen = deque((request["id"] for request in page["requests"]), REMEMBERED)
    while not is_output_closed():
        try:
            # A new server has other positions, so all its requests are read.
            page = _page(server, options, after=after if is_connected else "", wait=WAIT)
        except CommandFailed as error:
            cause = error.__cause__
            if not (options.reconnects and isinstance(cause, ClientError) and cause.status >= 500):
                raise
            if is_connected:
                print_error(f"lost the connection to {server.endpoint}; waiting to reconnect")
            is_connected = False
            sleep(backoff.next_delay())
            continue
        requests = page["requests"]
        if not is_connected:
            print_error(f"reconnected to {server.endpoint}")
            known = set(seen)  # only the network may have failed
            requests = [request for request in requests if request["id"] not in known]
        elif page["missed"]:
            print_error("some requests are missing: there were more than the server keeps")
        after = page["after"]
        is_connected = True
        backoff.reset()
        seen.extend(request["id"] for request in requests)
        _print(requests, options)


def _page(server: BlockingClient, options: Namespace, **query: str | int | None) -> Json:
    """A reply of ListRequests. Raises CommandFailed."""
    query |= {"bucket": options.bucket, "user": options.user, "errors": 1 if options.errors else None}
    try:
        return server.call("GET", "requests", **query, details=1 if options.verbose else None)
    except Refusal as error:
        if not options.verbose or error.code != "AccessDenied":
            raise
        server.call("GET", "requests", **query)  # it fails too if the details were not the reason
        raise CommandFailed(DETAILS_DENIED) from error


def _print(requests: Sequence[Json], options: Namespace) -> None:
    for request in requests:
        if options.json:
            print_json(request)
        else:
            print_shown(_line(request), *(_details(request) if options.verbose else ()), wrap=False)


def _line(request: Json) -> Shown:
    moved = f"{format_bytes(request['in'])} in, {format_bytes(request['out'])} out"
    rule = request["rule"]
    cause = request["cause"]
    if cause and (rule in cause or "Check your key and signing method" in rule):
        rule = ""
    reasons = (request["error"], rule, cause, "" if request["whole"] else "aborted")
    session = request["session"]
    caller = f"{request['user']} (session {session})" if session else request["user"]
    return styled(
        (f"{format_time(request['time'], milliseconds=True)} ", "dim"),
        (f"{request['status']} ", COLOURS.get(request["status"] // 100, "")),
        (f"{request['operation'] or request['method']} ", "bold"),
        (f"{request['bucket']}/{request['key']}" if request["key"] else request["bucket"], ""),
        (f"  {caller}  {request['ms']} ms  {moved}  {request['address']}", "dim"),
        *((f"  {reason}", "red") for reason in reasons if reason),
    )


def _details(request: Json) -> Iterator[Shown]:
    """The indented lines below a request."""
    if (details := request["details"]) is None:
        yield _detail("details", NO_DETAILS)
        return
    yield _detail("request", f"{request['method']} {details['path']}")
    yield from _values("query", details["query"], "=")
    yield from _values("header", details["request_headers"], ": ")
    for entry in details["keys"] or ():
        version = f"  version {_exact(entry['version'])}" if entry["version"] else ""
        yield _detail("delete", f"{_exact(entry['key'])}{version}  {entry['error'] or ''}")
    if details["more_keys"]:
        yield _detail("delete", f"{counted(details['more_keys'], 'more key')} (not recorded)")
    yield from _values("reply", details["reply_headers"], ": ")


def _values(label: str, values: Mapping[str, str | None], separator: str) -> Iterator[Shown]:
    for name, value in values.items():
        yield _detail(label, name + (" (not recorded)" if value is None else separator + _exact(value)))


def _detail(label: str, text: str) -> Shown:
    return styled((f"  {label:<8} ", "dim"), (text, ""))


def _exact(text: str) -> str:
    """The text, in quotes if it begins or ends with a space, which would not be visible."""
    return text if text == text.strip(" ") else f'"{text}"'
