"""Output of commands to a terminal: exit codes, results, one-line errors, questions and a progress line.

Clients choose object keys, user names and policy ids. Commands print only with the functions of this module,
which escape characters that start a line or control the terminal.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import sys
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from datetime import UTC, datetime, timedelta, timezone
from itertools import pairwise
from typing import TYPE_CHECKING, Any, TextIO

if TYPE_CHECKING:
    from argparse import ArgumentParser

DONE = 0
"""Exit code: the command succeeded."""
FOUND = 1
"""Exit code: the command found a problem."""
FAILED = 2
"""Exit code: the command failed."""
INTERRUPTED = 130
"""Exit code: Ctrl-C stopped the command."""
PROGRESS_INTERVAL = 0.5
"""Seconds between two updates of the progress line."""
NO_STORE = (
    "there is no store: specify the data directory as the first argument, or its configuration with --config"
)
"""The error of a command that finds no database, after its path."""


class CommandFailed(Exception):
    """The command cannot continue. ``bleepstore`` prints the message as one line and exits with FAILED."""

    def __init__(self, text: str) -> None:
        super().__init__(" ".join(text.splitlines()))

    @property
    def lines(self) -> tuple[str, ...]:
        """The messages to print. Only a subclass can have several."""
        return (str(self),)


def printable(text: str) -> str:
    """Escape unprintable characters, such as ``\\x1b``, so that the text has one line.

    These are control characters, line feeds, characters that change the direction of text, and bytes that are
    not UTF-8.
    """
    if text.isprintable():
        return text
    return "".join(c if c.isprintable() else c.encode("unicode_escape").decode() for c in text)


def print_result(*lines: str) -> None:
    """Write a result to standard output and flush. Each argument is one line and is escaped."""
    _write(sys.stdout, "".join(f"{printable(line)}\n" for line in lines))


def print_json(document: Any, *, indent: int | None = None) -> None:
    """Write JSON to standard output. It is ASCII: terminals show it, and programs get the exact text."""
    print_result(*json.dumps(document, indent=indent).split("\n"))


def print_json_list(name: str, items: Iterable[Any]) -> None:
    """Write ``{name: [*items]}`` like :func:`print_json` with an indent of 2, but one item at a time."""
    last = f"  {json.dumps(name)}: ["
    comma = ""
    print_result("{")
    for item in items:
        before = last + comma
        *lines, last = (f"    {line}" for line in json.dumps(item, indent=2).split("\n"))
        print_result(before, *lines)
        comma = ","
    print_result(*((last, "  ]") if comma else (f"{last}]",)), "}")


def add_json_option(parser: ArgumentParser) -> None:
    """Add ``--json``. With it, a command must write only JSON to standard output."""
    parser.add_argument("--json", action="store_true", help="print JSON")


def print_outcome(facts: Mapping[str, Any], *lines: str, as_json: bool) -> None:
    """Write the lines, or one JSON object with the facts and the lines as ``messages``."""
    if as_json:
        print_json({**facts, "messages": lines}, indent=2)
    else:
        print_result(*lines)


def print_styled(text: str) -> None:
    """Write a text with escape sequences. The caller must have escaped all names in it."""
    _write(sys.stdout, text)


def print_error(text: str) -> None:
    """Write one line to standard error, after the name of the program."""
    _write(sys.stderr, f"bleepstore: {printable(' '.join(text.splitlines()))}\n")


def can_ask() -> bool:
    """Whether standard input is a terminal."""
    from bleepstore.interprocess.system import is_terminal

    return sys.stdin is not None and is_terminal(sys.stdin)


def confirm(question: str, refusal: str) -> bool:
    """Ask on standard error, and return whether the user agrees.

    Without a terminal it reads nothing, and raises CommandFailed with ``refusal``. That text must name the
    option with which a script agrees, usually ``--yes``.
    """
    if not can_ask():
        raise CommandFailed(refusal)
    print_error(f"{question} Type yes to continue:")
    return sys.stdin.readline().strip().lower() in ("y", "yes")


def _write(stream: TextIO, text: str) -> None:
    """Write and flush. Characters that the encoding of the stream does not have are escaped."""
    encoding = getattr(stream, "encoding", None) or "utf-8"
    stream.write(text.encode(encoding, "backslashreplace").decode(encoding))
    stream.flush()


def counted(number: int, noun: str) -> str:
    """Format a number with its noun: ``1 object``, ``2,000 objects``."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def format_bytes(count: float) -> str:
    """Bytes in units of 1024: ``1.5 GiB``."""
    for unit in ("B", "KiB", "MiB", "GiB", "TiB"):
        if count < 1023.95:
            return f"{count:.0f} {unit}" if unit == "B" or count >= 99.95 else f"{count:.1f} {unit}"
        count /= 1024
    return f"{count:.1f} PiB"


def format_duration(seconds: float) -> str:
    """Format seconds in the two largest units, omitting a zero: ``3 d 4 h``, ``1 d``."""
    for (unit, name), (following, smaller) in pairwise(((86400, "d"), (3600, "h"), (60, "min"), (1, "s"))):
        if seconds >= unit:
            rest = int(seconds % unit // following)
            return f"{int(seconds // unit)} {name}" + (f" {rest} {smaller}" if rest else "")
    return f"{int(seconds)} s"


def format_time(moment: datetime | str | int, *, milliseconds: bool = False) -> str:
    """A time in the local zone: ``2026-01-31 10:05:00 UTC+01:00``. Options accept it.

    A text is in ISO 8601, as replies have it. A number is the milliseconds since 1970.
    """
    if isinstance(moment, str):
        moment = datetime.fromisoformat(moment)
    elif not isinstance(moment, datetime):
        moment = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=moment)
    # A lock can end on the last day of the year 9999. Windows has zones only for the years 1970 to 3000.
    with contextlib.suppress(OverflowError, ValueError, OSError):
        moment = moment.astimezone()
    clock = moment.replace(tzinfo=None).isoformat(" ", "milliseconds" if milliseconds else "seconds")
    return f"{clock} {timezone(moment.utcoffset() or timedelta())}"


def format_bar(part: float, whole: float) -> str:
    """A progress bar with its percentage: ``[#####...............]  25%``."""
    percent = int(100 * min(part, whole) // whole) if whole else 100 * bool(part)
    return f"[{'#' * (percent // 5):.<20}] {percent:3}%"


def table(rows: Sequence[Sequence[str]]) -> list[str]:
    """Format rows as lines with aligned columns. The cells are escaped."""
    shown = [[printable(cell) for cell in row] for row in rows]
    widths = [max(map(len, column)) for column in zip(*shown, strict=True)]
    return ["  ".join(map(str.ljust, row, widths)).rstrip() for row in shown]


class Line:
    """A progress line on standard error. It is shown only on a terminal."""

    def __init__(self, *, as_json: bool = False) -> None:
        """Choose the stream: with ``as_json``, :meth:`say` writes to standard error."""
        self._as_json = as_json
        self.shown = sys.stderr.isatty()
        """Whether standard error is a terminal."""

    def show(self, text: str) -> None:
        """Replace the progress line. The text is cut to one line, because a second line would remain."""
        if self.shown:
            width = shutil.get_terminal_size().columns - 1
            _write(sys.stderr, f"\r{printable(text)[:width]}\x1b[K")

    def say(self, text: str) -> None:
        """Clear the progress line and write one line of a result to standard output."""
        self.show("")
        (print_error if self._as_json else print_result)(text)

    @contextlib.asynccontextmanager
    async def ticking(self, text: Callable[[], str]) -> AsyncIterator[None]:
        """Show the result of ``text`` every PROGRESS_INTERVAL while the block runs."""
        import asyncio  # here, because every command imports this module

        async def tick() -> None:
            while True:
                self.show(text())
                await asyncio.sleep(PROGRESS_INTERVAL)

        ticking = asyncio.create_task(tick(), name="progress")
        try:
            yield
        finally:
            ticking.cancel()
            self.show("")


class LiveLines:
    """Status lines. A terminal shows them in place. Other outputs get each line when it changes."""

    def __init__(self) -> None:
        self.in_place = sys.stdout.isatty()
        """Whether standard output is a terminal."""
        self._shown: Sequence[str] = ()

    def show(self, lines: Sequence[str]) -> None:
        """Replace the lines. All calls must have the same number of lines."""
        if self.in_place:
            up = f"\x1b[{len(self._shown)}A" if self._shown else ""
            _write(sys.stdout, up + "".join(f"{printable(line)}\x1b[K\n" for line in lines))
        else:
            print_result(*(line for line in lines if line not in self._shown))
        self._shown = lines
