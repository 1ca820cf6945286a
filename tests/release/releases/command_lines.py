"""Command lines that together have every command and option, as a release recorded them."""

from __future__ import annotations

import argparse
import contextlib
import io
from collections.abc import Iterator, Sequence

SAMPLES = (
    "1",
    "x",
    "s3://bucket/key",
    "on",
    "7d",
    "2026-01-01T00:00:00Z",
    "https://example.com",
    "1GiB",
    "s3://bucket/name=value",
)
"""Values that are tried for an option; one of them has a form that it accepts."""


def accepts(parser: argparse.ArgumentParser, line: Sequence[str]) -> bool:
    """Whether a command line parses."""
    with contextlib.redirect_stderr(io.StringIO()), contextlib.suppress(SystemExit):
        parser.parse_args(line)
        return True
    return False


def command_lines(root: argparse.ArgumentParser) -> Iterator[list[str]]:
    """A line for each command, and one for each name of each of its options."""
    for names, parser in _commands(root, ()):
        given = [action for action in parser._actions if not action.option_strings or action.required]
        groups = [group._group_actions for group in parser._mutually_exclusive_groups if group.required]
        needed = _first_accepted(root, names, [*given, *(group[0] for group in groups)])
        yield [*names, *needed]
        for action in parser._actions:
            if isinstance(action, argparse._HelpAction | argparse._VersionAction) or action.required:
                continue
            if any(action in group for group in groups):
                chosen = [action if action in group else group[0] for group in groups]
                yield [*names, *_first_accepted(root, names, [*given, *chosen])]
                continue
            for option in action.option_strings:
                yield [*names, *needed, *_first_accepted(root, [*names, *needed], [action], option)]


def _commands(
    parser: argparse.ArgumentParser, names: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], argparse.ArgumentParser]]:
    """The parsers that have no commands below them, with the names that lead to them."""
    below = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not below:
        yield names, parser
    for action in below:
        for name, inner in action.choices.items():
            yield from _commands(inner, (*names, name))


def _first_accepted(
    root: argparse.ArgumentParser, line: Sequence[str], actions: Sequence[argparse.Action], option: str = ""
) -> list[str]:
    """Arguments for these actions with which the line parses. Raises ValueError if no sample fits."""
    for sample in SAMPLES:
        arguments: list[str] = []
        for action in actions:
            name = option or next(iter(action.option_strings), "")
            count = action.nargs if isinstance(action.nargs, int) else 1
            value = str(next(iter(action.choices))) if action.choices else sample
            arguments += [name] * bool(name) + [value] * count
        if accepts(root, [*line, *arguments]):
            return arguments
    raise ValueError(f"no sample fits {' '.join(line)} {option}: add one to SAMPLES")
