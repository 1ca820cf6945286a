"""The stores of ``cluster_stores`` and their backups lose nothing in an upgrade."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from tests.release.releases.checksum_stores import FILE_SIZE
from tests.release.releases.cluster_stores import ClusterStores, start, wait_for_readiness
from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.snapshot_stores import folder_facts, snapshot_facts
from tests.release.releases.store_facts import ask
from tests.support.cluster.cluster_nodes import client
from tests.support.commands import run, run_command
from tests.support.releases.store_clients import body
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

NEW = body("new", FILE_SIZE)


@pytest.fixture
def stores(tmp_path: Path) -> ClusterStores:
    return ClusterStores(tmp_path)


def content(node: ServerProcess, key: str) -> bytes:
    return client(node).get_object(Bucket="photos", Key=key)["Body"].read()


@pytest.mark.system
def test_node_that_was_behind_catches_up_and_the_cluster_survives_the_loss_of_another(stores):
    recorded = stores.manifest["cluster"]
    with stores.cluster("node-1", "node-2", "node-3") as (first, second, third):
        # Some files are on node-1 only because it has healed node-3.
        start(first, third)
        assert stores.layout("node-1", "node-3") == recorded["layout"]
        assert_unchanged(recorded["state"], snapshot_facts(third.url), at_least=1000)

        start(second)
        assert stores.layout("node-1", "node-2", "node-3") == recorded["layout"]
        assert_unchanged(recorded["state"], snapshot_facts(first.url), at_least=1000)
        wait_for(lambda: set(map(stores.copies_of, recorded["files"])) == {2}, "two copies of each file")

        first.stop()
        stores.layout("node-2", "node-3")
        assert_unchanged(recorded["state"], snapshot_facts(second.url), at_least=1000)
        client(third).put_object(Bucket="photos", Key="new", Body=NEW)
        assert content(second, "new") == NEW

        s3 = client(second)
        upload = {"Bucket": "photos", "Key": "unfinished", "UploadId": recorded["upload"]}
        part = {"PartNumber": 1, "ETag": s3.list_parts(**upload)["Parts"][0]["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        assert content(second, "unfinished") == body("unfinished", FILE_SIZE)


@pytest.mark.system
def test_two_nodes_keep_their_roles_at_swapped_addresses(stores):
    recorded = stores.manifest["pair"]
    # A new cluster would keep its log on the node with the first address.
    with stores.cluster("client", "keeper") as (other, keeper):
        start(keeper, other)
        assert stores.layout("keeper", "client") == recorded["layout"]
        for node in (keeper, other):
            assert_unchanged(recorded["state"], snapshot_facts(node.url), at_least=100)
        client(other).put_object(Bucket="photos", Key="new", Body=NEW)
        assert content(keeper, "new") == NEW
    assert any(stores.folder.glob("keeper/metadata.db-log/*/jetstream"))
    assert not any(stores.folder.glob("client/metadata.db-log/*/jetstream"))


@pytest.mark.system
def test_node_that_has_left_is_found_in_the_default_directory_and_founds_a_cluster(stores):
    with stores.cluster("left") as [node]:
        node.settings["metadata"]["sqlite"] = {"path": "elsewhere/metadata.db"}
        (stores.folder / "left.yaml").write_text(json.dumps(node.settings))
        node.arguments = ("serve", "--config", "left.yaml", "--port", "0", "--workers", "1")
        node.prelude = f"import os; os.chdir({str(stores.folder)!r})"
        start(node)
        assert_unchanged(stores.manifest["pair"]["state"], snapshot_facts(node.url), at_least=100)


def test_backups_of_the_cluster_are_listed_and_checked(stores):
    listed = json.loads(run_command("backups", "list", *stores.target, "--json").stdout)
    assert_unchanged({"backups": stores.manifest["cluster"]["backups"]}, listed, at_least=10)
    run("backups", "check", *stores.target)


@pytest.mark.parametrize(("number", "state"), [(1, "early state"), (2, "state")])
def test_backup_of_the_cluster_is_restored_as_a_single_server(stores, number, state):
    run("restore", stores.folder / "restored", *stores.target, "--number", number, "--verify")
    with stores.serving("restored", "single.yaml") as server:
        assert_unchanged(stores.manifest["cluster"][state], snapshot_facts(server.url), at_least=1000)


@pytest.mark.parametrize("store", ["state", "restored"])
def test_recorded_exclusions_apply_without_the_setting(stores, store):
    if store == "restored":
        run("restore", stores.folder / "restored", stores.folder / "state-backup")
        shutil.copy(stores.folder / "state.key", stores.folder / "restored.key")
    with stores.serving(store, "folder.yaml") as server:
        assert_unchanged(stores.manifest["folder"], folder_facts(server.url), at_least=100)
        for key in ("private/diary.txt", "a.tmp"):
            assert ask(server.s3, "get_object", Bucket="files", Key=key)["status"] in (403, 404)
        assert ask(server.s3, "get_object", Bucket="files", Key="drafts/plan.txt")["status"] == 200


def test_lifted_exclusion_brings_back_an_object_with_its_tags(stores):
    with stores.serving("state", "lifting.yaml") as server:
        tags = server.s3.get_object_tagging(Bucket="files", Key="private/diary.txt")["TagSet"]
    assert tags == [{"Key": "from", "Value": "s3"}]
    warnings = "\n".join(server.log_lines("WARNING"))
    assert "!typo" in warnings
    assert "!drafts" not in warnings  # the store remembers that 0.7 lifted it


@pytest.mark.system
def test_delete_removes_only_the_empty_folder_with_a_valid_note(stores):
    stores.renew_note("files/made")
    with stores.serving("state", "folder.yaml") as server:
        wait_for_readiness(server)
        for name in ("made", "made-elsewhere", "own"):
            server.s3.delete_object(Bucket="files", Key=f"{name}/file")
    bucket = stores.folder / "my-share/files"
    assert not (bucket / "made").exists()
    assert (bucket / "made-elsewhere").exists()
    assert (bucket / "own").exists()


def test_check_notices_a_deleted_file_of_the_backups(stores):
    max(stores.folder.glob("target/blobs/*/*")).unlink()
    run("backups", "check", *stores.target, status=1)
