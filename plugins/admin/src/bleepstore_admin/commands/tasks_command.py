"""``bleepstore admin tasks``: shows background tasks and their progress."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, bar, table
from bleepstore.terminal import format_time

configure = add_options


def run(options: Namespace) -> int:
    return answer(options, lambda server: server.call("GET", "tasks"), _show)


def _show(reply: Json) -> Iterator[Shown]:
    rows = [
        (
            task["name"],
            "" if task["progress"] is None else bar(round(task["progress"] * 100), 100, full="green"),
            format_time(task["at"]),
            task["text"],
        )
        for task in reply["tasks"]
    ]
    yield table(("TASK", "DONE", "LAST SEEN", ""), rows)
