"""The one list of the published modules.

The kit for plugins, the import contract, the snapshot of the API and ``specs/plugin-api.md`` all read it.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path

import bleepstore
from bleepstore.old_names.renamed_modules import RENAMED, VERSION_1

_BY_PACKAGE = {
    "": """
        access admin_calls backoff backups certificate_expiry client dialects errors event_messages events
        exchange hookspecs imports kms metadata metrics notifications pacer plugin problems pytest_plugin
        secret serving settings shares signed_apis storage terminal testing turns watching
    """,
    "backups.": """
        child_command due_rules folder_records found_damage needed_files point_options record_texts
        recorded_runs target_settings
    """,
    "client.": """
        asgi_transport blocking csv_layout event_stream hosts http_transport job_requests jobs move_checks
        own_folders pages queries replication rights s3 signed_client text_encodings transport
    """,
    "metadata.": """
        bucket_copies codec columns commands default_retention document_names encryption engine errors
        event_commands event_reads hidden_buckets iam_cache job_commands job_records lifecycle_rules
        object_annotations records rehearsal_commands rename_commands replication replication_commands
        replication_rules restore_commands restore_records search single_properties usage_reads version_copy
        version_ids version_reads watch_commands word_search write_times
    """,
    "metadata.commands.": """
        bucket_commands command_base encryption_commands intent_commands object_commands quota_commands
        store_commands upload_commands
    """,
    "objects.": "body store",
    "storage.": """
        backend cloud_backend disk_files disks file_names folder_urls forwarding guessed_types measures names
        native piece_memory processor_count reading staging threads watched
    """,
    "testing.": """
        faults key_providers memory memory_native memory_upstream metadata native_storage notifications
        plugin_hygiene recorded_requests rehearsing s3_mock scrubbed_storage server storage
    """,
}
PUBLISHED = tuple(package + name for package, names in _BY_PACKAGE.items() for name in names.split())
"""Modules below ``bleepstore`` whose API has the version ``API_VERSION``. A package is only its own file."""
PUBLISHED_FUNCTIONS = ("app.create_app",)
"""Published functions of packages that are otherwise private."""
IMPORTABLE = frozenset({name.partition(".")[0] for name in PUBLISHED} | {"sqlite"})
"""The first parts of the modules that plugins may import. ``sqlite`` follows the feature level."""


def may_import(name: str) -> bool:
    """Whether a plugin may import a name below ``bleepstore``, such as ``storage.native.NativeBackend``."""
    parts = name.split(".")
    module = module_of(name)
    if any(part.startswith("_") for part in parts):
        return name == "__version__"
    if parts[0] in ("*", "sqlite", *VERSION_1):
        return True
    if any(name in (function, function.rpartition(".")[0]) for function in PUBLISHED_FUNCTIONS):
        return True
    present_name = RENAMED.get(f"bleepstore.{module}", module).removeprefix("bleepstore.")
    return present_name in PUBLISHED and module in (name, name.rpartition(".")[0])


def module_of(name: str) -> str:
    """The innermost module of the core in a dotted name, which may be an old name. It is empty for none."""
    while name and name not in _modules() and f"bleepstore.{name}" not in RENAMED:
        name = name.rpartition(".")[0]
    return name


@cache
def _modules() -> frozenset[str]:
    root = Path(bleepstore.__file__).parent
    files = (file.relative_to(root).with_suffix("") for file in root.rglob("*.py"))
    return frozenset(".".join(file.parts).removesuffix(".__init__") for file in files)
