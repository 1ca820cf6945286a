"""The stores of ``snapshot_stores`` and their backups lose nothing in an upgrade."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.snapshot_stores import (
    FILE_SIZE,
    SnapshotStores,
    dialect_facts,
    folder_facts,
    snapshot_facts,
    without_parts,
)
from tests.support.commands import run
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import body


@pytest.fixture
def stores(tmp_path: Path) -> SnapshotStores:
    return SnapshotStores(tmp_path)


def test_snapshots_and_forks_read_the_same_after_an_upgrade_and_the_way_back(stores, tmp_path):
    level = feature_level_of(stores.folder / "data/metadata.db")
    for code in ({}, environment_of(LAST_RELEASE, tmp_path / "code")):
        with stores.serving("data", code=code) as server:
            assert_unchanged(stores.manifest["backups"][-1], snapshot_facts(server.url), at_least=2000)
    run("scrub", stores.folder / "data")
    assert feature_level_of(stores.folder / "data/metadata.db") == level


def test_snapshot_is_forked_and_restored_and_a_fork_outlasts_its_source(stores):
    with stores.serving("data") as server:
        s3 = server.s3
        options = ("--config", stores.folder / "source.yaml", "--endpoint", server.url)
        run("fork", "photos@monday", "again", *options)
        tags = s3.get_object_tagging(Bucket="again", Key="deleted")["TagSet"]
        assert tags == [{"Key": "day", "Value": "monday"}]
        run("undo", "photos", "--snapshot", "monday", *options)
        for bucket in ("again", "photos"):
            for key in ("replaced", "deleted"):
                assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body(key, FILE_SIZE)
        for name in ("before", "after"):
            run("snapshot", "remove", "encrypted", name, "--yes", *options)
        for entry in s3.list_objects_v2(Bucket="encrypted")["Contents"]:
            s3.delete_object(Bucket="encrypted", Key=entry["Key"])
        fork = {"bucket fork-of-encrypted": stores.manifest["backups"][-1]["bucket fork-of-encrypted"]}
        assert_unchanged(fork, snapshot_facts(server.url), at_least=300)
    run("scrub", stores.folder / "data")


@pytest.mark.parametrize(("number", "option"), [(1, "--at"), (2, "--number"), (3, "--at")])
def test_backup_is_restored_with_only_its_target_and_key_and_continued(stores, number, option):
    listed = json.loads(run("backups", "list", *stores.target, "--json"))["backups"]
    assert_unchanged({"list": stores.manifest["list of backups"]}, {"list": listed}, at_least=9)
    (time,) = (backup["time"] for backup in listed if backup["number"] == number)
    restored = stores.folder / "restored"
    configuration = stores.folder / "restored.yaml"
    run("restore", restored, *stores.target, option, time if option == "--at" else number, "--verify")
    text = (stores.folder / "source.yaml").read_text()
    configuration.write_text(text.replace('"root.key"', '"restored.root.key"'))
    with stores.serving(restored.name, configuration.name) as server:
        assert_unchanged(stores.manifest["backups"][number - 1], snapshot_facts(server.url), at_least=1000)
        server.s3.put_object(Bucket="photos", Key="new", Body=body("new", FILE_SIZE))
    if number == 3:
        run("backup", restored, *stores.target, "--config", configuration, "--take-over")
        assert len(json.loads(run("backups", "list", *stores.target, "--json"))["backups"]) == 4
        run("backups", "check", *stores.target)


def test_store_keeps_minios_rules_without_the_setting(stores):
    with stores.serving("minio", "plain.yaml") as server:
        assert_unchanged(stores.manifest["minio"], dialect_facts(server.url), at_least=300)
    run("scrub", stores.folder / "minio")


@pytest.mark.parametrize("store", ["state", "restored"])
def test_folder_is_served_at_its_new_place_and_its_upload_is_completed(stores, store):
    if store == "restored":
        run("restore", stores.folder / store, stores.folder / "state-backup")
        shutil.copy(stores.folder / "state.key", stores.folder / "restored.key")
    with stores.serving(store, "folder.yaml") as server:
        assert_unchanged(without_parts(stores.manifest["folder"]), folder_facts(server.url), at_least=300)
        (upload,) = stores.manifest["folder"]["bucket docs"]["uploads"]["Uploads"]
        which = {"Bucket": "docs", "Key": upload["Key"], "UploadId": upload["UploadId"]}
        (part,) = server.s3.list_parts(**which)["Parts"]
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        server.s3.complete_multipart_upload(**which, MultipartUpload=parts)
    assert (stores.folder / "share/docs" / upload["Key"]).read_bytes() == body(upload["Key"], 3000)
    run("rescan", stores.folder / store, "--verify", "--config", stores.folder / "folder.yaml")


def test_check_reports_a_deleted_file_of_the_target(stores):
    min(stores.folder.glob("target/blobs/*/*")).unlink()
    run("backups", "check", *stores.target, status=1)
