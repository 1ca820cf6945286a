"""Creates and removes the folders of buckets. All functions block."""

from __future__ import annotations

import contextlib
import os

from bleepstore.sqlite.system_files import is_desktop_file
from bleepstore.storage import AccessRefused, Unsupported
from bleepstore.storage.disk_files import sync_open_folder
from bleepstore.storage.file_names import ESCAPED
from bleepstore.terminal import counted

from bleepstore_backend_files.faults import after_change
from bleepstore_backend_files.folder import Folder
from bleepstore_backend_files.names import DRAFTS, Segments, bucket_folder, escaped_key, readable
from bleepstore_backend_files.safe_access.drafts import is_draft
from bleepstore_backend_files.safe_access.empty_folders import remove_empty_folders
from bleepstore_backend_files.safe_access.tree import Walk, opened, sync_folders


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
    if folder.root.bucket == bucket:
        raise Unsupported(f"{bucket} is the served folder itself, which cannot be removed")
    with folder.changing(bucket), Walk(folder.root) as top:
        if folder.root.bucket is None and top.hides(bucket) and top.has_entry(bucket):
            raise folder.root.refusal((), bucket)

        # Check everything before the first removal, so that a refused request changes nothing.
        removable = _removable(folder, bucket)
        if removable and not os.access(".", os.W_OK, dir_fd=top.folder, effective_ids=True):
            raise AccessRefused(f"{bucket}: the server cannot write to the folder that contains the buckets")

        # Remove the trees of empty folders first, because the next loop opens each folder from the top.
        with opened(folder.root, path) as walk:
            for inner, _ in removable:
                is_top_of_tree = len(inner) == 2 and inner[1] != DRAFTS
                if walk is not None and is_top_of_tree:
                    remove_empty_folders(walk, inner[1], folder.mounts)

        for (*parents, name), is_folder in removable:
            with opened(folder.root, parents) as walk, contextlib.suppress(FileNotFoundError):
                if walk is None:
                    continue
                if is_folder:
                    os.rmdir(name, dir_fd=walk.folder)
                else:
                    os.unlink(name, dir_fd=walk.folder)
        with after_change(bucket):
            sync_open_folder(top.folder)
    folder.mounts.forget(path)
    folder.mounts.identity.note_change()


def _is_desktop_file_of_server(path: Segments, name: str) -> bool:
    """Whether a desktop has put this file into one of the server's folders. Elsewhere it is an object."""
    if not is_desktop_file(name):
        return False
    if ESCAPED in path[1:2]:
        return escaped_key("/".join((*path[1:], name))) is None
    return DRAFTS in path


def _removable(folder: Folder, bucket: str) -> list[tuple[tuple[str, ...], bool]]:
    """The paths in a bucket in the order of their removal, and whether each is a folder.

    Raises Unsupported if there is a file of the user.
    """
    removable: list[tuple[tuple[str, ...], bool]] = []
    waiting: list[tuple[str, ...]] = [(bucket,)]
    walk: Walk | None = None
    excluded = 0
    with contextlib.ExitStack() as stack:
        while waiting:
            path = waiting.pop()
            if walk is None or tuple(walk.path) != path[:-1]:
                stack.close()
                walk = stack.enter_context(opened(folder.root, path[:-1]))
            if walk is None or not walk.enter(path[-1:]):
                continue
            if walk.is_mount():
                raise Unsupported(f"{readable('/'.join(path))} is a mount point")
            removable.append((path, True))
            with os.scandir(walk.folder) as entries:
                for entry in list(entries):
                    if walk.hides(entry.name):
                        excluded += 1
                    elif entry.is_dir(follow_symlinks=False):
                        waiting.append((*path, entry.name))
                    elif is_draft(path, entry.name) or _is_desktop_file_of_server(path, entry.name):
                        removable.append(((*path, entry.name), False))
                    else:
                        raise Unsupported(
                            f"the folder still contains {readable('/'.join((*path, entry.name)))}"
                        )
    if excluded:  # clients must not learn these names
        names = counted(excluded, "excluded name")
        raise Unsupported(
            f"the folder still contains {names}: see the server's setting storage.files.exclude"
        )
    return sorted(removable, key=lambda entry: _removal_order(entry[0]))


def _removal_order(path: Segments) -> tuple[bool, bool, int]:
    """The bucket comes last, and each other folder after its content.

    Drafts and parts come as late as possible, so that uploads can continue if the removal fails.
    """
    is_bucket = len(path) == 1
    is_in_drafts = DRAFTS in path[1:2]  # not those of a moved bucket, which must precede their parent
    return is_bucket, is_in_drafts, -len(path)
