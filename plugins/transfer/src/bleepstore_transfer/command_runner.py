"""The options, progress line and signal handling that ``import``, ``export`` and ``rescan`` share."""

from __future__ import annotations

import asyncio
import contextlib
import signal
from argparse import ArgumentParser, Namespace
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager
from functools import partial
from typing import TypeVar

from bleepstore.exchange import Services
from bleepstore.interprocess import system
from bleepstore.sqlite.files.folder_kinds import is_backup
from bleepstore.sqlite.files.private_folder import end_process
from bleepstore.storage import StorageFault
from bleepstore.terminal import CommandFailed, Line, print_error
from bleepstore.upkeep.upstream_listing import gateway_of
from bleepstore.user_input.bucket_addresses import address, whole_bucket

from bleepstore_transfer.run_report import Report

MAX_UNANSWERED = 16
"""After this many unanswered requests in a row, the source or destination is down, and the command ends."""
SIGNALS = system.signals("INT", "TERM")

T = TypeVar("T")


class CircuitBreaker:
    """Ends the command after MAX_UNANSWERED unanswered requests in a row."""

    def __init__(self) -> None:
        self._unanswered = 0

    def failed(self, error: Exception) -> None:
        """Count an unanswered request. Raises CommandFailed if there were too many."""
        self._unanswered += 1
        if self._unanswered >= MAX_UNANSWERED:
            raise CommandFailed(str(error) or type(error).__name__) from error

    def succeeded(self) -> None:
        self._unanswered = 0


def add_options(parser: ArgumentParser, *, copies: bool = True) -> None:
    """Add the options that the commands share.

    ``copies`` adds those for commands that copy objects. These commands call ``merge_prefixes``.
    """
    kind = address if copies else whole_bucket
    name = "BUCKET[/PREFIX]" if copies else "BUCKET"
    text = "only this bucket (repeatable)"
    parser.add_argument("--bucket", action="append", type=kind, default=[], metavar=name, help=text)
    parser.add_argument(
        "--json", action="store_true", help="print a JSON object for each finding, and a summary"
    )
    if copies:
        parser.add_argument("--prefix", default="", metavar="TEXT", help="only keys with this prefix")
        parser.add_argument("--overwrite", action="store_true", help="replace objects that differ")
        parser.add_argument("--verify", action="store_true", help="compare all copies with their source")
        parser.add_argument(
            "--dry-run", action="store_true", help="show what would be done without changing anything"
        )


def warn_of_live_objects(services: Services) -> None:
    """Say where the objects come from, because a clean result would seem to prove that a backup has them."""
    is_from_backup = services.is_trial or is_backup(services.directory)
    if is_from_backup and services.settings.storage.backend != "local":
        place = "storage service" if gateway_of(services) is None else "folder or cloud"
        print_error(
            f"{services.directory}: contains only metadata from a backup. This command reads the objects "
            f"that are now in the {place}: the backup has no copy of them"
        )


async def run_on_store(
    options: Namespace,
    store: Callable[[], AbstractAsyncContextManager[T]],
    work: Callable[[T, Report], Awaitable[None]],
) -> int:
    """Open the store, run ``work``, print the summary, and return the exit code. Raises CommandFailed."""
    line = Line()
    report = Report(line, options.json)
    with _cancelled_by_signals() as caught:
        try:
            async with store() as services, line.ticking(report.progress_line):
                await work(services, report)
        except CommandFailed:
            if report.progress.objects:
                report.finish(whole=False, has_failed=True)
            raise
        except asyncio.CancelledError:
            if not caught:
                raise
            if report.progress.objects:
                report.finish(whole=False)
            print_error("interrupted: run the same command again to continue")
            return 128 + caught[0]
    return report.finish()


@contextlib.contextmanager
def _cancelled_by_signals() -> Iterator[list[int]]:
    """Cancel the current task at the first signal, and end the process at the second.

    Yields the list of received signals.
    """
    loop = asyncio.get_running_loop()
    task = asyncio.current_task()
    assert task is not None
    caught: list[int] = []

    def cancel(number: int) -> None:
        caught.append(number)
        for other in set(heard):
            signal.signal(other, end_process)
        task.cancel()

    heard = []
    for number in SIGNALS:
        # Only possible in the main thread.
        with contextlib.suppress(ValueError, RuntimeError):
            system.add_signal_handler(loop, number, partial(cancel, number))
            heard.append(number)
    try:
        yield caught
    finally:
        if not caught:
            for number in heard:
                system.remove_signal_handler(loop, number)


@contextlib.asynccontextmanager
async def counting(report: Report, sizes: Callable[[Report], AsyncIterator[int]]) -> AsyncIterator[None]:
    """Compute the totals of the progress line while the block runs, if the line is shown.

    ``sizes`` yields the bytes to read for each object. Its argument is a report that prints nothing.
    """

    async def count() -> None:
        with contextlib.suppress(CommandFailed, StorageFault):  # the block gets the same error and reports it
            async for size in sizes(Report.silent()):
                report.progress.expect(size)
            report.progress.counted = True

    if report.line is None or not report.line.shown:
        yield
        return
    task = asyncio.create_task(count(), name="count")
    try:
        yield
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
