"""What protects a store against the loss of a disk: its copies, and its backups on other disks.

:func:`protection_of` decides this for GetStatus and the metrics. The command ``status`` and the console only
show its result.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from bleepstore._time_units import HOUR
from bleepstore.admin_calls import Json, iso
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataEngine, MetadataUnavailable, Usage
from bleepstore.metrics import MetricFamily
from bleepstore.monitoring.backup_history import BackupHistory, is_service, now, same_disk, unrecorded_backup
from bleepstore.monitoring.backup_targets import Target, targets_of
from bleepstore.problems import NodeStatus

if TYPE_CHECKING:
    from bleepstore.storage.watched import WatchedBackend

MAX_DAYS = 35
"""An older backup does not count as protection. Monthly backups do."""
DISKS = {True: "on the same disk", False: "on another disk", None: "not on a permanent disk"}
"""Where a backup in a folder is, by ``same_disk``."""
FEWER_COPIES = ("too-few-copies", "files-without-copy", "node-silent", "disk-missing")
"""The kinds of problems with which a file can have fewer copies than intended."""
MAX_EMPTY_BUCKETS = 1000
"""A store with more buckets is not searched for objects, and does not count as empty."""


class Backup(NamedTuple):
    """A complete backup."""

    began: int
    node: str
    place: str | None
    """``None`` if only its time is known."""
    same_disk: bool | None
    metadata_only: bool
    ended: bool

    @property
    def location(self) -> str:
        """What is known about its disk, in words."""
        if self.place is None:
            return "location unknown"
        if not is_service(self.place):
            return DISKS[self.same_disk]
        if self.same_disk is False:
            return "at a storage service"
        return "at a storage service that may be on this machine"


class Protection(NamedTuple):
    copies: int | None
    """The number of nodes that should have each object. ``None`` if a storage service has the objects."""
    copies_text: str
    backup: Backup | None
    backup_elsewhere: Backup | None
    """The last one on another disk, unless backups to its place have ended."""
    lack: str
    """Why the store is not protected, as a clause. Empty if it is."""
    is_empty: bool
    """Whether the store has no data yet, so that a warning about ``lack`` would be premature."""
    target: Target | None = None
    """Where the server sends its own backups."""
    metadata_only: bool = False
    """Whether the store's backups lack the bytes of the objects."""


async def protection_of(services: Services, nodes: Sequence[NodeStatus]) -> Protection:
    """Find out what protects the store. ``nodes`` is the result of a round."""
    copies = None if services.storage.capabilities.shared else 1
    if copies and services.metadata.replicated:
        copies = min(services.settings.storage.replicas, len(nodes))
    metadata_only = services.settings.storage.backend != "local"
    backups = sorted(_backups(nodes, metadata_only=metadata_only), key=lambda backup: -backup.began)
    last = backups[0] if backups else None
    elsewhere = next((backup for backup in backups if backup.same_disk is False and not backup.ended), None)
    targets = targets_of(nodes, BackupHistory(run for node in nodes for run in node.backups).runs)
    target = targets[0] if targets else None
    if served_folder(services) is not None:
        lack = "the files in its folder must be backed up by another program"
        text = "1, the files in the folder"
        return Protection(copies, text, last, elsewhere, lack, False, target, metadata_only)
    if metadata_only and copies is not None:
        # A third party's opaque backend. No backup has its blobs, and all nodes' copies may be on one disk.
        lack = "the bytes of its objects are in no backup, and must be saved by another program"
        text = f"{copies}, in the storage backend {services.settings.storage.backend}"
    else:
        lack = _lack(copies, nodes, last, elsewhere)
        text = _copies_text(copies, nodes)
    is_empty = await _is_empty(services)
    return Protection(copies, text, last, elsewhere, lack, is_empty, target, metadata_only)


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
        "copies_text": protection.copies_text,
        "backup": _backup_document(protection.backup),
        "backup_elsewhere": _backup_document(protection.backup_elsewhere),
        "lack": protection.lack or None,
        "empty": protection.is_empty,
        "metadata_only": protection.metadata_only,
        **({} if protection.target is None else {"target": protection.target.document()}),
    }


def _backup_document(backup: Backup | None) -> Json | None:
    if backup is None:
        return None
    return backup._asdict() | {
        "began": iso(backup.began),
        "node": backup.node or None,
        "location": backup.location,
    }


def protection_families(protection: Protection) -> Iterator[MetricFamily]:
    """The metrics. They are the same on all nodes."""
    text = "1 if the store has checked copies on several machines or a recent backup elsewhere, else 0."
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


def _backups(nodes: Sequence[NodeStatus], *, metadata_only: bool) -> Iterator[Backup]:
    history = BackupHistory(run for node in nodes for run in node.backups)
    for node in nodes:
        for run in filter(history.complete.__contains__, node.backups):
            yield Backup(
                run.began, node.node, run.place, same_disk(run), run.metadata_only, history.has_ended(run)
            )
        if (began := unrecorded_backup(node)) is not None:
            yield Backup(began, node.node, None, same_disk=None, metadata_only=metadata_only, ended=False)


async def _is_empty(services: Services) -> bool:
    """Whether no bucket or snapshot has an object or a part. False if the metadata cannot be read."""
    metadata = services.metadata
    if type(metadata).usage is MetadataEngine.usage:  # such an engine counts nothing
        return False
    if services.objects._lists_cloud:  # a served bucket can have objects without rows
        return False
    try:
        if _has_data(await metadata.usage(services.accounts.first.id)):  # the usual case, with one read
            return False
        page = await metadata.all_buckets(after="", limit=MAX_EMPTY_BUCKETS)
        if page.truncated:
            return False
        # The usage of an account includes its snapshots. Some owners may no longer be configured.
        owners = {bucket.owner for bucket in page.entries if isinstance(bucket, BucketRecord)}
        usages = [await metadata.usage(owner) for owner in owners]
    except (MetadataBusy, MetadataUnavailable):
        return False
    return not any(map(_has_data, usages))


def _has_data(usage: Usage) -> bool:
    return bool(usage.objects or usage.parts)


def _may_share_machine(copies: int, nodes: Sequence[NodeStatus]) -> bool:
    """Whether one machine can hold all copies of an object. They are on different nodes and zones."""
    zones = {node.node: node.zone or f"node {node.node}" for node in nodes}
    zones_with_copy = min(copies, len(set(zones.values())))
    for machine in {node.machine for node in nodes if node.machine}:
        names = [node.node for node in nodes if node.machine == machine]
        if len(names) >= copies and len({zones[name] for name in names}) >= zones_with_copy:
            return True
    return False


def _copies_text(copies: int | None, nodes: Sequence[NodeStatus]) -> str:
    if copies is None:
        return "the storage service holds the objects"
    if copies == 1:
        return "1"
    if any(problem.kind in FEWER_COPIES for node in nodes for problem in node.problems):
        return f"{copies} intended, but some files may have fewer"
    if _may_share_machine(copies, nodes):
        return f"{copies}, on nodes that share a machine"
    return f"{copies}, on different nodes"


def _lack(
    copies: int | None, nodes: Sequence[NodeStatus], last: Backup | None, elsewhere: Backup | None
) -> str:
    if elsewhere is not None and now() - elsewhere.began <= MAX_DAYS * 24 * HOUR:
        return ""
    count = len(nodes) if copies is None else copies  # each node of a gateway has all metadata
    if count > 1 and not _may_share_machine(count, nodes):
        is_checked = copies is None or all(node.last_scrub for node in nodes if node.answers)
        return "" if is_checked else "no complete check has read its copies yet"
    subject = "its metadata" if copies is None else "it"
    subject += " has one copy" if count == 1 else " has nodes that share a machine"
    if elsewhere is not None:
        return f"{subject}, and its last backup elsewhere is older than {MAX_DAYS} days"
    if last is None:
        return f"{subject} and no backup" if count == 1 else f"{subject}, and no backup"
    if last.same_disk:
        return f"{subject}, and its backup is on the same disk"
    if last.ended:
        return f"{subject}, and its backups have ended"
    if is_service(last.place or ""):
        return f"{subject}, and its backup may be on the same disk"
    return f"{subject}, and no backup is known to be on another disk"
