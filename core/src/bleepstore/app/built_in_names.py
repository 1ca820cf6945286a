"""The version of the plugin API in which BleepStore took each of its names.

A plugin for an earlier version may use such a name, and then replaces the built-in one
(``specs/plugin-api.md``, "Names"). Names that are not listed are as old as version 1.0. To add a name, list
it under a version that no release has. ``tests/release/releases/test_built_in_names.py`` checks this table.
"""

from __future__ import annotations

from typing import TypeAlias

from bleepstore.plugin import OLDEST_API_VERSION

Version: TypeAlias = tuple[int, int]

PACKAGES = frozenset(
    {"bleepstore"}
    | {f"bleepstore_{name}" for name in ("console", "metadata_raft", "minio_compat", "select")}
    | {"bleepstore_features", "bleepstore_transfer"}
    | {f"bleepstore_backend_{name}" for name in ("aws", "azure", "files", "gcp", "local")}
)
"""The packages of BleepStore's own plugins."""

ADDED: dict[Version, dict[str, str]] = {
    (2, 0): {
        "plugin": "cli monitoring raft",
        "command": "admin backup cluster compact completion health lifecycle restore user",
        "configuration section": "events metrics",
        "storage backend": "replicas sync",
        "metadata engine": "raft",
        "operation": """
            PutBucketLifecycleConfiguration PutBucketRequestPayment PutBucketVersioning PutObjectLegalHold
            PutObjectLockConfiguration PutObjectRetention
        """,
    },
    (2, 4): {
        "plugin": "console jobs keys replication select",
        "command": "batch console events find key mv rekey replication sql undo",
        "configuration section": """
            bucket_logging console encryption lifecycle notifications replication select
        """,
        "storage backend": "cold_classes",
        "key provider": "aws kms kms_key kms_keys root_key root_key_file root_kms_key transit",
        "kind of notification target": "amqp nats sqs webhook",
        "operation": """
            DeleteObjectAnnotation GetBucketAbac GetBucketAnalyticsConfiguration
            GetBucketIntelligentTieringConfiguration GetBucketInventoryConfiguration
            GetBucketMetadataConfiguration GetBucketMetricsConfiguration GetObjectAnnotation
            ListObjectAnnotations PutBucketAbac PutBucketAccelerateConfiguration
            PutBucketAnalyticsConfiguration PutBucketEncryption PutBucketIntelligentTieringConfiguration
            PutBucketInventoryConfiguration PutBucketLogging PutBucketMetricsConfiguration
            PutBucketNotificationConfiguration PutBucketReplication PutBucketWebsite PutObjectAnnotation
            RenameObject SelectObjectContent UpdateObjectEncryption
        """,
    },
    (2, 5): {
        "plugin": """
            access_log analytics inventory lifecycle minio_compat notifications rehearsal undo websites
        """,
        "command": "disks salvage server status",
        "operation": "ListenBucketNotification ListenNotification",
        "configuration section": "groups policies users",
    },
    (2, 6): {
        "plugin": "files snapshots",
        "command": "alerts backups fork snapshot",
        "configuration section": "alerts backup data_dir",
        "storage backend": "files",
        "admin call": """
            AddFork AddSnapshot CheckMoveQuota CheckMoveRights CreateSnapshot DeleteSnapshot GetFork
            GetSnapshot ListSnapshots ReadSnapshot RemoveSnapshot RestoreSnapshot SetLeniency TestAlerts
        """,
    },
    (2, 7): {
        "command": "trace",
        "admin call": """
            CancelBackupFiles CheckMoveFiles ConfirmClock CopyFromBackup GetBackupFiles GetBackupRun
            ListBackups RemoveEmptyFolders SearchBackups StartBackup
        """,
        "operation": "GetBucketDefaultStorageClass GetPart PutBucketDefaultStorageClass",
    },
}
"""The names that each version added, by kind. The version of a name is that of its first release.

``storage backend``, ``metadata engine`` and ``key provider`` include the core's keys in their sections, such
as ``storage.sync``. A row without a handler takes no name. ``admin call`` includes the actions
``bleepstore:NAME`` of calls, and omits those that are as old as their hook.
"""


def is_built_in(module: str) -> bool:
    """Whether the plugin in this module is a part of BleepStore."""
    return module.partition(".")[0] in PACKAGES


def added_in(kind: str, name: str) -> Version:
    """The version in which BleepStore took a name that it has."""
    versions = (version for version, names in ADDED.items() if name in names.get(kind, "").split())
    return max(versions, default=OLDEST_API_VERSION)
