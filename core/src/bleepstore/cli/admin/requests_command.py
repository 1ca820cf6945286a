"""``bleepstore admin requests``: shows the last requests and follows new ones."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Sequence

from bleepstore.arguments.bucket_addresses import whole_bucket
from bleepstore.cli.admin.output import Json, Shown, add_options, print_shown, styled
from bleepstore.cli.options import admin_client
from bleepstore.terminal import DONE, format_bytes, print_error, print_json

LAST = 20
"""Default of ``--last``."""
WAIT = 5
"""Seconds that the server waits for a new request before it answers."""
COLOURS = {2: "green", 3: "cyan", 4: "yellow", 5: "red"}


def configure(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--last",
        "-n",
        type=int,
        default=LAST,
        metavar="N",
        help=f"show N requests (default: {LAST})",
    )
    parser.add_argument("--follow", "-f", action="store_true", help="show new requests until Ctrl-C")
    parser.add_argument("--errors", action="store_true", help="only failed requests")
    parser.add_argument("--bucket", type=whole_bucket, metavar="NAME", help="only requests to this bucket")
    help_ = "only requests of this user or account; '-' for requests without a valid signature"
    parser.add_argument("--user", metavar="NAME", help=help_)
    add_options(parser)


def run(options: Namespace) -> int:
    # Parameters that are not given are not sent, because older servers refuse them.
    wanted = {"bucket": options.bucket, "user": options.user, "errors": 1 if options.errors else None}
    with admin_client(options) as server:
        page = server.call("GET", "requests", after="", **wanted)
        last = page["requests"]
        _print(last[max(len(last) - options.last, 0) :], options)
        if not last and not options.follow:
            print_error("no requests match; use --follow to wait for new ones")
        while options.follow:
            page = server.call("GET", "requests", after=page["after"], wait=WAIT, **wanted)
            if page["missed"]:
                print_error("some requests are missing: there were more than the server keeps")
            _print(page["requests"], options)
    return DONE


def _print(requests: Sequence[Json], options: Namespace) -> None:
    for request in requests:
        if options.json:
            print_json(request)
        else:
            print_shown(_line(request), wrap=False)


def _line(request: Json) -> Shown:
    moved = f"{format_bytes(request['in'])} in, {format_bytes(request['out'])} out"
    reasons = (request["error"], request["rule"], "" if request["whole"] else "aborted")
    session = request.get("session")  # older servers do not send it
    caller = f"{request['user']} (session {session})" if session else request["user"]
    return styled(
        (f"{request['time']} ", "dim"),
        (f"{request['status']} ", COLOURS.get(request["status"] // 100, "")),
        (f"{request['operation'] or request['method']} ", "bold"),
        (f"{request['bucket']}/{request['key']}" if request["key"] else request["bucket"], ""),
        (f"  {caller}  {request['ms']} ms  {moved}  {request['address']}", "dim"),
        *((f"  {reason}", "red") for reason in reasons if reason),
    )
