"""The options ``--at`` and ``--number``, with which a command chooses one of the backups at a URL."""

from __future__ import annotations

from argparse import ArgumentParser, ArgumentTypeError, Namespace
from contextlib import AbstractAsyncContextManager
from datetime import datetime
from itertools import chain
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import CommandFailed, format_time
from bleepstore.user_input.time_arguments import PAST_TIMES, read_time


def add_point_options(parser: ArgumentParser) -> None:
    """Add the options that choose one of the backups at a URL."""
    which = parser.add_mutually_exclusive_group()
    text = f"with a URL: the last backup at or before this time: {PAST_TIMES} (default: the newest)"
    which.add_argument("--at", metavar="TIME", type=_checked_time, help=text)
    text = "with a URL: the backup with this number in `bleepstore backups`"
    which.add_argument("--number", metavar="N", type=int, help=text)


def _checked_time(text: str) -> str:
    """Validate ``--at``, so that a mistake ends the command before it connects to anything."""
    try:
        read_time(text, datetime.now().astimezone(), "--at")
    except CommandFailed as error:
        raise ArgumentTypeError(str(error).removeprefix("--at ")) from None
    return text


def refuse_point_options(options: Namespace, reason: str) -> None:
    """Refuse the options that need a URL, for a command that has none. Raises CommandFailed."""
    for name in ("at", "number", "key_file"):
        if getattr(options, name) is not None:
            raise CommandFailed(
                f"--{name.replace('_', '-')} is only for backups at a URL, such as file:///mnt/backups, but "
                f"{reason}"
            )


def check_apart(url: str, place: Path) -> None:
    """Refuse a place where plain data would be written among encrypted files. Raises CommandFailed."""
    if (target := folder_of(url)) is not None and place.resolve().is_relative_to(Path(target).resolve()):
        raise CommandFailed(f"{place}: is inside {url}: choose a location outside the backups")


def open_backup(options: Namespace, url: str) -> AbstractAsyncContextManager[Services]:
    """Open the backup that the options choose, like ``options.open_store``. Raises CommandFailed."""
    for spec in chain.from_iterable(options.plugins.manager.hook.bleepstore_sections()):
        if spec.open_backup is not None:
            store: AbstractAsyncContextManager[Services] = spec.open_backup(options, url)
            return store
    raise CommandFailed("reading a backup at a URL requires the local plugin: install and enable it")


def requested_time(options: Namespace) -> int | None:
    """The time of ``--at`` in milliseconds since 1970. Raises CommandFailed.

    Lists show whole seconds. So a time without a fraction includes its whole second.
    """
    if options.at is None:
        return None
    moment = read_time(options.at, datetime.now().astimezone(), "--at")
    return round(moment.timestamp() * 1000) + (0 if moment.microsecond else 999)


def local_time(milliseconds: int) -> str:
    """Format a time with :func:`bleepstore.terminal.format_time`."""
    return format_time(milliseconds)
