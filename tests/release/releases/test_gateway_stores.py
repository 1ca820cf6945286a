"""The gateways of ``gateway_stores`` and the backups of metadata lose nothing in an upgrade."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.release.releases.checksum_stores import FILE_SIZE
from tests.release.releases.fact_comparison import assert_unchanged
from tests.release.releases.gateway_stores import GatewayStores, assert_upload_completes
from tests.release.releases.snapshot_stores import folder_facts, snapshot_facts
from tests.release.releases.store_facts import ask
from tests.support.releases.store_clients import body
from tests.support.server import ServerProcess

FOREIGN = body("foreign", FILE_SIZE)
"""Another program wrote this object directly to the cloud."""


@pytest.fixture
def stores(tmp_path: Path) -> GatewayStores:
    return GatewayStores(tmp_path)


@pytest.fixture
def cloud(stores: GatewayStores) -> Iterator[ServerProcess]:
    with stores.cloud() as server:
        yield server


def marker(cloud: ServerProcess, prefix: str) -> dict[str, Any]:
    return dict(json.loads(cloud.read("cloud", f"{prefix}/.bleepstore/store")))


def keys_below(cloud: ServerProcess, prefix: str) -> list[str]:
    return [key for key in cloud.keys("cloud") if key.startswith(prefix)]


def test_served_bucket_keeps_its_objects_and_completes_an_upload(stores, cloud):
    recorded = stores.manifest["served"]
    with stores.serving("served", "served.yaml") as server:
        assert_unchanged(recorded["state"], folder_facts(server.url), at_least=300)
        assert_upload_completes(server, "exports")
    assert "served/unfinished" in cloud.keys("cloud")
    assert marker(cloud, "served")["store"] == recorded["marker"]["store"]
    assert marker(cloud, "served")["version"] == recorded["marker"]["version"]


def test_served_object_loses_its_tags_when_another_program_replaces_it(stores, cloud):
    with stores.serving("served", "served.yaml") as server:
        cloud.s3.put_object(Bucket="cloud", Key="served/tagged", Body=b"replaced")
        assert server.read("exports", "tagged") == b"replaced"
        assert server.tags("exports", "tagged") == {}


def test_export_finds_the_url_of_a_served_bucket_without_a_configuration(stores, cloud):
    exported = stores.folder / "exported"
    output = stores.run("export", stores.folder / "served", exported, status=1)
    assert "not/./served" in output  # this key is not served, which causes the exit status
    assert (exported / "exports/foreign").read_bytes() == FOREIGN


@pytest.mark.parametrize(
    "aws",
    [
        pytest.param({"prefix": "watched", "as_bucket": "exports"}, id="url"),
        pytest.param({"prefix": "served", "as_bucket": "other"}, id="name"),
        pytest.param({"prefix": "served"}, id="mode"),
    ],
)
def test_served_bucket_refuses_settings_that_differ_from_its_record(stores, cloud, aws):
    settings = stores.settings_of("served.yaml")
    settings["storage"]["aws"] = {"bucket": "cloud", **aws}
    output = stores.refusal("served", stores.write_configuration(settings))
    assert "s3://cloud/served" in output
    assert "exports" in output


@pytest.mark.parametrize(("store", "prefix"), [("served", "served"), ("gateway", "many")])
def test_marker_keeps_a_second_store_out(stores, cloud, store, prefix):
    owner = stores.manifest[store]["marker"]["store"]
    assert owner in stores.refusal("second", f"{store}.yaml")
    assert marker(cloud, prefix)["store"] == owner


def test_read_only_bucket_keeps_its_objects_and_writes_nothing_to_the_cloud(stores, cloud):
    with stores.serving("watched", "watched.yaml") as server:
        assert_unchanged(stores.manifest["watched"], folder_facts(server.url), at_least=50)
        assert ask(server.s3, "delete_object", Bucket="watched", Key="foreign")["status"] == 403
    assert keys_below(cloud, "watched/") == ["watched/a b/ü", "watched/foreign"]


@pytest.mark.parametrize(
    ("store", "bucket"),
    [
        pytest.param("served", "exports", id="by its marker"),
        pytest.param("watched", "watched", id="by its objects"),
    ],
)
def test_served_bucket_recognizes_its_cloud_at_a_new_address(stores, cloud, store, bucket):
    stores.move_cloud(cloud.url)
    with stores.serving(store, f"{store}.yaml") as server:
        assert server.read(bucket, "foreign") == FOREIGN


def test_gateway_keeps_its_objects_completes_an_upload_and_deletes_an_escaped_key(stores, cloud):
    recorded = stores.manifest["gateway"]
    with stores.serving("gateway", "gateway.yaml") as server:
        assert_unchanged(recorded["state"], folder_facts(server.url), at_least=300)
        assert_upload_completes(server, "photos")
        before = keys_below(cloud, "many/photos/")
        server.s3.delete_object(Bucket="photos", Key="a/../b")
        assert len(keys_below(cloud, "many/photos/")) == len(before) - 1
    assert marker(cloud, "many")["store"] == recorded["marker"]["store"]


def test_gateway_without_its_configuration_is_not_opened_as_a_local_store(stores):
    assert "storage.backend" in stores.refusal("gateway", "plain.yaml")
    assert not (stores.folder / "gateway/objects").exists()


def test_backup_of_the_gateway_at_a_url_is_checked_and_restored(stores, cloud):
    backups = stores.backups_at("gateway-target")
    stores.run("backups", "check", *backups)
    stores.restore("gateway", *backups, "--config", stores.folder / "gateway.yaml")
    with stores.serving("restored", "gateway.yaml") as server:
        assert_unchanged(stores.manifest["gateway"]["state"], folder_facts(server.url), at_least=300)


def test_plain_backup_of_the_served_bucket_is_restored_with_its_url(stores, cloud):
    stores.restore("served", stores.folder / "served-backup")

    settings = stores.settings_of("served.yaml")
    settings["storage"]["aws"]["prefix"] = "watched"
    assert "s3://cloud/served" in stores.refusal("restored", stores.write_configuration(settings))

    with stores.serving("restored", "served.yaml") as server:
        assert_unchanged(stores.manifest["served"]["state"], folder_facts(server.url), at_least=300)


def test_store_on_a_generated_backend_keeps_its_objects(stores):
    stores.install_shelf()
    with stores.serving("shelf", "shelf.yaml") as server:
        assert_unchanged(stores.manifest["shelf"]["state"], snapshot_facts(server.url), at_least=300)


@pytest.mark.parametrize("place", ["folder", "url"])
def test_restored_metadata_of_a_generated_backend_keeps_a_newer_blob(stores, place):
    recorded = stores.manifest["shelf"]
    backups = {"folder": [stores.folder / "shelf-backup"], "url": stores.backups_at("shelf-target")}
    stores.install_shelf()
    stores.restore("shelf", *backups[place], "--config", stores.folder / "shelf.yaml")
    with stores.serving("restored", "shelf.yaml") as server:
        assert_unchanged(recorded["early state"], snapshot_facts(server.url), at_least=300)
        assert ask(server.s3, "head_object", Bucket="photos", Key="late")["status"] == 404
    assert stores.blob_names("shelf-blobs") == set(recorded["blobs"])
