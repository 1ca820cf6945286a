"""The metrics of each disk, if the backend has several."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import get_args

from bleepstore.metrics import MetricFamily
from bleepstore.storage import DiskState, DiskStatus
from bleepstore.terminal import printable


def disk_families(disks: Sequence[DiskStatus]) -> Iterator[MetricFamily]:
    """A value that is unknown has no sample: a size of 0 would look like a full disk."""
    measured = [disk for disk in disks if disk.size]
    yield _gauge("size_bytes", "Size of the file system of a disk.", [(disk, disk.size) for disk in measured])
    yield _gauge("free_bytes", "Free bytes on a disk.", [(disk, disk.free) for disk in measured])
    yield _gauge(
        "present",
        "1 if a disk can be read, 0 if it is missing. Drained disks are left out.",
        [(disk, int(not disk.fault)) for disk in disks if disk.state != "drained"],
    )
    yield _gauge(
        "drain_progress_ratio",
        "Completed part of the drain of a disk, from 0 to 1.",
        [(disk, disk.progress) for disk in disks if disk.state == "draining" and disk.progress is not None],
    )
    yield MetricFamily(
        name="bleepstore_disk_state",
        help="1 for the state of a disk, 0 for the other states.",
        labels=("path", "state"),
        samples=[
            ((printable(disk.path), state), int(disk.state == state))
            for disk in disks
            for state in get_args(DiskState)
        ],
    )


def _gauge(name: str, text: str, values: Sequence[tuple[DiskStatus, float]]) -> MetricFamily:
    samples = [((printable(disk.path),), value) for disk, value in values]
    return MetricFamily(name=f"bleepstore_disk_{name}", help=text, labels=("path",), samples=samples)
