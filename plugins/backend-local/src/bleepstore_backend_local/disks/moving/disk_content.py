"""Lists the files of a disk, in short calls. The functions raise OSError and DiskMissing."""

from __future__ import annotations

import contextlib
import os
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.sqlite.system_files import content_of, is_system_entry
from bleepstore.storage import ENDINGS, Aside

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.blobs.journal import is_name

FOLDERS = tuple(f"blobs/{ending:02x}" for ending in ENDINGS)
FILES_PER_CALL = 100


class StoredFile(NamedTuple):
    name: str
    size: int


class Listing(NamedTuple):
    blobs: list[str]
    others: list[str]


async def list_folder(disk: BlobFolder, folder: str) -> Listing:
    """The names in ``tmp`` or in one of :data:`FOLDERS`."""
    return await disk.call(_list_folder, disk.root, folder)


def _list_folder(root: str, folder: str) -> Listing:
    listing = Listing([], [])
    ending = folder.partition("/")[2]
    try:
        with os.scandir(f"{root}/{folder}") as entries:
            for entry in entries:
                if is_system_entry(entry):
                    continue
                is_blob = is_name(os.fsencode(entry.name)) and entry.name.endswith(ending)
                is_folder = entry.is_dir(follow_symlinks=False)
                if is_blob and not is_folder:
                    listing.blobs.append(entry.name)
                else:
                    listing.others.append(entry.name)
    except FileNotFoundError:
        # Only a folder in blobs/ may be absent. If it exists now, the disk was unmounted for a moment, and
        # the folder must not count as empty.
        if not ending or ending in os.listdir(f"{root}/blobs"):  # noqa: PTH208 - only names are needed
            raise
    return listing


async def stored_files(disk: BlobFolder) -> AsyncIterator[Sequence[StoredFile]]:
    """The published blobs, a few at a time."""
    for folder in FOLDERS:
        names = (await list_folder(disk, folder)).blobs
        for at in range(0, len(names), FILES_PER_CALL):
            yield await disk.call(_with_sizes, disk, names[at : at + FILES_PER_CALL])


def _with_sizes(disk: BlobFolder, names: Sequence[str]) -> list[StoredFile]:
    files = []
    for name in names:
        try:
            files.append(StoredFile(name, disk.path(name).lstat().st_size))
        except FileNotFoundError:
            continue
        except OSError:  # its move reports the error
            files.append(StoredFile(name, 0))
    return files


def files_outside_folders(root: str) -> list[str]:
    """Paths below the disk of the files that scrub has set aside, and of unknown entries in ``blobs/``."""
    paths = [f"blobs/{path.name}" for path in content_of(Path(root, "blobs"))]
    for aside in Aside:
        with contextlib.suppress(FileNotFoundError):
            paths += [f"{aside.value}/{path.name}" for path in content_of(Path(root, aside.value))]
    return sorted(set(paths).difference(FOLDERS))
