"""The contract of storage backends.

``native`` has the additional contract of backends that store objects under their own names.
"""

from bleepstore.storage.backend import (
    ENDINGS,
    MAX_LABEL,
    AccessRefused,
    Aside,
    BackendFailed,
    Blob,
    BlobMissing,
    BlobReader,
    Buffer,
    Capabilities,
    Damaged,
    EncryptionRefused,
    KeyTooLong,
    Layout,
    OutOfSpace,
    StagedBlob,
    StorageBackend,
    StorageFault,
    StoreMismatch,
    Target,
    TokenMismatch,
    Unavailable,
    Unsupported,
    UploadConflict,
    UpstreamEncryption,
)
from bleepstore.storage.disks import DiskState, DiskStatus
from bleepstore.storage.forwarding import ForwardingBackend
from bleepstore.storage.measures import Measure, disk_measures

__all__ = [
    "ENDINGS",
    "MAX_LABEL",
    "AccessRefused",
    "Aside",
    "BackendFailed",
    "Blob",
    "BlobMissing",
    "BlobReader",
    "Buffer",
    "Capabilities",
    "Damaged",
    "DiskState",
    "DiskStatus",
    "EncryptionRefused",
    "ForwardingBackend",
    "KeyTooLong",
    "Layout",
    "Measure",
    "OutOfSpace",
    "StagedBlob",
    "StorageBackend",
    "StorageFault",
    "StoreMismatch",
    "Target",
    "TokenMismatch",
    "Unavailable",
    "Unsupported",
    "UploadConflict",
    "UpstreamEncryption",
    "disk_measures",
]
