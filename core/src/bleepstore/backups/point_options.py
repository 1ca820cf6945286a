"""The options ``--at`` and ``--number``, with which commands choose one of the backups at a URL."""

from __future__ import annotations

from argparse import ArgumentParser, ArgumentTypeError, Namespace
from datetime import datetime

from bleepstore.arguments.time_arguments import PAST_TIMES, read_time, shown_time
from bleepstore.terminal import CommandFailed


def add_point_options(parser: ArgumentParser) -> None:
    which = parser.add_mutually_exclusive_group()
    text = f"with a URL: the last backup at or before this time: {PAST_TIMES} (default: the newest)"
    which.add_argument("--at", metavar="TIME", type=_checked_time, help=text)
    text = "with a URL: the backup with this number in `bleepstore backups`"
    which.add_argument("--number", metavar="N", type=int, help=text)


def _checked_time(text: str) -> str:
    """A mistake ends the command before it connects to anything."""
    try:
        read_time(text, datetime.now().astimezone(), "--at")
    except CommandFailed as error:
        raise ArgumentTypeError(str(error).removeprefix("--at ")) from None
    return text


def refuse_point_options(options: Namespace, reason: str) -> None:
    """Raises CommandFailed if a command without a URL has an option that needs one."""
    for name in ("at", "number", "key_file"):
        if getattr(options, name) is not None:
            raise CommandFailed(
                f"--{name.replace('_', '-')} is only for backups at a URL, such as file:///mnt/backups, but "
                f"{reason}"
            )


def requested_time(options: Namespace) -> int | None:
    """The time of ``--at`` in milliseconds since 1970. Raises CommandFailed.

    Lists show whole seconds. So a time without a fraction includes its whole second.
    """
    if options.at is None:
        return None
    moment = read_time(options.at, datetime.now().astimezone(), "--at")
    return round(moment.timestamp() * 1000) + (0 if moment.microsecond else 999)


def local_time(milliseconds: int) -> str:
    """``2026-01-31 10:05:00 CET (UTC+0100)``."""
    return shown_time(datetime.fromtimestamp(milliseconds // 1000).astimezone())
