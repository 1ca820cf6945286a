"""What protects a store against the loss of a disk: its copies, and its backups on other disks."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore._time_units import HOUR
from bleepstore.admin_calls import Json, iso
from bleepstore.exchange import Services
from bleepstore.metrics import MetricFamily
from bleepstore.monitoring.backup_history import BackupHistory, now, unrecorded_backup
from bleepstore.monitoring.backup_targets import Target, targets_of
from bleepstore.problems import NodeStatus

if TYPE_CHECKING:
    from bleepstore.storage.watched import WatchedBackend

MAX_DAYS = 35
"""An older backup does not count as protection. Monthly backups do."""


class Backup(NamedTuple):
    """A complete backup."""

    began: int
    node: str
    place: str | None
    """``None`` if only its time is known."""
    same_disk: bool | None
    metadata_only: bool
    ended: bool


class Protection(NamedTuple):
    copies: int | None
    """The number of nodes that should have each object. ``None`` if a storage service has the objects."""
    backup: Backup | None
    backup_elsewhere: Backup | None
    """The last one on another disk, unless backups to its place have ended."""
    lack: str
    """Why the store is not protected, as a clause. Empty if it is."""
    target: Target | None = None
    """Where the server sends its own backups."""


def protection_of(services: Services, nodes: Sequence[NodeStatus]) -> Protection:
    """Find out what protects the store. ``nodes`` is the result of a round."""
    copies = None if services.storage.capabilities.shared else 1
    if copies and services.metadata.replicated:
        copies = min(services.settings.storage.replicas, len(nodes))
    backups = sorted(_backups(nodes, is_gateway=copies is None), key=lambda backup: -backup.began)
    last = backups[0] if backups else None
    elsewhere = next((backup for backup in backups if backup.same_disk is False and not backup.ended), None)
    targets = targets_of(nodes, BackupHistory(run for node in nodes for run in node.backups).runs)
    lack = _lack(copies, nodes, last, elsewhere)
    if served_folder(services) is not None:
        lack = "the files in its folder must be backed up by another program"
    return Protection(copies, last, elsewhere, lack, targets[0] if targets else None)


def served_folder(services: Services) -> WatchedBackend | None:
    """The storage backend, if it is a folder. A local store imports nothing for the answer."""
    if not services.storage.capabilities.shared:
        return None
    from bleepstore.storage.watched import WatchedBackend

    return services.storage if isinstance(services.storage, WatchedBackend) else None


def protection_document(protection: Protection) -> Json:
    """The member ``protection`` of GetStatus."""
    return {
        "copies": protection.copies,
        "backup": _backup_document(protection.backup),
        "backup_elsewhere": _backup_document(protection.backup_elsewhere),
        "lack": protection.lack or None,
        **({} if protection.target is None else {"target": protection.target.document()}),
    }


def _backup_document(backup: Backup | None) -> Json | None:
    if backup is None:
        return None
    return backup._asdict() | {"began": iso(backup.began), "node": backup.node or None}


def protection_families(protection: Protection) -> Iterator[MetricFamily]:
    """The metrics. They are the same on all nodes."""
    text = "1 if the store has checked copies on several nodes or a recent backup on another disk, else 0."
    yield MetricFamily(name="bleepstore_protected", help=text, samples=[((), int(not protection.lack))])
    backups = {"any": protection.backup, "other": protection.backup_elsewhere}
    yield MetricFamily(
        name="bleepstore_backup_timestamp_seconds",
        help="When the last complete backup of any node started, on any disk and on another disk.",
        labels=("disk",),
        samples=[((disk,), backup.began / 1000) for disk, backup in backups.items() if backup is not None],
    )
    if protection.target is not None:
        yield from protection.target.families()


def _backups(nodes: Sequence[NodeStatus], *, is_gateway: bool) -> Iterator[Backup]:
    history = BackupHistory(run for node in nodes for run in node.backups)
    for node in nodes:
        for run in filter(history.complete.__contains__, node.backups):
            yield Backup(
                run.began, node.node, run.place, run.same_disk, run.metadata_only, history.has_ended(run)
            )
        if (began := unrecorded_backup(node)) is not None:
            yield Backup(began, node.node, None, same_disk=None, metadata_only=is_gateway, ended=False)


def _lack(
    copies: int | None, nodes: Sequence[NodeStatus], last: Backup | None, elsewhere: Backup | None
) -> str:
    if elsewhere is not None and now() - elsewhere.began <= MAX_DAYS * 24 * HOUR:
        return ""
    if copies is None and len(nodes) > 1:
        return ""
    if copies is not None and copies > 1:
        is_checked = all(node.last_scrub for node in nodes if node.answers)
        return "" if is_checked else "no complete check has read its copies yet"
    subject = f"{'its metadata' if copies is None else 'it'} has one copy"
    if elsewhere is not None:
        return f"{subject}, and its last backup on another disk is older than {MAX_DAYS} days"
    if last is None:
        return f"{subject} and no backup"
    if last.same_disk:
        return f"{subject}, and its backup is on the same disk"
    if last.ended:
        return f"{subject}, and its backups have ended"
    return f"{subject}, and no backup is known to be on another disk"
