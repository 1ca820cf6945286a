"""A bucket's `.metadata.bin`: format and version (16 bits each, little endian), then a MessagePack map."""

import struct
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

import msgpack

from bleepstore_minio_compat.volume.format.reasons import Problem, Reason, damaged, unknown_format
from bleepstore_minio_compat.volume.format.records import Bucket
from bleepstore_minio_compat.volume.format.unpacking import member, unpack

_START = struct.pack("<HH", 1, 1)
_GO_TIME = 5
_SETTINGS = {
    "PolicyConfigJSON": "policy",
    "VersioningConfigXML": "versioning",
    "ObjectLockConfigXML": "object-lock",
    "LifecycleConfigXML": "lifecycle",
    "TaggingConfigXML": "tagging",
    "EncryptionConfigXML": "encryption",
    "NotificationConfigXML": "notification",
    "ReplicationConfigXML": "replication",
    "QuotaConfigJSON": "quota",
}
SEPARATE_FILES = {
    "policy.json": "policy",
    "versioning.xml": "versioning",
    "object-lock.xml": "object-lock",
    "lifecycle.xml": "lifecycle",
    "tagging.xml": "tagging",
    "bucket-encryption.xml": "encryption",
    "notification.xml": "notification",
    "replication.xml": "replication",
    "quota.json": "quota",
}
"""The settings of releases that have no `.metadata.bin`."""
# The targets of replication contain the secret keys of other servers, so they are never returned.
_IGNORED = {"Name", "Created", "LockEnabled", "BucketTargetsConfigJSON", "BucketTargetsConfigMetaJSON"}


def parse_bucket(name: str, data: bytes) -> Bucket:
    if not data.startswith(_START):
        raise unknown_format(f"the bucket's metadata starts with {data[:4].hex()}")
    fields = unpack(data[4:], dict, "the bucket's metadata")
    if member(fields, "Name", str) != name:
        raise damaged("the metadata belongs to another bucket")
    documents = {setting: member(fields, key, bytes) for key, setting in _SETTINGS.items() if fields.get(key)}
    unknown = [
        key
        for key, value in fields.items()
        if value and key not in _SETTINGS and key not in _IGNORED and not key.endswith("UpdatedAt")
    ]
    if member(fields, "LockEnabled", bool) and "object-lock" not in documents:
        unknown.append("LockEnabled")
    targets = fields.get("BucketTargetsConfigJSON")
    encrypted_key = fields.get("BucketTargetsConfigMetaJSON")
    has_targets = isinstance(targets, bytes) and (b'"endpoint"' in targets or bool(targets and encrypted_key))
    created = _time(member(fields, "Created", msgpack.ExtType))
    return Bucket(name, created, documents, unknown_settings(unknown), has_targets)


def unknown_settings(names: Sequence[str]) -> Problem | None:
    listed = ", ".join(repr(name[:80]) for name in sorted(names)[:10])
    return Problem(Reason.UNKNOWN_FORMAT, f"the bucket has the settings {listed}") if names else None


def _time(value: msgpack.ExtType) -> datetime | None:
    if value.code != _GO_TIME or len(value.data) != 12:
        raise damaged("the bucket's creation time is not a valid timestamp")
    seconds, nanoseconds = struct.unpack(">qI", value.data)
    if not 0 < seconds < 1 << 34:
        return None
    return datetime.fromtimestamp(seconds, UTC) + timedelta(microseconds=nanoseconds // 1000)
