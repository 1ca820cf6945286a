"""``bleepstore admin configuration``: shows the current settings and the source of each."""

from __future__ import annotations

import json
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, styled, table


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("--changed", action="store_true", help="only settings that differ from the default")
    add_options(parser)


def run(options: Namespace) -> int:
    def show(reply: Json) -> Iterator[Shown]:
        rows = []
        for name, setting in reply["settings"].items():
            is_default = setting["source"] == "default"
            if not (is_default and options.changed):
                value = json.dumps(setting["value"], ensure_ascii=False)
                rows.append((name, styled((setting["source"], "dim" if is_default else "green")), value))
        yield table(("SETTING", "FROM", "VALUE"), rows)

    return answer(options, lambda server: server.call("GET", "configuration"), show)
