"""``bleepstore admin confirm-clock``: lets expiry continue after a jump of the server's clock."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace

from bleepstore.cli.output import Json, add_options, answer
from bleepstore.terminal import format_time


def configure(parser: ArgumentParser) -> None:
    add_options(parser)


def run(options: Namespace) -> int:
    return answer(options, lambda server: server.call("POST", "clock", "confirm"), _lines)


def _lines(reply: Json) -> tuple[str]:
    result = "Expiry has resumed" if reply["was_paused"] else "Expiry was not paused by the clock"
    return (f"The server's clock shows {format_time(reply['time'])}. {result}.",)
