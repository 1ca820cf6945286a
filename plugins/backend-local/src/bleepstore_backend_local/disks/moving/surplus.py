"""Removes surplus copies of a blob that the scrub, which reads all files, has found intact on several disks.

An interrupted move between disks leaves such copies. The first copy on an *active* disk, which is one that
gets new files, is synced and kept. Only then are the other intact copies removed.

Nothing is removed if the store is not writable, if files are being moved, if no active disk has an intact
copy, if the blob is being written, or if the kept copy cannot be synced.
"""

from __future__ import annotations

import contextlib
import logging
import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from bleepstore.storage import StorageFault
from bleepstore.storage.disk_files import sync_file, sync_folder

from bleepstore_backend_local.blobs.blob_folder import BlobFolder
from bleepstore_backend_local.disks.disk_set import DiskSet
from bleepstore_backend_local.disks.moving.mover_lock import keeping_lock, mover_lock

log = logging.getLogger("bleepstore.local")


async def remove_surplus(disks: DiskSet, name: str, intact: Sequence[BlobFolder]) -> None:
    """Keep the blob on one of the disks ``intact``. Errors are ignored: the next scrub tries again."""
    first = disks.first
    if not os.access(f"{first.root}/journal", os.W_OK):
        return

    # Without the mover's lock, a move or another scrub might remove the copy that is kept here.
    with contextlib.suppress(OSError, StorageFault), mover_lock(first.root) as is_mover:
        disks.refresh()
        active = disks.active()
        kept = next((disk for disk in intact if disk in active), None)
        if not is_mover or kept is None:
            return

        being_written = await first.call(first.journal.living)
        if name in being_written:
            return  # a write that fails removes its file, which may be the one that is kept

        # Sync first: the move may have ended before its last sync, and a power failure would then take the
        # only copy. This also proves that the file still exists now that the lock is held.
        await kept.change(_sync, kept.path(name))

        for disk in intact:
            if disk is not kept:
                remove = partial(disk.remover.remove, disk.path(name))
                # A removal that hangs keeps the lock, so that no later mover relies on its file.
                await disk.change(keeping_lock(remove))
                log.info("blob %s: its copy on %s was removed, because %s has it", name, disk.root, kept.root)


def _sync(path: Path) -> None:
    """Sync a file and its folder. Raises OSError, for example if the file is gone."""
    with path.open("rb") as file:
        sync_file(file.fileno())
    sync_folder(path.parent)
