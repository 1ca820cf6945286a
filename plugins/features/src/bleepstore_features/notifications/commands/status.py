"""``bleepstore events status``: shows what waits for each notification target, and its last answer."""

from __future__ import annotations

from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, table
from bleepstore.terminal import format_duration, format_time


def configure(parser: ArgumentParser) -> None:
    add_options(parser)


def run(options: Namespace) -> int:
    return answer(options, lambda server: server.call("GET", "events", "targets"), _show)


def _show(reply: Json) -> Iterator[Shown]:
    if not reply["targets"]:
        yield "no notification targets are configured (notifications.targets)"
        return
    rows = [
        (
            target["name"],
            target["type"],
            f"{target['waiting_events']:,}",
            format_duration(int(target["lag_seconds"])) if target["waiting_events"] else "-",
            f"{target['delivered']:,}",
            f"{target['refused']:,}",
            f"{target['dropped']:,}",
            _answer(target),
        )
        for target in reply["targets"]
    ]
    head = ("TARGET", "TYPE", "WAITING", "LAG", "DELIVERED", "REFUSED", "DROPPED", "LAST ANSWER")
    yield table(head, rows, right=(2, 3, 4, 5, 6))


def _answer(target: Json) -> str:
    if target["answer"] is None:
        return "-"
    since = f", failing since {format_time(target['failing_since'])}" if target["failing_since"] else ""
    return f"{target['answer']} ({format_time(target['answered'])}{since})"
