"""Old names of modules, which plugins written for an earlier release import.

``import`` asks the finder below only for names that have no file. The old name gives the same module
object as the new one.

Under ``python -m``, this module runs while the current folder is on the search path. So it imports only
modules that Python has loaded by then: not even ``__future__``.
"""

import importlib
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType

VERSION_1 = {
    "native": "storage.native",
    "native_calls": "storage.threads",
    "native_staging": "storage.staging",
    "native_reading": "storage.reading",
    "native_names": "storage.names",
    "commands": "metadata.commands",
    "operations": "access and bleepstore.exchange",
}
"""The modules in ``old_names``, and the modules that plugins import today."""
MOVED_IN_SQLITE = {
    "concurrency": "command_forwarding packing page_cache read_horizon writer_socket",
    "ddl": "annotation_tables copy_tables job_tables replication_tables restore_table tables watch_tables",
    "feature_reads": "aged_versions annotation_reads copy_differences copy_reads job_reads past_versions "
    "rehearsal_reads replication_lookups replication_reads watch_reads",
    "files": "disk_problems file_modes wal_frames wal_mismatch",
    "listings": "key_listing key_search version_copy_file version_listing",
    "maintenance": "database_measures overhead_counting",
}
"""The folders of ``sqlite``, with the modules that were directly in ``sqlite`` until release 0.5."""
RENAMED = {
    **{f"bleepstore.{name}": f"bleepstore.old_names.{name}" for name in VERSION_1},
    **{
        f"bleepstore.sqlite.{name}": f"bleepstore.sqlite.{folder}.{name}"
        for folder, names in MOVED_IN_SQLITE.items()
        for name in names.split()
    },
    "bleepstore.metadata.locks": "bleepstore.metadata.default_retention",
    "bleepstore.objects.gateway.adoption": "bleepstore.objects.gateway.upstream_changes",
    "bleepstore.objects.gateway.intents": "bleepstore.objects.gateway.intent_resolution",
    "bleepstore.objects.gateway.locks": "bleepstore.objects.gateway.key_locks",
    "bleepstore.objects.gateway.reading": "bleepstore.objects.gateway.upstream_body",
    "bleepstore.objects.gateway.uploads": "bleepstore.objects.gateway.upstream_uploads",
    "bleepstore.objects.names": "bleepstore.objects.name_rules",
    "bleepstore.objects.stores": "bleepstore.objects.store_factory",
    "bleepstore.sqlite.aging": "bleepstore.sqlite.feature_reads.aged_versions",
    "bleepstore.sqlite.apply.adoption": "bleepstore.sqlite.apply.adopt_object",
    "bleepstore.sqlite.apply.buckets": "bleepstore.sqlite.apply.bucket_commands",
    "bleepstore.sqlite.apply.conditions": "bleepstore.sqlite.apply.preconditions",
    "bleepstore.sqlite.apply.event_headers": "bleepstore.sqlite.apply.transaction",
    "bleepstore.sqlite.apply.events": "bleepstore.sqlite.apply.event_commands",
    "bleepstore.sqlite.apply.iam": "bleepstore.sqlite.apply.iam_commands",
    "bleepstore.sqlite.apply.intents": "bleepstore.sqlite.apply.write_intents",
    "bleepstore.sqlite.apply.locks": "bleepstore.sqlite.apply.version_locks",
    "bleepstore.sqlite.apply.objects": "bleepstore.sqlite.apply.object_commands",
    "bleepstore.sqlite.apply.parts": "bleepstore.sqlite.apply.upload_parts",
    "bleepstore.sqlite.apply.upkeep": "bleepstore.sqlite.apply.upkeep_commands",
    "bleepstore.sqlite.apply.uploads": "bleepstore.sqlite.apply.upload_commands",
    "bleepstore.sqlite.apply.usage": "bleepstore.sqlite.apply.usage_counters",
    "bleepstore.sqlite.apply.versions": "bleepstore.sqlite.apply.key_versions",
    "bleepstore.sqlite.checksums.seal_comparison": "bleepstore.sqlite.checksums.verification",
    "bleepstore.sqlite.checksums.seal_filling": "bleepstore.sqlite.checksums.backfill",
    "bleepstore.sqlite.checksums.seals": "bleepstore.sqlite.checksums.row_checksums",
    "bleepstore.sqlite.ddl.seal_tables": "bleepstore.sqlite.ddl.checksum_tables",
    "bleepstore.sqlite.feature_reads.write_evidence": "bleepstore.sqlite.feature_reads.past_versions",
    "bleepstore.sqlite.folded": "bleepstore.sqlite.files.wal_mismatch",
    "bleepstore.sqlite.forwarding": "bleepstore.sqlite.concurrency.command_forwarding",
    "bleepstore.sqlite.listing": "bleepstore.sqlite.listings.key_listing",
    "bleepstore.sqlite.locks": "bleepstore.sqlite.directory_locks",
    "bleepstore.sqlite.maintenance.inline_mending": "bleepstore.sqlite.maintenance.inline_repair",
    "bleepstore.sqlite.maintenance.seal_task": "bleepstore.sqlite.maintenance.backfill_task",
    "bleepstore.sqlite.measures": "bleepstore.sqlite.maintenance.database_measures",
    "bleepstore.sqlite.modes": "bleepstore.sqlite.files.file_modes",
    "bleepstore.sqlite.place": "bleepstore.sqlite.moved_database",
    "bleepstore.sqlite.records": "bleepstore.sqlite.rows",
    "bleepstore.sqlite.salvaging.moved_versions": "bleepstore.sqlite.salvaging.row_import",
    "bleepstore.sqlite.salvaging.named_rows": "bleepstore.sqlite.salvaging.row_import",
    "bleepstore.sqlite.salvaging.stored_seals": "bleepstore.sqlite.salvaging.stored_checksums",
    "bleepstore.sqlite.threads": "bleepstore.sqlite.statement_threads",
    "bleepstore.sqlite.write_evidence": "bleepstore.sqlite.feature_reads.past_versions",
    "bleepstore.testing.metadata.buckets": "bleepstore.testing.metadata.bucket_tests",
    "bleepstore.testing.metadata.copies": "bleepstore.testing.metadata.copy_tests",
    "bleepstore.testing.metadata.iam": "bleepstore.testing.metadata.iam_tests",
    "bleepstore.testing.metadata.inline": "bleepstore.testing.metadata.inline_tests",
    "bleepstore.testing.metadata.listings": "bleepstore.testing.metadata.listing_tests",
    "bleepstore.testing.metadata.locks": "bleepstore.testing.metadata.object_lock_tests",
    "bleepstore.testing.metadata.native": "bleepstore.testing.metadata.native_layout_tests",
    "bleepstore.testing.metadata.objects": "bleepstore.testing.metadata.object_tests",
    "bleepstore.testing.metadata.races": "bleepstore.testing.metadata.race_tests",
    "bleepstore.testing.metadata.store": "bleepstore.testing.metadata.kit_store",
    "bleepstore.testing.metadata.upkeep": "bleepstore.testing.metadata.upkeep_tests",
    "bleepstore.testing.metadata.uploads": "bleepstore.testing.metadata.upload_tests",
    "bleepstore.testing.metadata.usage": "bleepstore.testing.metadata.usage_tests",
    "bleepstore.testing.metadata.versions": "bleepstore.testing.metadata.version_tests",
    "bleepstore.testing.s3.areas.locks": "bleepstore.testing.s3.areas.object_locks",
}
RENAMED_MEMBERS = {
    "bleepstore.sqlite.checksums.seal_filling": {
        "FillSeals": "FillChecksums",
        "fill_seals": "fill_checksums",
    },
    "bleepstore.sqlite.checksums.seals": {
        "attach_empty_seals": "attach_empty_checksums",
        "begin_seals": "begin_checksums",
        "has_seal_tables": "has_checksum_tables",
        "keep_seals": "maintain_checksums",
        "sealed_tables": "checksummed_tables",
    },
    "bleepstore.sqlite.ddl.seal_tables": {
        "SEALED": "CHECKSUMMED",
        "Sealed": "CoveredColumns",
        "seal": "row_checksum",
        "seal_statements": "checksum_table_statements",
    },
    "bleepstore.sqlite.salvaging.stored_seals": {
        "Seal": "StoredChecksum",
        "StoredSeals": "StoredChecksums",
    },
}
"""The names that changed together with the name of their module."""


class RenamedModules:
    """A finder and loader. It does not inherit from ``importlib.abc``, which imports 20 modules."""

    def find_spec(self, fullname: str, path: object, target: ModuleType | None = None) -> ModuleSpec | None:
        return ModuleSpec(fullname, self) if fullname in RENAMED else None  # type: ignore[arg-type]

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        present = importlib.import_module(RENAMED[module.__name__])
        for old, new in RENAMED_MEMBERS.get(module.__name__, {}).items():
            setattr(present, old, getattr(present, new))
        # The import system returns what ``sys.modules`` holds after this call.
        sys.modules[module.__name__] = present


def publish_classes(package: str) -> None:
    """Name the classes of its submodules after a package that was one module, for pickles and messages."""
    for value in vars(sys.modules[package]).values():
        if isinstance(value, type) and value.__module__.startswith(f"{package}."):
            value.__module__ = package


def install() -> None:
    if not any(isinstance(finder, RenamedModules) for finder in sys.meta_path):
        sys.meta_path.append(RenamedModules())
