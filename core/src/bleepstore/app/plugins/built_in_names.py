"""The version of the plugin API in which BleepStore took each of its names.

A plugin for an earlier version may use such a name, and then replaces the built-in one
(``specs/plugin-api.md``, "Names"). Names that are not listed are as old as version 1.0. To add a name, list
it under a version that no release has. ``tests/release/releases/test_built_in_names.py`` checks this table.
"""

from __future__ import annotations

from typing import TypeAlias

from bleepstore.optional.own_packages import PACKAGES as PACKAGES
from bleepstore.optional.own_packages import is_built_in as is_built_in
from bleepstore.plugin import OLDEST_API_VERSION

Version: TypeAlias = tuple[int, int]

ADDED: dict[Version, dict[str, str]] = {
    (2, 0): {
        "plugin": "cli monitoring raft",
        "command": "admin backup cluster compact completion health lifecycle restore user",
        "action of admin": "configuration explain log-level quota requests server tasks uploads usage",
        "action of cluster": "dev export join leave remove status",
        "route": """
            /_bleepstore/metrics /_bleepstore/v1/{path:path} /minio/admin/{path:path} /minio/health/cluster
            /minio/health/live /minio/health/ready /minio/v2/metrics/cluster /minio/v2/metrics/node
        """,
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
        "action of admin": "analytics inventory keep-deleted",
        "action of events": "status test",
        "action of key": "add create rotate",
        "action of replication": "add check status",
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
        "action of cluster": "drain restart-log",
        "action of disks": "add drain forget list",
        "action of replication": "remove",
        "route": "/minio/health/cluster/read",
        "operation": "ListenBucketNotification ListenNotification",
        "configuration section": "groups policies users",
    },
    (2, 6): {
        "plugin": "files snapshots",
        "command": "alerts backups fork snapshot",
        "action of alerts": "test",
        "action of backups": "check list remove",
        "action of cluster": "rescue-log",
        "action of snapshot": "add list remove",
        "configuration section": "alerts backup data_dir",
        "storage backend": "files",
        "admin call": """
            AddFork AddSnapshot CheckMoveQuota CheckMoveRights CreateSnapshot DeleteSnapshot GetFork
            GetSnapshot ListSnapshots ReadSnapshot RemoveSnapshot RestoreSnapshot SetLeniency TestAlerts
        """,
    },
    (2, 7): {
        "command": "trace",
        "action of admin": "confirm-clock",
        "action of backups": "find get",
        "admin call": """
            CancelBackupFiles CheckMoveFiles ConfirmClock CopyFromBackup GetBackupFiles GetBackupRun
            ListBackups RemoveEmptyFolders SearchBackups StartBackup TraceRequests
        """,
        "operation": "GetBucketDefaultStorageClass GetPart PutBucketDefaultStorageClass",
    },
    (2, 8): {
        "plugin": "cleanup endpoints iam",
    },
    (2, 9): {
        "plugin": "backup",
        "admin call": "CreateTestRole DeleteTestRole GetTestRole",
    },
}
"""The names that each version added, by kind. The version of a name is that of its first release.

``storage backend``, ``metadata engine`` and ``key provider`` include the core's keys in their sections, such
as ``storage.sync``. A row without a handler takes no name. ``admin call`` includes the actions
``bleepstore:NAME`` of calls, and omits those that are as old as their hook. Metrics have their own table in
``bleepstore_admin/metrics/metric_versions.py``.
"""


def action_kind(command: str) -> str:
    """The kind of the names in ``bleepstore COMMAND NAME``."""
    return f"action of {command}"


def added_in(kind: str, name: str) -> Version:
    """The version in which BleepStore took a name that it has."""
    versions = (version for version, names in ADDED.items() if name in names.get(kind, "").split())
    return max(versions, default=OLDEST_API_VERSION)
