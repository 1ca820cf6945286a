"""Replication in requests and replies: the writes of another BleepStore, and ``x-amz-replication-status``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/replication-status.html
A replica needs a right of its own in addition to that of its operation, because it chooses its version id and
its date, and is not replicated further.
"""

from __future__ import annotations

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.metadata import ObjectRecord
from bleepstore.metadata.replication import Replica
from bleepstore.s3.authorization import denied, may
from bleepstore.s3.endpoints import ServerStart
from bleepstore.s3.other_servers import replica_protocol
from bleepstore.s3.other_servers.replica_protocol import (
    CHANGE,
    EXISTS,
    IDENTITY,
    REPLICA,
    SERVER,
    stores_replicas,
)

REPLICATE_OBJECT, REPLICATE_DELETE, REPLICATE_TAGS = (
    Permission(action=f"s3:Replicate{noun}", right=AclRight.OWNER, on=Scope.BUCKET)
    for noun in ("Object", "Delete", "Tags")
)


async def requested_replica(
    x: Exchange, permission: Permission = REPLICATE_OBJECT
) -> tuple[Replica | None, str | None]:
    """The replica that a write creates, if any, and the ETag that it must have, if any.

    Raises S3Error InvalidArgument, AccessDenied, NotImplemented.
    """
    value = x.headers.get(REPLICA)
    if value is None:
        return None, None
    await _authorize(x, permission)
    try:
        return replica_protocol.load(value)
    except ValueError:
        message = (
            "The header must contain a version id of 32 hex digits or a UUID, and a time in milliseconds."
        )
        raise invalid_argument(message, REPLICA, value[:100]) from None


async def reject_existing_replica(x: Exchange) -> None:
    """Refuse a repeated write before its bytes are sent.

    Raises S3Error ReplicaExists, and the errors of :func:`requested_replica`.
    """
    replica, _ = await requested_replica(x)
    if replica is not None:
        _, existing = await x.services.metadata.object(x.loaded_bucket.name, x.key or "", replica.version)
        if existing is not None:
            raise S3Error(EXISTS, Key=existing.key)


def default_class(x: Exchange) -> str:
    """The storage class of a write that names none. A replica without one has a source in STANDARD."""
    return "STANDARD" if REPLICA in x.headers else x.loaded_bucket.default_storage_class


async def is_replicated_change(x: Exchange, permission: Permission = REPLICATE_OBJECT) -> bool:
    """Whether a change of tags, ACL or lock comes from another bucket. Raises S3Error."""
    value = x.headers.get(REPLICA)
    if value is None:
        return False
    await _authorize(x, permission)
    if value != CHANGE:
        raise invalid_argument(f"The header must be '{CHANGE}' in this operation.", REPLICA, value[:100])
    return True


async def _authorize(x: Exchange, permission: Permission) -> None:
    if not await may(x, permission, x.key or ""):
        raise denied(x)
    if not stores_replicas(x):
        raise S3Error("NotImplemented", Header=REPLICA)


def identity_header(x: Exchange) -> dict[str, str]:
    """The answer to a sender that asks whether this server stores replicas."""
    if IDENTITY not in x.headers or not stores_replicas(x):
        return {}
    services = x.services
    headers = {IDENTITY: replica_protocol.identity(services.metadata.store_id, x.loaded_bucket.id)}
    server_start = services.shared.get(ServerStart)
    if server_start is not None:
        start = replica_protocol.identity(
            services.metadata.store_id + services.metadata.node, server_start.time
        )
        headers[SERVER] = f"{start} {int(services.settings.lifecycle.day)}"
    return headers


async def status_header(x: Exchange, record: ObjectRecord) -> dict[str, str]:
    """The header ``x-amz-replication-status``, if the version has one."""
    reads = x.services.metadata.replication
    status = None if reads is None else await reads.status(x.loaded_bucket, record)
    return {} if status is None else {"x-amz-replication-status": status}
