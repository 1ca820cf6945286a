"""The one list of the published modules.

The kit for plugins, the import contract, the snapshot of the API and ``specs/plugin-api.md`` all read it.
"""

from __future__ import annotations

from bleepstore.old_names.renamed_modules import VERSION_1

PUBLISHED = (
    *("plugin", "hookspecs", "settings", "secret", "access", "exchange", "errors", "events", "terminal"),
    *("notifications", "kms", "metadata.encryption", "shares", "backoff", "turns", "pacer", "problems"),
    *("serving", "dialects"),
    *("storage.backend", "storage.native", "storage.threads", "storage.staging", "storage.reading"),
    *("storage.cloud_backend", "storage.piece_memory", "certificate_expiry", "admin_calls", "metrics"),
    *("backups.due_rules", "backups.found_damage", "backups.needed_files", "backups.recorded_runs"),
    "backups.folder_records",
    *("storage.disk_files", "storage.watched", "storage.file_names", "storage.guessed_types"),
    *("storage.names", "metadata.records", "metadata.errors", "metadata.engine", "metadata.commands"),
    *("signed_apis", "objects.store", "objects.body", "imports", "event_messages", "watching"),
    *("client.signed_client", "client.s3", "client.transport", "client.asgi_transport"),
    *("client.http_transport", "client.hosts", "client.rights", "client.jobs", "client.job_requests"),
    *("client.replication", "client.move_checks"),
    *("testing.storage", "testing.scrubbed_storage", "testing.native_storage", "testing.metadata"),
    *("testing.plugin_hygiene", "testing.memory", "testing.memory_native", "testing.memory_upstream"),
    *("testing.notifications", "testing.key_providers", "testing.server", "pytest_plugin"),
    *("testing.rehearsing", "testing.faults", "testing.recorded_requests", "testing.s3_mock"),
)
"""Modules below ``bleepstore`` whose API has the version ``API_VERSION``."""
PUBLISHED_FUNCTIONS = ("app.create_app",)
"""Published functions of packages that are otherwise private."""
IMPORTABLE = frozenset({name.partition(".")[0] for name in PUBLISHED} | {"sqlite"})
"""The modules and packages that plugins may import. ``sqlite`` follows the feature level, not the API."""


def may_import(name: str) -> bool:
    """Whether a plugin may import a name below ``bleepstore``, such as ``storage.native.NativeBackend``."""
    return (
        name.partition(".")[0] in IMPORTABLE.union(VERSION_1)
        or name in PUBLISHED_FUNCTIONS
        or any(name == function.rpartition(".")[0] for function in PUBLISHED_FUNCTIONS)
    )
