"""``bleepstore backups remove``: deletes points. The next pruning deletes the files that only they need."""

from __future__ import annotations

import asyncio
import re
import shutil
from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Sequence
from pathlib import Path

from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import DONE, CommandFailed, confirm, counted, print_outcome

from bleepstore_backend_local.backup.folder import Contents, failures
from bleepstore_backend_local.backup.targets.files import TargetFiles
from bleepstore_backend_local.backup.targets.opening import opened_target
from bleepstore_backend_local.backup.targets.point_selection import describe_point
from bleepstore_backend_local.backup.targets.points import point_file
from bleepstore_backend_local.backup.targets.removal_marks import is_removed, mark_removed
from bleepstore_backend_local.backup.targets.stray_files import STRAYS, printable
from bleepstore_backend_local.backup.targets.upkeep.catalog import Catalog, Listing, as_ranges, check_key
from bleepstore_backend_local.backup.targets.upkeep.target_arguments import (
    add_target_arguments,
    arrange,
    url_of,
)

_NUMBERS = re.compile(rf"[0-9]{{1,18}}(?:-[0-9]{{1,18}})?|{STRAYS}")
MAX_LOST = 10_000
"""Maximum length of a range of lost points."""


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)
    text = f"the number of a backup in `bleepstore backups`, a range such as 3-7, or {STRAYS} for stray files"
    parser.add_argument("numbers", nargs="+", metavar="NUMBER", help=text)
    parser.add_argument("--yes", action="store_true", help="do not ask for a confirmation")
    parser.set_defaults(arrange=_arrange)


def _arrange(options: Namespace) -> None:
    words, options.numbers = [*filter(None, (options.directory, options.url)), *options.numbers], []
    while words and _NUMBERS.fullmatch(words[-1]):
        options.numbers.insert(0, words.pop())
    if not options.numbers:
        raise CommandFailed(
            "the last argument must be the number of a backup, which `bleepstore backups` shows"
        )
    arrange(options, words)


def run(options: Namespace) -> int:
    """Remove, print, and return the exit code. Raises CommandFailed."""
    url = url_of(options)
    with failures(folder_of(url) or Path()):
        numbers, unlisted, strays = asyncio.run(_remove(options, url))
    removed = sorted({*numbers} - {*unlisted})
    lines = [
        f"{url}: backup {number} was already gone, and is not reported as missing." for number in unlisted
    ]
    if removed:
        names = f"{'backups' if removed[1:] else 'backup'} {', '.join(as_ranges(removed))}"
        lines.append(
            f"{url}: removed {names}. Files that no other backup needs are deleted after a new backup."
        )
    lines += [f"{url}: deleted the stray file {printable(name)}." for name in strays]
    print_outcome({"url": url, "removed": removed, "stray_files": strays}, *lines, as_json=options.json)
    return DONE


async def _remove(options: Namespace, url: str) -> tuple[list[int], list[int], list[str]]:
    """Delete the chosen points and stray files.

    Returns all chosen numbers, those that had no file, and the names of the chosen stray files.
    """
    async with opened_target(options, url, writes=True) as files:
        listing = await Listing.of(files)
        listed, catalog = listing.points, await Catalog.of(files, listing.points)
        await check_key(files, catalog)
        words, strays = _without_strays(url, options.numbers, listing.strays)
        numbers = await _chosen(files, words, listed)
        if not options.yes:
            parts = [_described(numbers, listed, catalog)] if numbers else []
            names = ", ".join(map(printable, strays[:10])) + ", ..." * (len(strays) > 10)
            what = " and ".join(parts + [f"{counted(len(strays), 'stray file')} ({names})"] * bool(strays))
            if not confirm(f"Remove {what} from {url}?", f"add --yes to remove {what} from {url}"):
                raise CommandFailed("nothing was removed")
            if {*strays} - {*(await Listing.of(files)).strays} or (
                await Catalog.of(files, listed.keys() & numbers)
            ).points != [point for point in catalog.points if point.number in numbers]:
                raise CommandFailed(f"{url}: its backups have changed, so nothing was removed: try again")
        for name in reversed(strays):  # a folder comes after its files
            await _delete_stray(files, name)
        for number in numbers:
            await files.delete(point_file(number))  # first, because the target may be full
            await mark_removed(files, number)
    return numbers, [number for number in numbers if number not in listed], strays


def _without_strays(url: str, words: Sequence[str], strays: Collection[str]) -> tuple[list[str], list[str]]:
    """The words that name points, and the stray files that the others name. These get no mark."""
    if STRAYS in words and not strays:
        raise CommandFailed(f"{url}: has no stray files")
    named = {word: name for word in words if word.isdecimal() and (name := point_file(int(word))) in strays}
    others = [word for word in words if word != STRAYS and word not in named]
    return others, sorted(strays if STRAYS in words else {*named.values()})


async def _delete_stray(files: TargetFiles, name: str) -> None:
    if (folder := folder_of(files.url)) is None or not name.endswith("/"):
        await files.delete(name)
    elif (path := folder / name).is_symlink():
        path.unlink()
    elif path.exists():
        shutil.rmtree(path)


async def _chosen(files: TargetFiles, words: Sequence[str], listed: Collection[int]) -> list[int]:
    """The numbers of the points that the arguments name.

    A number or a range without any listed point names lost points. Raises CommandFailed.
    """
    numbers = set[int]()
    for word in words:
        first, _, last = word.partition("-")
        span = range(int(first), int(last or first) + 1)
        named = [number for number in listed if number in span]
        if not named and span.start and span.stop <= max(listed, default=0) and len(span) <= MAX_LOST:
            named = [number for number in span if not await is_removed(files, number)]
        if not named:
            raise CommandFailed(f"{files.url}: has no backup {word}: `bleepstore backups` lists them")
        numbers.update(named)
    return sorted(numbers)


def _described(numbers: Sequence[int], listed: Collection[int], catalog: Catalog) -> str:
    points = [point for point in catalog.points if point.number in numbers]
    if numbers[1:]:
        text = f"{counted(len(numbers), 'backup')} ({', '.join(as_ranges(numbers))})"
    elif points:
        text = f"{describe_point(points[0])} ({Contents(points[0].objects, points[0].object_bytes)})"
    else:
        text = f"the {'unreadable' if numbers[0] in listed else 'missing'} backup {numbers[0]}"
    return f"{text}, leaving none," if points and len(points) == len(catalog.points) else text
