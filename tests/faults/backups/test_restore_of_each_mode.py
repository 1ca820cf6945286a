"""Restores from a URL for a gateway, a served folder and a node of a cluster."""

import json
import shlex
import shutil

import pytest

from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.target_kinds import BUCKET, NO_METADATA_SERVICE, kinds
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run
from tests.support.emulators import aws
from tests.support.encryption import content
from tests.support.server import ServerProcess

BODY = content(100_000)


def fill_and_back_up(server, store):
    """Returns the arguments that name the target."""
    words = (store.url, "--key-file", store.key)
    try:
        server.start().s3.create_bucket(Bucket="photos")
        server.s3.put_object(Bucket="photos", Key="a", Body=BODY, Tagging="a=b")
        server.run("backup", then=words)
    finally:
        server.stop()
    shutil.rmtree(server.data)
    return words


def check_object(server):
    try:
        assert server.start().read("photos", "a") == BODY
        assert server.tags("photos", "a") == {"a": "b"}
    finally:
        server.kill()


@pytest.mark.parametrize("service", kinds("bleepstore", ci=("bleepstore",)), indirect=True)
def test_gateway_is_restored_only_with_its_configuration(service, store, tmp_path):
    section = {"bucket": BUCKET, "endpoint_url": service.endpoint, "region": "us-east-1"}
    settings = {"storage": {"backend": "aws", "aws": section}}
    server = ServerProcess(tmp_path / "gateway", settings=settings, environ=aws.KEYS | NO_METADATA_SERVICE)
    words = fill_and_back_up(server, SavedStore(tmp_path / "saved"))
    assert "pass its configuration" in run("restore", server.data, *words, status=2)
    assert "contains only the metadata" in run("export", words[0], tmp_path / "out", *words[1:], status=2)
    store.back_up()
    other = (store.url, "--key-file", store.key)
    assert "storage.backend: local" in server.run("restore", then=other, status=2)
    assert not server.data.exists()
    output = server.run("restore", then=(*words, "--verify"))
    assert "will rescan" in output
    assert "--verify checked no objects" in output
    assert "contain only metadata" in server.run("restore", then=(*words, "--missing"), status=2)
    check_object(server)


def test_served_folder_is_restored_without_a_configuration(tmp_path):
    (served := tmp_path / "served").mkdir()
    server = ServerProcess(
        tmp_path, settings={"storage": {"backend": "files", "files": {"path": str(served)}}}
    )
    words = fill_and_back_up(server, SavedStore(tmp_path / "saved"))
    assert "is inside the served folder" in run("restore", served / "photos/new", *words, status=2)
    command = shlex.split(json.loads(run("restore", server.data, *words, "--json"))["start_command"])
    assert command[1:] == ["serve", str(server.data), "--files", str(served)]
    check_object(server)


@pytest.mark.system
def test_node_brings_back_a_file_that_all_nodes_have_lost(tmp_path):
    store = SavedStore(tmp_path / "store")
    words = (store.url, "--key-file", store.key)
    with running(tmp_path, None) as nodes:
        nodes[0].s3.create_bucket(Bucket="photos")
        nodes[0].s3.put_object(Bucket="photos", Key="a", Body=BODY)
        nodes[0].run("backup", then=words)
        run("export", words[0], tmp_path / "out", *words[1:], "--config", nodes[0].configure())
        assert (tmp_path / "out/photos/a").read_bytes() == BODY
        for file in [file for node in nodes for file in node.data.glob("objects/blobs/*/*")]:
            file.unlink()
        assert "1 file restored" in nodes[1].run("restore", then=(*words, "--missing"))
        assert nodes[2].read("photos", "a") == BODY
