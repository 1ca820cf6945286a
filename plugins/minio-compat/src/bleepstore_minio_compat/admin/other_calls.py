"""The admin calls that BleepStore does not have, and its own way to do their jobs."""

from __future__ import annotations

import re

from bleepstore_minio_compat.admin.minio_errors import MinioError

_REMEDIES = {
    "trace|top/": "Use `bleepstore trace` or `bleepstore admin requests`.",
    "log": "Read the server's standard error, and set its level with `bleepstore admin log-level`.",
    ".*-bucket-quota": "Use `bleepstore admin quota`.",
    "accountinfo|storageinfo": "Use `bleepstore admin usage`.",
    # The body with the name of the subsystem is encrypted, and webhooks are the common case.
    "set-config-kv": (
        "For notify_webhook:NAME, start the server with MINIO_NOTIFY_WEBHOOK_ENABLE_NAME=on and "
        "MINIO_NOTIFY_WEBHOOK_ENDPOINT_NAME=URL, and optionally MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_NAME. "
        "For other settings, edit the configuration file."
    ),
    "(.*-)?config": "Edit the configuration file. `bleepstore admin configuration` shows the settings.",
    "service": "Restart or stop the process with the program that started it, such as Docker or systemd.",
    "update": "Install the new release, and restart the server.",
    "(background-)?heal": "Use `bleepstore scrub`.",
    "metrics|prometheus": "Use `bleepstore admin tasks`. Prometheus reads /_bleepstore/metrics.",
    "healthinfo|obdinfo|inspect|profil|speedtest": "Use `bleepstore status` and `bleepstore admin server`.",
    "kms": "Use `bleepstore key`.",
    "site-replication|replication|.*-remote-target": "Use `bleepstore replication`.",
    "pools|rebalance": "Use `bleepstore cluster`.",
    ".*-jobs?$": "Use `bleepstore batch`.",
    "export-": "Use `bleepstore backup`.",
    "import-": "Use `bleepstore restore`.",
    "idp|temporary-account-info|revoke-tokens": "Use `bleepstore user`.",
    "tier": "BleepStore has no remote tiers. `bleepstore replication` copies objects to another server.",
}
"""The remedies, by a pattern for the beginning of the path after the version."""


def not_implemented(path: str) -> MinioError:
    """The error for a path below ``/minio/admin/`` without a call."""
    version, _, name = path.removeprefix("/minio/admin/")[:100].partition("/")
    if version != "v3":
        return MinioError("XMinioAdminVersionMismatch")  # newer clients then repeat the call with v3
    remedies = (remedy for pattern, remedy in _REMEDIES.items() if re.match(pattern, name))
    remedy = next(remedies, "See `bleepstore admin --help`.")
    return MinioError("NotImplemented", f"BleepStore does not have MinIO's admin call {name}. {remedy}")
