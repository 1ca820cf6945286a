"""The store of ``two_disk_store`` loses nothing in an upgrade, a restore, a drain and a salvage."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.two_disk_store import (
    TwoDiskStore,
    assert_late_objects,
    rights,
    stored_facts,
)
from tests.support.commands import run
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for


@pytest.fixture
def store(tmp_path: Path) -> TwoDiskStore:
    return TwoDiskStore(tmp_path)


def assert_reads_the_same(store: TwoDiskStore, server: ServerProcess) -> None:
    assert_unchanged(store.manifest, stored_facts(server), at_least=1000)


def test_store_reads_the_same_after_an_upgrade(store: TwoDiskStore) -> None:
    level = feature_level_of(store.data / "metadata.db")
    assert "disk2" in run("disks", store.data)
    with store.serving(store.data) as server:
        assert_reads_the_same(store, server)
        assert_late_objects(server)
    run("scrub", store.data)
    assert feature_level_of(store.data / "metadata.db") == level


def test_last_release_reads_the_store_after_a_start_of_this_one(store: TwoDiskStore, tmp_path: Path) -> None:
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with store.serving(store.data):
        pass
    with store.serving(store.data, code) as server:
        assert_reads_the_same(store, server)
        assert_late_objects(server)


def test_restored_backup_reads_the_same(store: TwoDiskStore) -> None:
    restored = store.restore_backup()
    with store.serving(restored) as server:
        assert_reads_the_same(store, server)
    run("scrub", restored)


def test_start_applies_a_changed_user_and_keeps_a_removed_user(store: TwoDiskStore) -> None:
    settings = json.loads(store.configuration.read_text())
    settings["users"] = [{**settings["users"][0], "rights": ["read-only:versioned"]}]
    store.configuration.write_text(json.dumps(settings))
    with store.serving(store.restore_backup()) as server:
        wait_for(lambda: rights(server, "file-app")[2] == "ok", "the new right")
        assert rights(server, "file-app") == ["AccessDenied", "AccessDenied", "ok"]
        assert rights(server, "file-alice") == store.manifest["rights"]["file-alice"]


def test_store_reads_the_same_after_a_drain_of_its_second_disk(store: TwoDiskStore) -> None:
    store.remove_second_disk()
    with store.serving(store.data) as server:
        assert_reads_the_same(store, server)
        assert_late_objects(server)


def test_salvage_after_a_drain_names_and_decrypts_files_by_their_labels(store: TwoDiskStore) -> None:
    if not store.has_labels:
        pytest.skip("the temporary folder does not support extended attributes")
    store.remove_second_disk()
    for name in ("metadata.db", "metadata.db-wal"):
        (store.data / name).unlink(missing_ok=True)
    with store.serving(store.salvage()) as server:
        assert_late_objects(server, "lost-and-found", "late/")


def test_comparison_and_scrub_report_a_deleted_file_of_the_second_disk(store: TwoDiskStore) -> None:
    file = min(store.disk.glob("blobs/*/*"))
    file.unlink()
    with store.serving(store.data) as server, pytest.raises(AssertionError, match="200 became 500"):
        assert_reads_the_same(store, server)
    assert file.name in run("scrub", store.data, status=1)
