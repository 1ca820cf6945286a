"""``bleepstore backups remove``: deletes the backups and stray files that the user names.

A backup is a numbered file, called a *point*, at a *target*. The arguments can name three things:

- A point, even the newest or only one. Its file is deleted. A *mark* is then written, so that no check
  reports the point as missing and no later point gets its number.
- A *lost* point, which has neither a file nor a mark. It gets its mark, but only if a later point exists.
- A *stray* file, which lies among the backups but does not belong to them. It is deleted without a mark. The
  word ``strays`` names all of them, including stray folders with their content.

Object data and full copies of the database stay. After a new backup, the pruning deletes those that no point
needs.

Nothing is deleted if the key is wrong, or if any argument names nothing. Without ``--yes``, the user must
confirm, and the command refuses if the chosen files have changed while it waited for the answer.
"""

from __future__ import annotations

import asyncio
import re
from argparse import ArgumentParser, Namespace
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.system_files import remove_tree
from bleepstore.storage.folder_urls import folder_of
from bleepstore.terminal import DONE, CommandFailed, confirm, counted, print_outcome

from bleepstore_backup.folder import failures
from bleepstore_backup.targets.files import TargetFiles
from bleepstore_backup.targets.opening import opened_target
from bleepstore_backup.targets.point_selection import describe_point
from bleepstore_backup.targets.points import point_file
from bleepstore_backup.targets.removal_marks import is_removed, mark_removed
from bleepstore_backup.targets.stray_files import STRAYS, printable
from bleepstore_backup.targets.upkeep.catalog import Catalog, Listing, as_ranges, check_key
from bleepstore_backup.targets.upkeep.target_arguments import (
    add_target_arguments,
    arrange,
    url_of,
)

_NUMBERS = re.compile(rf"[0-9]{{1,18}}(?:-[0-9]{{1,18}})?|{STRAYS}")
MAX_LOST = 10_000
"""Maximum length of a range of lost points."""
_MAX_SHOWN_STRAYS = 10


class _Selection(NamedTuple):
    """The points and files that the arguments name."""

    numbers: list[int]
    """The numbers of all chosen points, in ascending order."""
    lost_numbers: list[int]
    """The chosen numbers that have no point at the target."""
    strays: list[str]
    """The sorted names of the chosen stray files."""


def configure(parser: ArgumentParser) -> None:
    add_target_arguments(parser)
    text = f"a backup number from `bleepstore backups`, a range such as 3-7, or {STRAYS} for stray files"
    parser.add_argument("numbers", nargs="+", metavar="NUMBER", help=text)
    parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.set_defaults(arrange=_arrange)


def _arrange(options: Namespace) -> None:
    """Sort the arguments into ``[DIR] [URL] NUMBER...``. argparse may have taken a number for DIR or URL."""
    words = [word for word in (options.directory, options.url) if word]
    words += options.numbers

    options.numbers = []
    while words and _NUMBERS.fullmatch(words[-1]):
        options.numbers.insert(0, words.pop())
    if not options.numbers:
        raise CommandFailed("the last argument must be a backup number, as shown by `bleepstore backups`")

    arrange(options, words)


def run(options: Namespace) -> int:
    """Remove, print, and return the exit code. Raises CommandFailed."""
    url = url_of(options)
    with failures(folder_of(url) or Path()):
        numbers, lost_numbers, strays = asyncio.run(_remove(options, url))

    removed = sorted(set(numbers) - set(lost_numbers))
    lines = [
        f"{url}: backup {number} was already gone, and will not be reported as missing."
        for number in lost_numbers
    ]
    if removed:
        noun = "backups" if len(removed) > 1 else "backup"
        names = f"{noun} {', '.join(as_ranges(removed))}"
        lines.append(
            f"{url}: removed {names}. Files that no other backup needs will be deleted after a new backup."
        )
    lines += [f"{url}: deleted the stray file {printable(name)}." for name in strays]

    print_outcome({"url": url, "removed": removed, "stray_files": strays}, *lines, as_json=options.json)
    return DONE


async def _remove(options: Namespace, url: str) -> _Selection:
    """Delete the chosen points and stray files, and return them."""
    async with opened_target(options, url, writes=True) as files:
        listing = await Listing.of(files)
        catalog = await Catalog.of(files, listing.points)
        # With a wrong key, intact files would seem damaged or stray.
        await check_key(files, catalog)
        selection = await _select(files, options.numbers, listing)

        if not options.yes:
            what = _describe_selection(selection, listing.points, catalog)
            if not confirm(f"Remove {what} from {url}?", f"add --yes to remove {what} from {url}"):
                raise CommandFailed("nothing was removed")
            # The command holds no lock, and the answer can take a long time.
            if await _has_changed(files, selection, listing, catalog):
                raise CommandFailed(f"{url}: its backups have changed, so nothing was removed: try again")

        # In reverse order, a folder is deleted after its files.
        for name in reversed(selection.strays):
            await _delete_stray(files, name)

        for number in selection.numbers:
            # The point is deleted first, because a full target has no space for the mark.
            await files.delete(point_file(number))
            await mark_removed(files, number)
    return selection


async def _select(files: TargetFiles, words: Sequence[str], listing: Listing) -> _Selection:
    """Find the points and stray files that the arguments name. Raises CommandFailed."""
    if STRAYS in words and not listing.strays:
        raise CommandFailed(f"{files.url}: has no stray files")

    numbers = set[int]()
    strays = set[str]()
    for word in words:
        if word == STRAYS:
            strays.update(listing.strays)
        elif word.isdecimal() and point_file(int(word)) in listing.strays:
            strays.add(point_file(int(word)))
        else:
            numbers.update(await _points_named_by(files, word, listing.points))

    lost_numbers = numbers.difference(listing.points)
    return _Selection(sorted(numbers), sorted(lost_numbers), sorted(strays))


async def _points_named_by(files: TargetFiles, word: str, listed: Collection[int]) -> list[int]:
    """The numbers of the points that a number or a range names. Raises CommandFailed if there are none.

    It names lost points only if it includes no listed point.
    """
    first, _, last = word.partition("-")
    span = range(int(first), int(last or first) + 1)
    existing_numbers = [number for number in listed if number in span]
    if existing_numbers:
        return existing_numbers

    has_later_point = span.stop <= max(listed, default=0)
    may_be_lost = span.start > 0 and has_later_point and len(span) <= MAX_LOST
    if may_be_lost:
        lost_numbers = [number for number in span if not await is_removed(files, number)]
        if lost_numbers:
            return lost_numbers

    raise CommandFailed(f"{files.url}: has no backup {word}: `bleepstore backups` lists them")


async def _has_changed(files: TargetFiles, selection: _Selection, listing: Listing, catalog: Catalog) -> bool:
    """Whether a chosen file is no longer stray, or the chosen points differ from those in ``catalog``."""
    new_listing = await Listing.of(files)
    if any(name not in new_listing.strays for name in selection.strays):
        return True

    new_catalog = await Catalog.of(files, listing.points.keys() & selection.numbers)
    confirmed_points = [point for point in catalog.points if point.number in selection.numbers]
    return new_catalog.points != confirmed_points


async def _delete_stray(files: TargetFiles, name: str) -> None:
    target_folder = folder_of(files.url)
    if target_folder is None or not name.endswith("/"):
        await files.delete(name)
        return

    # On a disk, a name with a final slash is a folder, or a link to a folder.
    path = target_folder / name
    if path.is_symlink():
        path.unlink()
    elif path.exists():
        remove_tree(path)


def _describe_selection(selection: _Selection, listed: Collection[int], catalog: Catalog) -> str:
    parts = []
    if selection.numbers:
        parts.append(_describe_points(selection.numbers, listed, catalog))
    if selection.strays:
        parts.append(_describe_strays(selection.strays))
    return " and ".join(parts)


def _describe_points(numbers: Sequence[int], listed: Collection[int], catalog: Catalog) -> str:
    readable = [point for point in catalog.points if point.number in numbers]
    if len(numbers) > 1:
        text = f"{counted(len(numbers), 'backup')} ({', '.join(as_ranges(numbers))})"
    elif readable:
        point = readable[0]
        text = f"{describe_point(point)} ({point.contents})"
    else:
        number = numbers[0]
        state = "unreadable" if number in listed else "missing"
        text = f"the {state} backup {number}"

    if readable and len(readable) == len(catalog.points):
        text += ", leaving none,"
    return text


def _describe_strays(strays: Sequence[str]) -> str:
    names = ", ".join(printable(name) for name in strays[:_MAX_SHOWN_STRAYS])
    if len(strays) > _MAX_SHOWN_STRAYS:
        names += ", ..."
    return f"{counted(len(strays), 'stray file')} ({names})"
