"""Creates and removes the folders of buckets. All functions block."""

from __future__ import annotations

import os
import shutil

from bleepstore.storage import Unsupported
from bleepstore.storage.disk_files import sync_open_folder

from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import DRAFTS, bucket_folder, readable
from bleepstore_backend_files.tree import Walk, opened, sync_folders


def exists(folder: Folder, bucket: str) -> bool:
    """Whether a bucket has its folder."""
    with opened(folder.root, bucket_folder(bucket)) as walk:
        folder.mounts.require((bucket,))
        return walk is not None


def create(folder: Folder, bucket: str) -> None:
    """Create the folder of a bucket, unless it exists."""
    path = bucket_folder(bucket)
    folder.allow_change(path)
    with Walk(folder.root) as walk:
        walk.make(path)
    sync_folders(folder.root, path)


def remove(folder: Folder, bucket: str) -> None:
    """Remove the folder of a bucket if it has only empty folders and drafts. Raises Unsupported."""
    path = bucket_folder(bucket)
    folder.allow_change(path)
    with folder.changing[bucket], Walk(folder.root) as top:
        for *parents, name in _empty_folders(folder, bucket):
            with opened(folder.root, parents) as walk:
                if walk is not None and name == DRAFTS:
                    shutil.rmtree(name, dir_fd=walk.folder)
                elif walk is not None:
                    os.rmdir(name, dir_fd=walk.folder)
        sync_open_folder(top.folder)
    folder.mounts.remember(path, None)


def _empty_folders(folder: Folder, bucket: str) -> list[tuple[str, ...]]:
    """All folders of a bucket, the deepest first. Raises Unsupported if it has something else."""
    found: list[tuple[str, ...]] = []
    waiting: list[tuple[str, ...]] = [(bucket,)]
    device = folder.root.stat().st_dev
    while waiting:
        path = waiting.pop()
        with opened(folder.root, path) as walk:
            if walk is None:
                continue
            if os.fstat(walk.folder).st_dev != device:
                raise Unsupported(f"{readable('/'.join(path))} is a mount")
            found.append(path)
            if path[-1] == DRAFTS:
                continue
            with os.scandir(walk.folder) as entries:
                for entry in entries:
                    if not entry.is_dir(follow_symlinks=False):
                        raise Unsupported(f"the folder still has {readable('/'.join((*path, entry.name)))}")
                    waiting.append((*path, entry.name))
    return found[::-1]
