"""The stores of ``checksum_stores`` and their backups lose nothing in an upgrade."""

from __future__ import annotations

import json
from pathlib import Path

import httpx
import pytest

from tests.release.releases.checksum_stores import FILE_SIZE, ChecksumStores
from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.snapshot_stores import dialect_facts, folder_facts
from tests.release.releases.store_facts import ask
from tests.support.commands import run, run_command
from tests.support.releases.archives import LAST_RELEASE, feature_level_of
from tests.support.releases.release_code import environment_of
from tests.support.releases.store_clients import admin, body
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for


@pytest.fixture
def stores(tmp_path: Path) -> ChecksumStores:
    return ChecksumStores(tmp_path)


def content(server: ServerProcess, bucket: str, key: str) -> bytes:
    return server.s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def get_anonymously(server: ServerProcess, path: str) -> httpx.Response:
    return httpx.get(server.url + path, timeout=PATIENCE, trust_env=False)


def test_store_reads_the_same_after_an_upgrade_and_the_way_back(stores, tmp_path):
    level = feature_level_of(stores.folder / "data/metadata.db")
    for code in ({}, environment_of(LAST_RELEASE, tmp_path / "code")):
        with stores.serving("data", code=code) as server:
            assert_unchanged(stores.manifest["backups"]["4"], stores.data_facts(server.url), at_least=1000)
    run("scrub", stores.folder / "data")
    assert feature_level_of(stores.folder / "data/metadata.db") == level


def test_row_that_was_damaged_before_the_upgrade_is_not_served(stores):
    """A release that changes the form of the checksums must compare the old ones first."""
    stores.change_row(
        "data", "UPDATE current SET modified = modified + 4096 WHERE key = CAST('added' AS BLOB)"
    )
    with stores.serving("data") as server:
        statuses = [
            ask(server.s3, "get_object", Bucket="photos", Key=key)["status"] for key in ("added", "kept")
        ]
    assert statuses == [500, 200]


def test_rows_can_be_changed_while_default_class_and_lock_still_apply(stores):
    with stores.serving("data") as server:
        s3 = server.s3
        upload = {
            "Bucket": "tiered",
            "Key": "unfinished",
            "UploadId": stores.manifest["uploads"]["unfinished"],
        }
        last_part = {"PartNumber": 4, "ETag": s3.list_parts(**upload)["Parts"][-1]["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [last_part]})
        assert content(server, "tiered", "unfinished") == body("unfinished 4", FILE_SIZE + 4)

        s3.copy_object(Bucket="tiered", Key="new", CopySource="photos/mended")
        for key in ("new", "unfinished"):
            assert s3.head_object(Bucket="tiered", Key=key)["StorageClass"] == "INTELLIGENT_TIERING"

        for bucket, status in (("tiered", 204), ("photos", 204), ("versioned", 204), ("locked", 403)):
            for entry in s3.list_object_versions(Bucket=bucket)["Versions"]:
                version = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
                assert ask(s3, "delete_object", **version)["status"] == status
        assert content(server, "fork-of-tiered", "default") == body("default", FILE_SIZE)
    run("scrub", stores.folder / "data")


def test_remaining_rows_get_their_checksums(stores):
    with stores.serving("half", "plain.yaml") as server:
        assert_unchanged(stores.manifest["half"], dialect_facts(server.url), at_least=300)
        finished = "\nbleepstore_metadata_checksum_progress_ratio 1"
        wait_for(lambda: finished in get_anonymously(server, "/_bleepstore/metrics").text, "the checksums")
    run("scrub", stores.folder / "half")


def test_backups_are_listed_searched_and_checked(stores):
    listed = json.loads(run_command("backups", "list", *stores.target, "--json").stdout)
    search = run_command("backups", "find", "s3://photos/", stores.folder / "data", *stores.target, "--json")
    lines = map(json.loads, search.stdout.splitlines())
    states = {f"{line['key']} {line['number']}": line for line in lines if line["type"] == "state"}
    facts = {"list": listed["backups"], "strays": listed["stray_files"], "states": states}
    assert_unchanged(stores.manifest["target"], facts, at_least=50)
    run("backups", "check", *stores.target, "--number", 4)


@pytest.mark.parametrize("number", ["1", "3", "4"])
def test_backup_is_restored_with_only_its_target_and_key(stores, number):
    run("restore", stores.folder / "restored", *stores.target, "--number", number, "--verify")
    text = (stores.folder / "source.yaml").read_text()
    (stores.folder / "restored.yaml").write_text(text.replace('"root.key"', '"restored.root.key"'))
    with stores.serving("restored", "restored.yaml") as server:
        assert_unchanged(stores.manifest["backups"][number], stores.data_facts(server.url), at_least=1000)


def test_objects_come_back_and_backups_continue_after_the_removed_one(stores):
    (stores.folder / "target/points/0000000077").unlink()  # the stray file would stop the removal of backups
    data = stores.folder / "data"
    configuration = ("--config", stores.folder / "source.yaml")
    with stores.serving("data") as server:
        run("backups", "get", "s3://photos/deleted", data, *stores.target, *configuration)
        assert content(server, "photos", "deleted") == body("deleted", FILE_SIZE)
        run("backup", data, *stores.target, *configuration, "--take-over")
        run("backups", "check", data, *stores.target)

        from_first = ("--number", 1, "--overwrite")
        run("backups", "get", "s3://photos/replaced", data, *stores.target, *configuration, *from_first)
        assert content(server, "photos", "replaced") == body("replaced", FILE_SIZE)
        run("backup", data, *stores.target, *configuration)
        run("backups", "check", data, *stores.target)
    listed = json.loads(run("backups", "list", *stores.target, "--json"))["backups"]
    # Backup 3 may have expired. Only the recorded loss keeps backup 1, because the totals have grown.
    assert {backup["number"] for backup in listed} - {3} == {1, 4, 6, 7}


@pytest.mark.parametrize("marks", ["both", "row", "file"])
def test_trial_stays_one_with_either_mark_and_makes_no_backup(stores, marks):
    if marks == "row":
        (stores.folder / "trial/metadata.db.trial").unlink()
    if marks == "file":
        stores.change_row("trial", "DELETE FROM notes WHERE name = 'trial'")
    with stores.serving("trial") as server:
        assert admin(server.url, "GET", "/status")["trial"]
        if marks == "both":
            assert_unchanged(stores.manifest["backups"]["4"], stores.data_facts(server.url), at_least=1000)
    options = ("--config", stores.folder / "source.yaml", "--take-over")
    assert "trial" in run("backup", stores.folder / "trial", *stores.target, *options, status=2)


def test_folder_is_served_at_its_new_place_and_an_excluded_object_keeps_its_metadata(stores):
    with stores.serving("state", "folder.yaml") as server:
        assert_unchanged(stores.manifest["folder"], folder_facts(server.url), at_least=200)
        assert server.s3.head_object(Bucket="pictures", Key="edited.txt")["Metadata"] == {}
        server.s3.rename_object(Bucket="pictures", Key="again.jpg", RenameSource="Best%20of/renamed.jpg")
    assert (stores.folder / "Pictures/again.jpg").read_bytes() == body("upload.jpg", FILE_SIZE)
    run("rescan", stores.folder / "state", "--verify")

    # A recorded name stays excluded until the configuration lifts it.
    with stores.serving("state", "whole-folder.yaml") as server:
        wait_for(lambda: get_anonymously(server, "/_bleepstore/health/ready").is_success, "the first scan")
        hidden = ask(server.s3, "get_object", Bucket="pictures", Key="private/diary.txt")
        assert hidden["status"] in (403, 404)
        assert get_anonymously(server, "/pictures/private/diary.txt").status_code in (403, 404)
        assert server.s3.list_objects_v2(Bucket="pictures", Prefix="private")["KeyCount"] == 0

    configuration = stores.folder / "whole-folder.yaml"
    settings = json.loads(configuration.read_text())
    settings["storage"]["files"]["exclude"] = ["!private"]
    configuration.write_text(json.dumps(settings))
    with stores.serving("state", "whole-folder.yaml") as server:
        tags = server.s3.get_object_tagging(Bucket="pictures", Key="private/diary.txt")["TagSet"]
        assert tags == [{"Key": "from", "Value": "s3"}]
        reply = get_anonymously(server, "/pictures/private/diary.txt")
        assert reply.status_code == 200
        assert reply.content == body("private/diary.txt", 100)


def test_comparison_notices_a_deleted_file_of_the_folder(stores):
    (stores.folder / "Pictures/Best of/renamed.jpg").unlink()
    with stores.serving("state", "folder.yaml") as server, pytest.raises(AssertionError, match="renamed"):
        assert_unchanged(stores.manifest["folder"], folder_facts(server.url), at_least=200)
