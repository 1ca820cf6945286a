"""Decides whether the place that a URL names has backups, or may get the first one.

A copy of a target may lack the marker of the backend. So its files decide whether a place has backups.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from pathlib import Path

from bleepstore.sqlite.files.folder_kinds import is_backup
from bleepstore.storage import StoreMismatch
from bleepstore.storage.disk_files import is_present, sync_folder
from bleepstore.storage.folder_urls import folder_of
from bleepstore.storage.native import RESERVED

from bleepstore_backend_local.backup.targets.files import BASES, BLOBS, POINTS, TargetFailed, TargetFiles

STORE_ID = "backups"
"""All targets have it in the marker of their backend. So a gateway refuses the place, and the reverse."""
UNDELETE = (
    "If files were deleted at the target, versioning, soft delete or a snapshot there may have kept them: "
    'see "Deleted backups" in the manual'
)
_OWN_NAMES = (BASES, BLOBS, POINTS, "owner")
_SYSTEM_NAMES = (".", "@", "#", "$", "lost+found", "System Volume Information")
"""The beginnings of the names that operating systems and NAS devices put on an empty disk."""


async def start_target(files: TargetFiles, *, writes: bool, may_be_new: bool) -> None:
    """Start the backend. Raises TargetFailed."""
    url = files.url
    folder = folder_of(files.url)
    try:
        with files.failures():
            exists = folder is None or is_present(folder)
            if exists and folder is not None and not folder.is_dir():
                raise TargetFailed(f"{url}: is not a folder")
            owner = await _owner_in_marker(files) if exists else None
            if owner != STORE_ID and not (exists and await _has_backups(files)):
                _check_other_use(url, folder, owner)
                if not (writes and may_be_new):
                    raise _no_backups(url, exists=exists, writes=writes)
                if folder is None:
                    _check_empty(url, [name async for name in files.backend.buckets()])
                else:
                    _prepare_folder(url, folder)
            if writes and owner not in (None, STORE_ID):
                raise TargetFailed(
                    f"{url}: has backups, but {RESERVED}/store there is damaged or names another store. "
                    "If no server keeps its objects there, delete that file"
                )
            if writes:
                await files.backend.start(STORE_ID, fresh=True)
    except OSError as error:
        raise TargetFailed(f"{url}: {error.strerror}") from error


async def _owner_in_marker(files: TargetFiles) -> str | None:
    try:
        return await files.backend.read_owner()
    except StoreMismatch:
        return "unknown"


async def _has_backups(files: TargetFiles) -> bool:
    if await files.size("owner/store") is not None:
        return True
    return any([one.name.removeprefix(f"{POINTS}/").isdecimal() async for one in files.listing(POINTS)])


def _check_other_use(url: str, folder: Path | None, owner: str | None) -> None:
    if owner is not None:
        raise TargetFailed(
            f"{url}: holds no backups, but the objects of a store ({owner}): use another "
            f"{'prefix' if folder is None else 'folder'}"
        )


def refuse_plain_backup(url: str) -> None:
    """Refuse a ``file://`` URL that names a backup in a plain folder. Raises TargetFailed."""
    if is_backup(folder_of(url)):
        raise TargetFailed(
            f"{url}: is a backup in a plain folder: name it without file:// in a command, or use another "
            "folder for encrypted backups"
        )


def _no_backups(url: str, *, exists: bool, writes: bool) -> TargetFailed:
    state = "holds no backups" if exists else "holds no backups, because the folder does not exist"
    text = f"{url}: {state}. Check the URL{', and mount its disk' if folder_of(url) else ''}"
    if exists:
        text += f". {UNDELETE}"
    if writes:
        text += f". If they were deleted for good, run `bleepstore backup DIR {shlex.quote(url)} --take-over`"
    return TargetFailed(text)


def _check_empty(url: str, names: Iterable[str]) -> None:
    """Refuse a place that holds other files. An empty name stands for objects that are in no folder."""
    if others := sorted(
        name for name in names if name not in _OWN_NAMES and not name.startswith(_SYSTEM_NAMES)
    ):
        example = f", such as {others[-1]!r}" if others[-1] else ""
        raise TargetFailed(
            f"{url}: holds other files{example}. Backups need a place of their own, such as "
            f"{url.rstrip('/')}/backups"
        )


def _prepare_folder(url: str, folder: Path) -> None:
    """Create the folder of a new target, or check that it is empty.

    Only the last segment is created: a missing parent is a typing error, or a disk that is not mounted.
    """
    if is_present(folder):
        _check_empty(url, [entry.name for entry in folder.iterdir()])
    elif folder.parent.is_dir():
        folder.mkdir(exist_ok=True)
        sync_folder(folder.parent)
    else:
        raise TargetFailed(f"{url}: the folder {folder.parent} does not exist: create or mount it")
