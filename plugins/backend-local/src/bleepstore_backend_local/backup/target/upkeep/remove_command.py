"""``bleepstore backups remove``: deletes points. The next pruning deletes the files that only they need."""

from __future__ import annotations

import asyncio
import re
from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Sequence

from bleepstore.terminal import DONE, CommandFailed, confirm, counted, print_outcome

from bleepstore_backend_local.backup.folder import Contents
from bleepstore_backend_local.backup.target.choosing import describe_point
from bleepstore_backend_local.backup.target.files import TargetFiles, whole
from bleepstore_backend_local.backup.target.opening import opened_target
from bleepstore_backend_local.backup.target.points import listed_points, point_file, removal_mark
from bleepstore_backend_local.backup.target.upkeep.catalog import Catalog, as_ranges, check_key
from bleepstore_backend_local.backup.target.upkeep.target_arguments import (
    add_target_arguments,
    arrange,
    url_of,
)

_NUMBERS = re.compile(r"([0-9]{1,10})(?:-([0-9]{1,10}))?")


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)
    text = "the number of a backup in `bleepstore backups`, or a range such as 3-7"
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
    numbers, unlisted = asyncio.run(_remove(options, url))
    removed = sorted({*numbers} - {*unlisted})
    lines = [
        f"{url}: backup {number} was already gone, and is not reported as missing." for number in unlisted
    ]
    if removed:
        names = f"{'backups' if removed[1:] else 'backup'} {', '.join(as_ranges(removed))}"
        lines.append(
            f"{url}: removed {names}. Files that no other backup needs are deleted after a new backup."
        )
    print_outcome({"url": url, "removed": removed}, *lines, as_json=options.json)
    return DONE


async def _remove(options: Namespace, url: str) -> tuple[list[int], list[int]]:
    """Returns all chosen numbers, and those that had no file."""
    async with opened_target(options, url, writes=True) as files:
        listed = await listed_points(files)
        catalog = await Catalog.of(files, listed)
        await check_key(files, catalog)
        numbers = await _chosen(files, options.numbers, listed)
        if not options.yes:
            what = _described(numbers, listed, catalog)
            if not confirm(f"Remove {what} from {url}?", f"add --yes to remove {what} from {url}"):
                raise CommandFailed("nothing was removed")
            if (await Catalog.of(files, listed.keys() & numbers)).points != [
                point for point in catalog.points if point.number in numbers
            ]:
                raise CommandFailed(f"{url}: its backups have changed, so nothing was removed: try again")
        for number in numbers:
            await files.delete(point_file(number))  # first, because the target may be full
            await files.write(removal_mark(number), whole(b"{}"), 2)
    return numbers, [number for number in numbers if number not in listed]


async def _chosen(files: TargetFiles, words: Sequence[str], listed: Collection[int]) -> list[int]:
    """A single number may also be that of a lost point. Raises CommandFailed."""
    numbers = set[int]()
    for word in words:
        first, is_range, last = word.partition("-")
        if named := [number for number in listed if int(first) <= number <= int(last or first)]:
            numbers.update(named)
        elif (
            is_range
            or not 0 < int(first) < max(listed, default=0)
            or await files.size(removal_mark(int(first)))
        ):
            raise CommandFailed(f"{files.url}: has no backup {word}: `bleepstore backups` lists them")
        else:
            numbers.add(int(first))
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
