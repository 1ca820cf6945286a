"""The disks in the replies of GetServer and GetStatus."""

from __future__ import annotations

from bleepstore.admin_calls import Json
from bleepstore.storage import DiskStatus
from bleepstore.terminal import printable


def disk_document(disk: DiskStatus) -> Json:
    """A disk as JSON, with all members that ``bleepstore disks --json`` shows."""
    return {
        "path": printable(disk.path),
        "state": disk.state,
        "missing": bool(disk.fault) and disk.state != "drained",
        "fault": printable(disk.fault) or None,
        "write_fault": disk.write_fault or None,
        "size": disk.size,
        "used": disk.size - disk.free,
        "free": disk.free,
        "progress": disk.progress,
    }
