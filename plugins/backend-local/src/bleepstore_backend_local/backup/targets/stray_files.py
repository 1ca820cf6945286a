"""A stray file lies among the points, bases or marks of a target, but is not one of them."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Collection, Mapping

from bleepstore.storage import Damaged
from bleepstore.storage.folder_urls import folder_of

from bleepstore_backend_local.backup.targets.files import FILE_FAULTS, OWNER, Listed, TargetFiles

STRAYS = "strays"
"""``bleepstore backups remove`` takes this word instead of a number."""
_NUMBER = re.compile(r"(?!0{10})[0-9]{10}|[1-9][0-9]{10,17}")
_SYSTEM_NAME = re.compile(r"$|[.@#]|Thumbs\.db$|desktop\.ini$")
"""File managers and NAS devices leave such files in each folder."""


class Stray(Damaged):
    """The key opens the file, but it is from another target."""


async def owner_of(files: TargetFiles) -> Mapping[str, str]:
    """The ids ``store`` and ``target``, or nothing if their file cannot be read."""
    if files.owner is None:
        try:
            files.owner = dict(json.loads(b"".join([piece async for piece in files.read(OWNER)])))
        except FILE_FAULTS:
            files.owner = {}
    return files.owner


async def files_below(files: TargetFiles, bucket: str) -> list[Listed]:
    """The listing without the files of the system. A folder on a disk is listed with a final slash."""
    listed = [one async for one in files.listing(bucket)]
    if (folder := folder_of(files.url)) is not None:  # an empty folder takes the name of a file
        paths = (path for path in folder.glob(f"{bucket}/*") if path.is_dir())
        listed += [Listed(f"{bucket}/{path.name}/", 0, 0) for path in paths]
    return [one for one in listed if not _SYSTEM_NAME.match(one.name, len(bucket) + 1)]


def number_in(name: str) -> int | None:
    """The number in the name of a point or a mark, if a run would write it in this form."""
    digits = name.partition("/")[2]
    return int(digits) if _NUMBER.fullmatch(digits) else None


def stray_finding(url: str, names: Collection[str]) -> str:
    """Sentences with a remedy, or an empty text."""
    if not names:
        return ""
    count = f" (one of {len(names):,} stray files)" if len(names) > 1 else ""
    return (
        f"{printable(min(names))}{count} does not belong to these backups, or is damaged beyond recognition. "
        "It is ignored, and no old backups are deleted. Move it away, or delete it with "
        f"`bleepstore backups remove {shlex.quote(url)} {STRAYS}`."
    )


def printable(name: str) -> str:
    """Make the name of a stray file safe to print.

    Other programs choose the name, so it must not look like a command or control a terminal.
    """
    return re.sub(r"[^\w ./()+,=~-]", "?", name[:100])
