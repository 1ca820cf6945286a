"""The space of all disks together."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from bleepstore.storage import DiskStatus, Measure


def space_measures(disks: Iterable[DiskStatus]) -> Sequence[Measure]:
    """Size and free space of the present disks. A file system counts once.

    New files cannot use the free space of a disk that is not active. It is also left out of the size, because
    the store would look full while a large disk is drained.
    """
    present = [disk for disk in disks if not disk.fault]
    spaces = {disk.file_system: (disk.size - disk.free, 0) for disk in present if disk.state == "draining"}
    spaces |= {disk.file_system: (disk.size, disk.free) for disk in present if disk.state == "active"}
    return (
        Measure(
            name="disk_free_bytes",
            value=sum(free for _, free in spaces.values()),
            help="Free bytes on the active disks.",
        ),
        Measure(
            name="disk_bytes",
            value=sum(size for size, _ in spaces.values()),
            help="Size of the active disks, plus the bytes in use on draining disks.",
        ),
    )
