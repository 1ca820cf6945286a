"""The records that are read from a volume of MinIO, in the terms of S3."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from bleepstore_minio_compat.volume.format.reasons import Problem


@dataclass(frozen=True, slots=True)
class Bucket:
    name: str
    created: datetime | None = None
    """None if MinIO has no metadata for the bucket, or if there is a `problem`."""
    settings: Mapping[str, bytes] = field(default_factory=dict)
    """The documents that are set, as MinIO stored them, by the query parameter of their S3 operation.

    XML: `versioning`, `object-lock`, `lifecycle`, `tagging`, `encryption`, `notification`, `replication`.
    JSON: `policy`, and MinIO's `quota`: `{"quota": BYTES, "size": BYTES, "quotatype": "hard"}`.
    """
    problem: Problem | None = None
    """Why `settings` is empty or incomplete. The objects may still be readable."""
    has_targets: bool = False
    """Whether it names other servers for replication."""


@dataclass(frozen=True, slots=True)
class Part:
    number: int
    size: int


@dataclass(frozen=True, slots=True)
class Retention:
    mode: str
    """`GOVERNANCE` or `COMPLIANCE`."""
    until: datetime


@dataclass(frozen=True, slots=True)
class Checksum:
    algorithm: str
    """`CRC32`, `CRC32C`, `CRC64NVME`, `SHA1` or `SHA256`."""
    value: str
    """The value of `x-amz-checksum-*`: Base64, followed by `-N` if it is made from N parts' checksums."""


@dataclass(frozen=True, slots=True)
class Location:
    """Where the bytes of a version are: in part files in `folder` if it exists, or else in `inline`."""

    folder: tuple[str, ...] = ()
    inline: bytes | None = field(default=None, repr=False)
    file: tuple[str, ...] | None = None
    """The plain file in the format `fs`, or no names for an empty folder. Other formats have `None`."""


@dataclass(frozen=True, slots=True)
class Version:
    id: str | None
    """A UUID, or None for the null version."""
    modified: datetime
    delete_marker: bool = False
    problem: Problem | None = None
    """Why the version cannot be read. If it is set, the fields below have their defaults."""
    size: int = 0
    etag: str = ""
    """The ETag without quotes. In the format `fs`, it can be missing, outdated or random."""
    parts: tuple[Part, ...] = ()
    """The parts by ascending number, with possible gaps. A single PUT has one, or none in a plain file."""
    multipart: bool = False
    """Whether the ETag is made from the MD5s of the parts."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """`content-type`, `cache-control` and the other stored headers, with lower-case names."""
    metadata: Mapping[str, str] = field(default_factory=dict)
    """User metadata, with lower-case names and without `x-amz-meta-`. `x-minio-meta-` stays in a name."""
    tags: Mapping[str, str] = field(default_factory=dict)
    retention: Retention | None = None
    legal_hold: bool = False
    storage_class: str = "STANDARD"
    checksum: Checksum | None = None
    location: Location = Location()


@dataclass(frozen=True, slots=True)
class StoredObject:
    key: str
    """With a `problem`, this can be the path of a file or folder in the bucket."""
    versions: tuple[Version, ...] = ()
    """The versions, oldest first. Empty if there is a `problem`."""
    problem: Problem | None = None
