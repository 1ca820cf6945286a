"""Events about changed objects, and the sinks that receive them.

An event is stored in the same transaction as its change, with the same sequence number. For each sink, the
server stores up to which event it has delivered. So a crash loses no event, and repeats at most the last
batch.
"""

from __future__ import annotations

import json
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from bleepstore._values import HashableValue

NOTIFICATION = "notification"
"""Name of the bucket document with the notification configuration. Buckets that have it are followed."""
SERVER = "s3.amazonaws.com"
"""Requester and address of the server itself, as on AWS."""
CLIENT_SEPARATOR = "\n"
"""Precedes access key and user agent in :meth:`Origin.dump`."""
CLIENT_LEVEL = 11
"""The feature level from which the nodes of a cluster know this part."""
RESTORE_COMPLETED = "s3:ObjectRestore:Completed"
"""The name of the event that has a :class:`RestoredCopy`."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Origin(HashableValue):
    """The request that caused an event. The server itself writes logs and reports as :data:`SERVER`."""

    requester: str
    """Id of the user, or canonical id of the account, that signed the request; ``Anonymous`` without a
    signature. Temporary credentials add ``:`` and the name of the session. S3 calls it
    ``userIdentity.principalId``."""
    address: str
    """The IP address of the client."""
    request_id: str
    """``x-amz-request-id`` of the reply."""
    access_key: str | None = None
    """The access key that signed the request; empty without a signature. Recorded only for servers with a
    target in the format ``minio``, and in a cluster from feature level 11 on. For temporary credentials: the
    key that requested them, ``:`` and the name of the session."""
    user_agent: str = ""
    """The user agent is recorded together with ``access_key``."""

    def dump(self) -> str:
        """The form in which commands and the database contain it."""
        text = f"{self.requester} {self.address} {self.request_id}"
        if self.access_key is None:
            return text
        return f"{text}{CLIENT_SEPARATOR}{json.dumps([self.access_key, self.user_agent])}"

    @classmethod
    def load(cls, text: str) -> Origin:
        """The inverse of :meth:`dump`."""
        request, _, client = text.partition(CLIENT_SEPARATOR)
        requester, address, request_id = request.rsplit(" ", 2)
        access_key, user_agent = json.loads(client) if client else (None, "")
        return cls(
            requester=requester,
            address=address,
            request_id=request_id,
            access_key=access_key,
            user_agent=user_agent,
        )


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class ReplicationFailure(HashableValue):
    """Why a version was not replicated. S3 calls it ``replicationEventData``."""

    rule: str
    """Id of the replication rule."""
    target: str
    """``NAME`` of the rule's destination ``arn:aws:s3:::NAME``."""
    is_marker: bool
    """Whether the version is a delete marker."""
    queued: int
    """When the version was queued, in milliseconds since 1970."""
    reason: str
    """One of S3's failure reasons, such as ``DstPutObjectNotPermitted``, or the error code of the target."""

    def dump(self) -> str:
        """The form in which the database contains it."""
        return json.dumps([self.rule, self.target, self.is_marker, self.queued, self.reason])

    @classmethod
    def load(cls, text: str) -> ReplicationFailure:
        """The inverse of :meth:`dump`."""
        rule, target, is_marker, queued, reason = json.loads(text)
        return cls(rule=rule, target=target, is_marker=is_marker, queued=queued, reason=reason)


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RestoredCopy(HashableValue):
    """The temporary copy of an archived version. S3 calls it ``restoreEventData``."""

    storage_class: str
    """The storage class of the version."""
    expiry: int
    """Milliseconds since 1970."""

    def dump(self) -> str:
        """The form in which the database contains it."""
        return f"{self.storage_class} {self.expiry}"

    @classmethod
    def load(cls, text: str) -> RestoredCopy:
        """The inverse of :meth:`dump`."""
        storage_class, expiry = text.split(" ")
        return cls(storage_class=storage_class, expiry=int(expiry))


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class Event(HashableValue):
    """A change of an object. The names of events are those of S3 event notifications."""

    seq: int
    name: str
    """``s3:ObjectCreated:Put``, ``:Post``, ``:Copy`` or ``:CompleteMultipartUpload``;
    ``s3:ObjectRemoved:Delete`` or ``:DeleteMarkerCreated``; the same two for ``s3:LifecycleExpiration``;
    ``s3:ObjectTagging:Put`` or ``:Delete``; ``s3:ObjectAcl:Put``; ``s3:ObjectRetention:Put``;
    ``s3:ObjectAnnotation:Put`` or ``:Delete``; ``s3:LifecycleTransition``; in a store for tests
    ``s3:ObjectRestore:Post``, ``:Completed`` or ``:Delete``.

    A store has events for tags, ACL, retention and transitions from its first notification configuration
    on."""
    bucket: str
    key: str
    size: int
    etag: str
    at: int
    """Milliseconds since 1970, UTC."""
    version: str | None = None
    """Id of the version in a bucket with versioning. ``None`` or ``null``: the version ``null``."""
    origin: Origin | None = None
    """Recorded for followed buckets. ``None`` if neither a client nor the server wrote or deleted the object
    itself: a lifecycle rule did, an import, or another program in the cloud behind a gateway."""
    storage_class: str | None = None
    """The new storage class, for ``s3:LifecycleTransition``."""
    replication: ReplicationFailure | None = None
    """The failure of ``s3:Replication:OperationFailedReplication`` in a followed bucket. It is ``None`` in a
    cluster whose feature level is too low for this field."""
    headers: tuple[tuple[str, str], ...] | None = None
    """Names in lower case and values of the object's stored headers, such as ``content-type`` and
    ``x-amz-meta-*``. Recorded if ``origin`` has an ``access_key``, unless the object was removed."""
    restored: RestoredCopy | None = None
    """The copy that ``s3:ObjectRestore:Completed`` reports."""
    epoch: int = 0
    """When the store was last restored from a backup before this event, in milliseconds since 1970; 0: never.
    The pair of ``epoch`` and ``seq`` also orders the events that a restore has undone."""


class EventSink(ABC):
    """A receiver of events. Never change its ``name``, by which the server knows what it has delivered."""

    name: str
    all_buckets: bool = True
    """Whether the sink needs the events of all buckets. If ``False``, it gets those of buckets that have a
    document ``notification``, and other buckets need not store events. While another sink needs all events,
    it may also get events of other buckets."""

    @abstractmethod
    async def deliver(self, events: Sequence[Event]) -> None:
        """Receive ``events``, which are in the order of ``seq``. If this raises, they are delivered again.

        The settings ``events.keep_days`` and ``events.backlog`` limit how long and how many events wait for a
        sink. Then the oldest events are dropped, and an error in the log has their number.
        """
