"""``bleepstore events test``: delivers a test event to a notification target."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.terminal import DONE, FOUND, print_error, print_json, print_result


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("target", metavar="TARGET", help="a target name from notifications.targets")
    parser.add_argument("--json", action="store_true", help="print JSON")
    add_server_options(parser)


def run(options: Namespace) -> int:
    with admin_client(options) as server:
        reply = server.call("POST", "events", "targets", options.target, "test")
    if options.json:
        print_json(reply, indent=2)
    elif reply["accepted"]:
        print_result(f"{options.target}: accepted the test event after {reply['seconds']:g} s")
    else:
        print_error(f"{options.target}: did not accept the test event: {reply['answer']}")
    return DONE if reply["accepted"] else FOUND
