"""The headers with which one BleepStore sends replicas to another one. All requests are those of S3.

A sender first asks with :data:`IDENTITY` in GetBucketVersioning. Other servers ignore that header, and then
get none of the others.
"""

from __future__ import annotations

import hashlib
import re

from bleepstore.exchange import Exchange
from bleepstore.metadata.replication import Replica
from bleepstore.metadata.version_ids import version_id

IDENTITY = "x-bleepstore-replication"
"""In a request, this header asks whether the server stores replicas. The reply has :func:`identity`."""
SERVER = "x-bleepstore-replication-server"
"""``START DAY`` in the same reply. START changes when the server is started, so a server with the same value
was not restored. DAY is ``lifecycle.day`` in milliseconds."""
REPLICA = "x-amz-bleepstore-replica"
"""``VERSION MODIFIED [ETAG]`` in a write, and :data:`CHANGE` in a change of tags, ACL or lock. It begins with
``x-amz-``, so it must be signed."""
CHANGE = "change"
SOURCE_VERSION = "bleepstore-version"
"""User metadata of a copy at a server that is not a BleepStore: the version id of its source."""
EXISTS = "ReplicaExists"
"""Code of the error if the bucket has the version already."""
MULTIPART_ETAG = re.compile(r"[0-9a-f]{32}-[1-9][0-9]{0,4}")
"""The only ETags that a sender may set: the target cannot compute them if the parts are not known."""
UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
"""The second form of VERSION, for imported versions."""
_VERSION = re.compile(rf"[0-9a-f]{{32}}|{UUID.pattern}")
_VALUE = re.compile(rf"({_VERSION.pattern}) ([0-9]{{1,14}})(?: ({MULTIPART_ETAG.pattern}))?")


def stores_replicas(x: Exchange) -> bool:
    """Whether the engines of this server support replication."""
    return x.services.metadata.replication is not None and x.services.objects.keeps_versions


def identity(store_id: str, bucket: int) -> str:
    """32 hex digits for a bucket. They change if the bucket or its store is deleted and created again."""
    return hashlib.sha256(f"{store_id}/{bucket}".encode()).hexdigest()[:32]


def replica_id(store_id: str, bucket: int, seq: int, version: str | None) -> str:
    """The version id of a replica: that of its source. ``null`` and ids of other forms get a new one."""
    return version if version and _VERSION.fullmatch(version) else version_id(seq, identity(store_id, bucket))


def dump(replica: Replica, etag: str = "") -> str:
    """The value of :data:`REPLICA` for a write. ``etag`` is the ETag of the source."""
    value = f"{replica.version} {replica.modified}"
    return f"{value} {etag}" if MULTIPART_ETAG.fullmatch(etag) else value


def load(value: str) -> tuple[Replica, str | None]:
    """The inverse of :func:`dump`. Raises ValueError."""
    match = _VALUE.fullmatch(value)
    if match is None:
        raise ValueError(value)
    return Replica(version=match[1], modified=int(match[2])), match[3]
