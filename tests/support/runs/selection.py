"""Sets the markers ``slow`` and ``repeated``, by which the Makefile selects tests. pytest alone runs all.

``slow``: `make test-slow` runs it instead of `make test`. CI runs both.
``repeated``: the second run of a test, with ``server.http: asgi``. Only `make test-asgi` runs it.
"""

from __future__ import annotations

from pathlib import Path

import pytest

SLOW = (
    # Servers that are killed, damaged or made to wait.
    "tests/faults/durability/",
    "tests/faults/salvage/",
    "tests/access/shares/",
    "tests/faults/status/",
    "tests/support/runs/test_deadlines.py",
    "tests/access/shares/test_shared_reads.py",
    "tests/faults/durability/test_standstills.py",
    "tests/protocol/connections/test_upload_memory.py",
    "tests/faults/durability/test_whole_system.py",
    # Background work, with one or two servers for each test.
    "tests/access/encryption/",
    "tests/features/jobs/",
    "tests/features/notifications/",
    "tests/features/replication/",
    # Earlier releases.
    "tests/release/releases/",
    # Generated cases.
    "tests/features/model/test_mixed_features.py",
    "tests/access/iam/test_generated_policies.py",
    "core/tests/s3/test_single_permission.py",
    # The kits, for further backends and engines.
    "core/tests/testing/test_memory_native.py",
    "plugins/backend-gcp/tests/test_contract.py",
    "plugins/backend-gcp/tests/test_memory.py",
    "plugins/metadata-raft/tests/test_engine.py",
)
"""Files and folders."""
QUICK = (
    "tests/faults/durability/test_power_cut_states.py",
    "tests/access/encryption/test_bucket_encryption.py",
    "tests/access/encryption/test_customer_keys.py",
    "tests/access/encryption/test_encrypted_objects.py",
    "tests/features/jobs/test_job_operations.py",
    "tests/features/notifications/test_target_sources.py",
    "tests/release/releases/test_release_interfaces.py",
    "tests/features/replication/test_copied_versions.py",
    "tests/faults/salvage/test_salvaged_rows.py",
    "tests/access/shares/test_shared_limits.py",
    "tests/faults/status/test_problem_list.py",
)
"""Files of slow folders that stay in `make test`, so that it covers each part."""
ALSO_ASGI = (
    "core/tests/http/test_entry.py",
    "core/tests/http/test_smuggling.py",
    "tests/protocol/wire/test_chunked_uploads.py",
    "tests/protocol/wire/test_plus_in_paths.py",
    "tests/protocol/wire/test_splitting.py",
)
"""These always run both ways. They test what ASGI passes on differently: bodies, paths and headers."""
BOTH_WAYS = {"tests/protocol/wire/": "server", "core/tests/http/": "serve"}
"""Folders, and their fixture that has the parameter "asgi"."""


def is_slow(file: str) -> bool:
    return file.startswith(SLOW) and file not in QUICK


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers", "slow: `make test-slow` runs it; set by tests/support/runs/selection.py"
    )
    config.addinivalue_line("markers", "repeated: a second run through ASGI; `make test-asgi` runs it")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """`make test` and `make test-slow` do not import the modules of each other."""
    if not collection_path.match("test_*.py") or not collection_path.is_relative_to(config.rootpath):
        return None
    other = (
        "not slow and " if is_slow(collection_path.relative_to(config.rootpath).as_posix()) else "slow and "
    )
    return config.option.markexpr.startswith(other) or None


def pytest_itemcollected(item: pytest.Item) -> None:
    file = item.nodeid.partition("::")[0]
    if is_slow(file):
        item.add_marker(pytest.mark.slow)
    elif item.get_closest_marker("slow"):
        raise pytest.UsageError(
            f"{file}: instead of the marker `slow`, list it in tests/support/runs/selection.py"
        )
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    for folder, fixture in BOTH_WAYS.items():
        if file.startswith(folder) and file not in ALSO_ASGI and parameters.get(fixture) == "asgi":
            item.add_marker(pytest.mark.repeated)
