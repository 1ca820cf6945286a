"""Output of the admin commands: tables, bars and colours, or JSON (``--json``).

Only this module imports ``rich``, so other commands start faster. ``rich`` does not escape text. The
functions of this module do.
"""

from __future__ import annotations

import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Any, TypeAlias

from rich.console import Console
from rich.table import Table
from rich.text import Text

from bleepstore.cli.options import add_server_options, admin_client
from bleepstore.client.blocking import BlockingClient
from bleepstore.terminal import (
    DONE,
    add_json_option,
    format_bar,
    print_json,
    print_json_list,
    print_styled,
    printable,
)

Json: TypeAlias = "dict[str, Any]"
Shown: TypeAlias = str | Text | Table
GROUP = 1000
"""Maximum number of rows per table."""
NO_TERMINAL = 10_000
"""Width in columns for files and pipes, so that no line is cut."""


def add_options(parser: ArgumentParser) -> None:
    add_json_option(parser)
    add_server_options(parser)


def answer(
    options: Namespace, ask: Callable[[BlockingClient], Json], show: Callable[[Json], Iterable[Shown]]
) -> int:
    """Call ``ask``, and print its result as JSON or as formatted by ``show``. Raises CommandFailed."""
    with admin_client(options) as server:
        reply = ask(server)
        if options.json:
            print_json(reply, indent=2)
        else:
            print_shown(*show(reply))
    return DONE


def answer_list(
    options: Namespace,
    name: str,
    ask: Callable[[BlockingClient], Iterable[Json]],
    show: Callable[[Sequence[Json]], Iterable[Shown]],
) -> int:
    """Print a list that may be too long for the memory, like :func:`answer`. Prints a table per GROUP items.

    ``name``: name of the list in the JSON document. Raises CommandFailed.
    """
    with admin_client(options) as server:
        items = iter(ask(server))
        if options.json:
            print_json_list(name, items)
            return DONE
        group = [*islice(items, GROUP)]
        print_shown(*show(group))
        while group := [*islice(items, GROUP)]:
            print_shown("", *show(group))
    return DONE


def print_shown(*shown: Shown, wrap: bool = True) -> None:
    """Write to standard output. ``wrap=False``: the terminal wraps long lines."""
    width = None if sys.stdout.isatty() else NO_TERMINAL
    screen = Console(width=width, markup=False, emoji=False, highlight=False)
    with screen.capture() as written:
        for item in shown:
            screen.print(_escaped(item), soft_wrap=not wrap)
    print_styled("".join(f"{line.rstrip()}\n" for line in written.get().split("\n")[:-1]))


def styled(*parts: tuple[str, str]) -> Text:
    """Join texts to one line, each with its style."""
    return Text.assemble(*((printable(text), style) for text, style in parts))


def table(head: Sequence[str], rows: Iterable[Sequence[Shown]], *, right: Iterable[int] = ()) -> Table:
    """Build a table. ``right`` has the indexes of the right-aligned columns."""
    result = Table(box=None, header_style="bold", pad_edge=False, padding=(0, 2, 0, 0))
    for number, name in enumerate(head):
        result.add_column(name, justify="right" if number in right else "left", overflow="fold")
    for row in rows:
        result.add_row(*map(_escaped, row))
    return result


def facts(rows: Iterable[tuple[str, Shown]]) -> Table:
    """A table with a name and a value in each row."""
    result = Table.grid(padding=(0, 2, 0, 0))
    result.add_column(style="bold", no_wrap=True)
    result.add_column(overflow="fold")
    for name, value in rows:
        result.add_row(_escaped(name), _escaped(value))
    return result


def _escaped(item: Shown) -> Shown:
    return printable(item) if isinstance(item, str) else item


def bar(part: float, whole: float, *, full: str = "red") -> Text:
    """A progress bar. ``full``: its colour from 90% on."""
    return styled((format_bar(part, whole), full if part >= 0.9 * whole else "green"))
