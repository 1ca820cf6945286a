"""The version of the plugin API in which BleepStore took the name of each metric.

Many metrics exist only in some modes, so no test can list them all. A metric that is missing here is
therefore newer than every plugin, and can never displace the metric of one.
"""

from __future__ import annotations

ADDED = {
    # These are at least as old as the hook for metrics.
    (1, 0): """
        bucket_bytes bucket_max_bytes bucket_max_objects bucket_objects bucket_part_bytes bucket_parts
        damaged_reads disk_drain_progress_ratio disk_free_bytes disk_present disk_size_bytes disk_state
        dropped_log_lines filter_received_bytes filter_requests filter_sent_bytes info lifecycle_actions
        metadata_database_bytes metadata_disk_bytes metadata_disk_free_bytes metadata_feature_level
        metadata_lag_entries metadata_log_bytes metadata_members metadata_members_in_service
        metadata_queued_commands problems received_bytes replication_failed_versions replication_lag_seconds
        replication_last_error_timestamp_seconds replication_pending_versions replication_target_up
        replication_walking requests sent_bytes storage_backed_up_timestamp_seconds storage_disk_bytes
        storage_disk_free_bytes storage_files_counted storage_files_passed_over storage_files_to_move
        storage_files_with_too_few_copies storage_files_without_copy storage_labels
        storage_repair_left_seconds storage_scrubbed_timestamp_seconds target_dropped_events
        target_lag_seconds target_messages target_waiting_events
    """,
    (2, 6): """
        backup_target_checked_timestamp_seconds backup_target_current_timestamp_seconds backup_target_failed
        backup_target_newest_timestamp_seconds backup_target_pause_seconds backup_target_running
        backup_timestamp_seconds bucket_snapshot_bytes bucket_snapshot_objects bucket_snapshots protected
        storage_direct_writes
    """,
    (2, 7): "metadata_checksum_progress_ratio",
}
"""The names of families, without ``bleepstore_``."""


def metrics_of(version: tuple[int, int]) -> set[str]:
    """The names of the built-in families that a plugin for this version cannot have."""
    return {f"bleepstore_{name}" for added in ADDED if added <= version for name in ADDED[added].split()}
