"""The cluster and the local stores of ``gateway_stores`` lose nothing in an upgrade."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.release.releases.checksum_stores import FILE_SIZE
from tests.release.releases.cluster_stores import start
from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.gateway_stores import GatewayStores, assert_upload_completes, may_list, user_facts
from tests.release.releases.snapshot_stores import USER, anonymous_status, snapshot_facts
from tests.release.releases.store_facts import ask
from tests.support.cluster.cluster_nodes import client
from tests.support.releases.store_clients import body
from tests.support.waiting import wait_for

NEW = body("new", FILE_SIZE)
NODES = ("node-1", "node-2", "node-3")


@pytest.fixture
def stores(tmp_path: Path) -> GatewayStores:
    return GatewayStores(tmp_path)


@pytest.mark.system
def test_cluster_catches_up_survives_the_loss_of_a_node_and_keeps_the_name_of_its_log(stores):
    recorded = stores.manifest["cluster"]
    with stores.cluster(*NODES) as (first, second, third):
        start(first, third)
        assert stores.layout("node-1", "node-3") == recorded["layout"]
        assert_unchanged(recorded["state"], snapshot_facts(third.url), at_least=300)

        start(second)
        stores.layout(*NODES)
        wait_for(lambda: min(map(stores.copies_of, recorded["files"])) >= 2, "two copies of each file")

        first.stop()
        stores.layout("node-2", "node-3")
        assert_unchanged(recorded["state"], snapshot_facts(second.url), at_least=300)
        client(third).put_object(Bucket="photos", Key="new", Body=NEW)
        assert second.read("photos", "new") == NEW

    # In a rolling upgrade, the other nodes find the log by this name.
    for node in NODES:
        assert (stores.folder / node / "metadata.db-name").read_text().strip() == recorded["log name"]


def test_store_keeps_its_objects_and_users_and_scrub_finds_no_damage(stores):
    with stores.serving("data") as server:
        assert_unchanged(stores.manifest["data"], user_facts(server.url), at_least=500)
        assert_upload_completes(server, "photos")
    stores.run("scrub", stores.folder / "data")


def test_import_inherits_the_recorded_inline_limit(stores, tmp_path):
    (tmp_path / "files/imported").mkdir(parents=True)
    (tmp_path / "files/imported/file").write_bytes(NEW)
    before = stores.blob_names("data/objects")
    stores.run("import", stores.folder / "data", tmp_path / "files")
    # With the default limit, the object would be in the database.
    assert len(stores.blob_names("data/objects") - before) == 1


def test_rekey_needs_the_recorded_root_key_and_recognizes_it_at_another_path(stores):
    def rekey_with(key_file: str, *, status: int) -> str:
        settings = stores.settings_of("keyed.yaml")
        settings["encryption"]["root_key_file"] = key_file
        configuration = stores.folder / stores.write_configuration(settings)
        return stores.run("rekey", stores.folder / "keyed", "--config", configuration, status=status)

    stores.run("key", "create", stores.folder / "other.key")
    shutil.copy(stores.folder / "root.key", stores.folder / "moved.key")

    assert "encryption.root_key_file" in stores.run("rekey", stores.folder / "keyed", status=2)
    assert "encryption.root_key_file" in rekey_with("other.key", status=2)
    rekey_with("moved.key", status=0)
    with stores.serving("keyed", "keyed.yaml") as server:
        assert_unchanged(stores.manifest["keyed"], snapshot_facts(server.url), at_least=200)


def test_declared_users_keep_their_keys_and_permissions_without_their_entries(stores):
    with stores.serving("declared", "plain.yaml") as server:
        assert user_facts(server.url)["rights"] == stores.manifest["declared"]["rights"]


def test_unchanged_entries_undo_no_change_that_was_made_through_the_api(stores):
    with stores.serving("declared", "declared.yaml") as server:
        assert_unchanged(stores.manifest["declared"], user_facts(server.url), at_least=300)


def test_changed_entries_apply_only_their_differences(stores):
    new_keys = ("app", "new-secret-of-app")
    settings = stores.settings_of("declared.yaml")
    settings["users"][0] |= {"secret_key": new_keys[1], "rights": ["read-write:lake"]}
    settings["buckets"][1]["site"]["public"] = "off"
    recorded_cors = stores.manifest["declared"]["bucket site"]["get_bucket_cors"]["CORSRules"]

    with stores.serving("declared", stores.write_configuration(settings)) as server:
        wait_for(lambda: may_list(server.url, new_keys, "lake"), "the new secret key")
        assert not may_list(server.url, USER, "lake")
        assert not may_list(server.url, new_keys, "reports")
        assert anonymous_status(f"{server.url}/site/file") == 403
        # This permission and these rules were set through the API.
        assert may_list(server.url, new_keys, "site")
        assert server.s3.get_bucket_cors(Bucket="site")["CORSRules"] == recorded_cors


def test_objects_that_were_encrypted_without_a_root_key_need_none(stores):
    with stores.serving("keyless") as server:
        assert_unchanged(stores.manifest["keyless"], snapshot_facts(server.url), at_least=200)


def test_keyless_store_keeps_its_objects_with_a_new_root_key_and_needs_it_after_rekey(stores):
    recorded = stores.manifest["keyless"]
    del recorded["bucket secrets"]["get_bucket_encryption"]  # a root key gives each bucket a default
    with stores.serving("keyless", "keyed.yaml") as server:
        assert_unchanged(recorded, snapshot_facts(server.url), at_least=200)
        assert_upload_completes(server, "secrets")

    stores.run("rekey", stores.folder / "keyless", "--config", stores.folder / "keyed.yaml")
    with stores.serving("keyless", "keyed.yaml") as server:
        assert server.read("secrets", "small") == body("small", 100)
        assert server.read("secrets", "file") == body("file", FILE_SIZE)

    with stores.serving("keyless", "plain.yaml") as server:
        assert ask(server.s3, "get_object", Bucket="secrets", Key="file")["status"] != 200
