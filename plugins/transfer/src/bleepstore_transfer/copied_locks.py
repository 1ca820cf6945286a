"""Gives a copy the retention and the legal hold of its source. A lock in the store is never weakened."""

from __future__ import annotations

from bleepstore.exchange import Services
from bleepstore.metadata import Lock, ObjectRecord
from bleepstore.metadata.commands import LockVersion
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.upkeep.store_listing import readable_buckets

NO_OBJECT_LOCK = (
    "its {} is not copied because the bucket has no object lock: enable it, and run the import again"
)


async def locking_buckets(services: Services) -> set[str]:
    return {bucket.name async for bucket in readable_buckets(services) if OBJECT_LOCK in bucket.documents}


def in_force(lock: Lock | None, now: int) -> str:
    """Name the parts of a lock that protect an object, such as ``legal hold``. ``""``: it is not locked."""
    if lock is None:
        return ""
    parts = {"retention": (lock.until or 0) > now, "legal hold": lock.hold}
    return " and ".join(name for name, is_set in parts.items() if is_set)


def part_in_force(lock: Lock | None, now: int) -> Lock | None:
    """A lock without an expired retention or a released hold."""
    return missing_lock(lock, Lock(), now) if lock is not None and in_force(lock, now) else None


def missing_lock(wanted: Lock, existing: Lock, now: int) -> Lock:
    """The retention and the hold that make ``existing`` at least as strong as ``wanted``."""
    hold = True if wanted.hold and not existing.hold else None
    until = wanted.until or 0
    existing_until = existing.until or 0
    if until <= now:
        return Lock(hold=hold)
    modes = {wanted.mode, existing.mode if existing_until > now else None}
    mode = "COMPLIANCE" if "COMPLIANCE" in modes else wanted.mode
    if until <= existing_until and mode == existing.mode:
        return Lock(hold=hold)
    return Lock(mode=mode, until=max(until, existing_until), hold=hold)


async def add_lock(services: Services, row: ObjectRecord, lock: Lock) -> None:
    """Set the parts that ``lock`` has. Raises Refused."""
    changes = []
    if lock.mode is not None:
        changes.append(Lock(mode=lock.mode, until=lock.until))
    if lock.hold is not None:
        changes.append(Lock(hold=lock.hold))
    for change in changes:
        command = LockVersion(
            **services.stamp(),
            bucket=row.bucket,
            key=row.key,
            version=row.version,
            seq=row.seq,
            mode=change.mode,
            until=change.until,
            hold=change.hold,
            bypass=change.mode == "COMPLIANCE",  # this replaces a retention in the weaker mode
        )
        await services.metadata.apply(command)
