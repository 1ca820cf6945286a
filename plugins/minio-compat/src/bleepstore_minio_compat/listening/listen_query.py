"""The query of ListenBucketNotification, and MinIO's names of events.

Authority: https://min.io/docs/minio/linux/administration/monitoring/bucket-notifications.html ("Supported S3
Event Types"), and the replies of MinIO's server.
"""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import parse_qs

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.events import Event

MAX_FILTER_BYTES = 1024
MAX_PING = 3600
"""Seconds."""
_RENAMED = {
    "s3:ObjectTagging:Put": "s3:ObjectCreated:PutTagging",
    "s3:ObjectTagging:Delete": "s3:ObjectCreated:DeleteTagging",
    "s3:ObjectRetention:Put": "s3:ObjectCreated:PutRetention",
    "s3:LifecycleExpiration:Delete": "s3:ObjectRemoved:Delete",
    "s3:LifecycleExpiration:DeleteMarkerCreated": "s3:ObjectRemoved:DeleteMarkerCreated",
    "s3:LifecycleTransition": "s3:ObjectTransition:Complete",
}
_FAMILIES = {
    "ObjectCreated": """
        Put Post Copy CompleteMultipartUpload PutTagging DeleteTagging PutRetention PutLegalHold
    """,
    "ObjectRemoved": "Delete DeleteMarkerCreated DeleteAllVersions NoOP",
    "ObjectAccessed": "Get Head GetRetention GetLegalHold Attributes",
    "ObjectRestore": "Post Completed",
    "ObjectTransition": "Complete Failed",
    "Replication": """
        OperationFailedReplication OperationCompletedReplication OperationMissedThreshold
        OperationReplicatedAfterThreshold OperationNotTracked
    """,
    "LifecycleDelMarkerExpiration": "Delete",
    "Scanner": "ManyVersions LargeVersions BigPrefix",
    "BucketCreated": "",
    "BucketRemoved": "",
}
"""The names that MinIO accepts. Many never occur here, but ``mc watch`` asks for some of them by default."""
_NAMES = frozenset(
    f"s3:{family}:{name}" for family, names in _FAMILIES.items() for name in ("*", *names.split())
)
_NEVER_SENT = (
    "s3:LifecycleDelMarkerExpiration:",
    "s3:ObjectAccessed:",
    "s3:ObjectCreated:PutLegalHold",
    "s3:ObjectRemoved:DeleteAllVersions",
    "s3:ObjectRemoved:NoOP",
    "s3:Replication:OperationCompletedReplication",
    "s3:Scanner:",
)
"""The beginnings of the names whose events the server does not have."""


def minio_name(event: Event) -> str:
    return _RENAMED.get(event.name, event.name)


@dataclass(frozen=True, slots=True, kw_only=True)
class ListenQuery:
    events: frozenset[str]
    prefix: str
    suffix: str
    ping: int | None
    """Seconds between two messages without records. ``None``: the client expects spaces instead."""

    @classmethod
    def read(cls, raw_query: str) -> ListenQuery:
        """Parse and check the query.

        Raises S3Error InvalidArgument, and NotImplemented if the listener could never get an event.
        """
        query = parse_qs(raw_query, keep_blank_values=True)
        events = frozenset(query.get("events", ()))
        if unknown := events - _NAMES:
            message = "A specified event is not supported for notifications."
            raise invalid_argument(message, "events", min(unknown)[:256])
        if events and all(name.startswith(_NEVER_SENT) for name in events):
            message = f"The event {min(events)} is not implemented. Listen for writes or deletions."
            raise S3Error("NotImplemented", message)
        prefix, suffix = (_filter(name, query.get(name, [""])) for name in ("prefix", "suffix"))
        return cls(events=events, prefix=prefix, suffix=suffix, ping=_ping(query.get("ping", [""])[0]))

    def wants(self, event: Event) -> bool:
        """Whether the name of the event and the suffix of its key match."""
        name = minio_name(event)
        is_named = name in self.events or f"{name.rpartition(':')[0]}:*" in self.events
        return is_named and event.key.endswith(self.suffix)


def _filter(name: str, values: list[str]) -> str:
    if len(values) > 1:
        raise S3Error("InvalidArgument", f"Cannot specify more than one {name} rule in a filter.")
    if len(values[0].encode()) > MAX_FILTER_BYTES:
        raise S3Error("InvalidArgument", f"The {name} must be at most {MAX_FILTER_BYTES} bytes.")
    return values[0]


def _ping(text: str) -> int | None:
    if not text:
        return None
    if not (text.isascii() and text.isdigit() and len(text) < 10 and 1 <= int(text) <= MAX_PING):
        raise invalid_argument(f"ping must be a number of seconds from 1 to {MAX_PING}.", "ping", text[:256])
    return int(text)
