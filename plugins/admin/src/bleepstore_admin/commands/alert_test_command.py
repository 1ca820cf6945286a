"""``bleepstore alerts test``: the server sends a test message and a heartbeat."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.terminal import DONE, FOUND, add_json_option, print_error, print_json, print_result


def configure(parser: ArgumentParser) -> None:
    add_json_option(parser)
    add_server_options(parser)


def run(options: Namespace) -> int:
    with admin_client(options) as server:
        reply = server.call("POST", "alerts", "test")
    if options.json:
        print_json(reply, indent=2)
    else:
        for receiver in reply["receivers"]:
            if receiver["accepted"]:
                print_result(f"{receiver['setting']}: accepted the test")
            else:
                print_error(f"{receiver['setting']}: did not accept the test: {receiver['answer']}")
    return DONE if all(receiver["accepted"] for receiver in reply["receivers"]) else FOUND
