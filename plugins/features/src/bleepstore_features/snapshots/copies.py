"""Finds, makes and deletes snapshots and forks, for the admin API and for S3. The callers authorize."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress

from bleepstore.admin_calls import AdminError
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Services
from bleepstore.metadata import BucketRecord, MetadataBusy, MetadataDamaged, MetadataFull, Reason, Refused
from bleepstore.metadata.bucket_copies import BeginCopy, BucketCopy, CopyReads, DropBucket
from bleepstore.s3.error_replies import s3_error
from bleepstore.upkeep.bucket_copying import begin_copy, copy_rows, drop_rows

NAME_RULE = (
    "A snapshot name must consist of 1 to 63 letters, digits, dots, dashes and underscores, and begin with a "
    "letter or digit. It cannot be a 19-digit number, because that format is reserved for versions."
)
_NAME_OR_VERSION = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
_VERSION = re.compile(r"[0-9]{19}")


def is_version(text: str) -> bool:
    return _VERSION.fullmatch(text) is not None


def is_snapshot_name(text: str) -> bool:
    return _NAME_OR_VERSION.fullmatch(text) is not None and not is_version(text)


def is_fork_of(fork: BucketCopy, source: BucketRecord) -> bool:
    """Whether a fork was made from this bucket.

    Ids grow, so this excludes the forks of an earlier bucket with the same name.
    """
    bucket = fork.bucket
    return fork.origin.source == source.name and bucket.owner == source.owner and bucket.id > source.id


def copy_reads(services: Services) -> CopyReads:
    """The engine's reads for bucket copies.

    Raises S3Error NotImplemented if the store cannot have snapshots and forks.
    """
    if services.objects.is_watched:
        raise S3Error("NotImplemented", "A served folder does not support snapshots or forks.")
    if not services.objects.keeps_versions:
        raise S3Error(
            "NotImplemented", "This server is a gateway. Gateways do not support snapshots or forks."
        )
    if (reads := services.metadata.copy_reads) is None:
        raise S3Error("NotImplemented", "This server's metadata engine does not support snapshots or forks.")
    return reads


async def find_snapshot(services: Services, bucket: BucketRecord, name: str) -> BucketCopy:
    """A snapshot by its name or its version. It may be unfinished. Raises S3Error NoSuchSnapshot."""
    reads = copy_reads(services)
    snapshot = await reads.snapshot(bucket, name) if _NAME_OR_VERSION.fullmatch(name) else None
    if snapshot is None:
        raise no_snapshot(bucket, name)
    return snapshot


async def ready_snapshot(services: Services, bucket: BucketRecord, name: str) -> BucketCopy:
    """Find a finished snapshot.

    Raises S3Error NoSuchSnapshot, and ServiceUnavailable for an unfinished one, so that SDKs try again.
    """
    snapshot = await find_snapshot(services, bucket, name)
    if snapshot.state != "ready":
        raise S3Error("ServiceUnavailable", f"The snapshot {name} is still being copied. Try again later.")
    return snapshot


def no_snapshot(bucket: BucketRecord, name: str) -> S3Error:
    return AdminError("NoSuchSnapshot", f"{bucket.name} has no snapshot {name[:100]!r}.")


async def add_snapshot(
    x: Exchange, bucket: BucketRecord, name: str, seconds: float, *, label: str = ""
) -> BucketCopy:
    """Take a snapshot, and copy its rows for about ``seconds``. Raises S3Error SnapshotAlreadyExists."""
    command = BeginCopy(**x.services.stamp(), source=bucket.id, is_fork=False, name=name, label=label)
    try:
        target = await _begin(x, bucket.owner, command)
    except Refused as refused:
        message = f"{bucket.name} already has a snapshot {name}. Remove it, or choose another name."
        raise AdminError("SnapshotAlreadyExists", message) from refused
    return await _continue(x.services, target, seconds)


async def add_fork(
    x: Exchange, source: BucketRecord, name: str, documents: Mapping[str, bytes], seconds: float
) -> BucketCopy:
    """Fork a bucket or a snapshot, and copy its rows for about ``seconds``. Raises S3Error."""
    command = BeginCopy(**x.services.stamp(), source=source.id, is_fork=True, name=name, documents=documents)
    try:
        target = await _begin(x, source.owner, command)
    except Refused as refused:
        if refused.detail != source.owner:
            raise S3Error("BucketAlreadyExists", BucketName=name) from refused
        message = f"You already have a bucket {name}. A fork needs a new name."
        raise S3Error("BucketAlreadyOwnedByYou", message, BucketName=name) from refused
    return await _continue(x.services, target, seconds)


async def _begin(x: Exchange, owner: str, command: BeginCopy) -> int:
    """Begin a copy. Raises Refused if the name is taken, and S3Error for other refusals."""
    try:
        return await begin_copy(x.services, owner, command)
    except Refused as refused:
        if refused.reason is Reason.BUCKET_EXISTS:
            raise
        raise s3_error(refused, x) from refused
    except MetadataBusy as busy:  # its text says why a cluster cannot raise its feature level
        raise S3Error("ServiceUnavailable", f"The copy was not started: {busy}.") from busy


async def _continue(services: Services, target: int, seconds: float) -> BucketCopy:
    """Copy rows for about ``seconds``, and return the state of the copy.

    The kernel's task does the rest. Raises MetadataFull after it has dropped the copy.
    """
    try:
        with suppress(MetadataBusy, Refused):  # the state below shows whether it was dropped
            await copy_rows(services, target, seconds)
    except MetadataDamaged as fault:
        raise S3Error("InternalError", f"The copy failed: {fault}.") from fault
    copy = await copy_reads(services).copy(target)
    if copy is None or copy.state == "dropped":
        raise S3Error("OperationAborted", "The copy was removed or abandoned: see `bleepstore status`.")
    return copy


async def drop(x: Exchange, copy: BucketRecord, seconds: float) -> None:
    """Delete a snapshot or a fork at once, and release its rows for about ``seconds``. Raises S3Error."""
    services = x.services
    try:
        await services.metadata.apply(DropBucket(**services.stamp(), target=copy.id))
    except Refused as refused:
        source, is_snapshot, name = copy.name.partition("@")
        if is_snapshot and refused.reason is Reason.NO_SUCH_BUCKET:
            raise AdminError("NoSuchSnapshot", f"{source} has no snapshot {name!r}.") from refused
        raise s3_error(refused, x) from refused
    try:
        with suppress(MetadataBusy, MetadataFull):  # the kernel's task does the rest
            await drop_rows(services, copy.id, seconds)
    except MetadataDamaged as fault:
        raise S3Error(
            "InternalError", f"{copy.name} was removed, but its space cannot be freed: {fault}."
        ) from fault
