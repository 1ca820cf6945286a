"""``bleepstore admin log-level``: shows or sets the log level."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.output import Json, add_options, answer
from bleepstore.client.blocking import BlockingClient


def configure(parser: ArgumentParser) -> None:
    text = "debug, info, warning or error; applies until the server restarts"
    parser.add_argument("level", nargs="?", metavar="LEVEL", help=text)
    add_options(parser)


def run(options: Namespace) -> int:

    def ask(server: BlockingClient) -> Json:
        if options.level is None:
            return server.call("GET", "log-level")
        return server.call("PUT", "log-level", content={"level": options.level})

    return answer(options, ask, lambda reply: (reply["level"],))
