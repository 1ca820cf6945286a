"""Finds a wrong order before a client gets a page that would hide it. Only unprobed services need this.

A service that keeps objects in a tree lists ``a/`` and its keys before ``a.csv``. If a page ends between
them, each reply is in order by itself, but ``sync --delete`` would already delete its copy of ``a.csv``.
"""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage._cloud_walk import CloudWalk
from bleepstore.storage.backend import Unordered

FEW = 3
PAGE = 1000


async def check_open_folders(cloud: CloudBucket, prefix: str, after: str, last: str) -> None:
    """Raise Unordered if a lower name follows one of the folders in which a page ends with ``last``."""
    for at in range(len(prefix), len(last)):
        folder = last[: at + 1]
        # The page before has checked the folders in which it ended.
        if folder.endswith("/") and not after.startswith(folder):
            await CloudWalk(cloud, last[:at], "/", folder).read(FEW)


async def check_next_folder(cloud: CloudBucket, prefix: str, last: str, later_folders: Sequence[str]) -> None:
    """Raise Unordered if the page after ``last`` would skip a folder that the service has put before it.

    A reply has separate lists of objects and folders, so it does not show their order.
    """
    folder = next((name for name in later_folders if last.startswith(name[:-1])), None)
    if folder is None:
        return
    walk = CloudWalk(cloud, prefix, "/", last)
    names: list[str] = []
    while not walk.is_done and not (names and names[-1] >= folder):
        names += [name for name, _ in await walk.read(PAGE)]
    if folder not in names:
        raise Unordered
