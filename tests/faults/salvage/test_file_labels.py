"""Each new file records the object that it was written for."""

import base64
import json
import subprocess
import sys

import pytest
import urllib3
from bleepstore.objects.labels import DEFAULT_TYPE, Label, parse_label
from bleepstore_backend_local.blobs.label_attribute import read_label

from tests.support.accounts import FIRST
from tests.support.encryption import MIB, MODES, content, encrypting_server, upload_in_parts
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of, runs_release
from tests.support.releases.store_clients import client
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

LARGE = content(70_000)
"""The content is too large for the database."""


def labels_in(folder) -> list[Label | None]:
    """The labels of all files of a store or a backup, the oldest first."""
    files = sorted(folder.glob("objects/blobs/*/*"), key=lambda path: path.name)
    return [parse_label(read_label(path, path.name) or b"") for path in files]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = encrypting_server(tmp_path_factory.mktemp("labels"))
    try:
        server.start().s3.create_bucket(Bucket="photos")
        yield server
    finally:
        server.kill()


def labels_of(server, key):
    return [label for label in labels_in(server.directory / "data") if label.key == key]


@pytest.mark.parametrize("mode", ["plain", "s3", "kms", "customer"])
def test_put_labels_its_file(server, mode):
    key = f"{mode}/ü,\n".ljust(1023, "x")
    server.s3.put_object(Bucket="photos", Key=key, Body=LARGE, ContentType="image/png", **MODES[mode])
    (label,) = labels_of(server, key)
    assert label[:4] == ("photos", key, "image/png", None)
    algorithms = {"plain": None, "s3": "AES256", "kms": "aws:kms", "customer": "SSE-C"}
    assert (label.encryption and label.encryption.algorithm) == algorithms[mode]
    if mode in ("s3", "kms"):
        assert (label.encryption.data_key,) in server.rows("SELECT id FROM keys")


def test_longest_values_leave_room_for_the_key(server):
    key = "long".ljust(1024, "x")
    size = 1528
    context = base64.b64encode(json.dumps({"a": "b" * size}, separators=(",", ":")).encode()).decode()
    more = {"ContentType": "a/" + "b" * size, "SSEKMSEncryptionContext": context, **MODES["kms"]}
    server.s3.put_object(Bucket="photos", Key=key, Body=LARGE, **more)
    (label,) = labels_of(server, key)
    assert label.content_type == DEFAULT_TYPE
    assert label.encryption.context == context


def test_parts_are_labelled_also_a_short_last_one(server):
    upload_in_parts(server, "photos", "parts", [content(5 * MIB), b"end"], "s3")
    first, last = sorted(labels_of(server, "parts"), key=lambda label: label.part)
    assert first.part.number == 1
    assert last.part.number == 2
    assert first.part.upload == last.part.upload
    assert first.encryption == last.encryption is not None


def test_copy_that_writes_is_labelled(server):
    server.s3.put_object(Bucket="photos", Key="source", Body=LARGE, ContentType="a/b")
    server.s3.copy_object(Bucket="photos", Key="copy", CopySource="photos/source", **MODES["kms"])
    (label,) = labels_of(server, "copy")
    assert label.content_type == "a/b"
    assert label.encryption.algorithm == "aws:kms"


def test_form_upload_is_labelled(server):
    form = server.s3.generate_presigned_post("photos", "form")
    fields = [*form["fields"].items(), ("file", ("name", LARGE))]

    with urllib3.PoolManager() as pool:
        assert pool.request("POST", form["url"], fields=fields).status == 204
    assert len(labels_of(server, "form")) == 1


def test_import_and_rekey_label_their_files(tmp_path):
    (tmp_path / "tree/photos").mkdir(parents=True)
    (tmp_path / "tree/photos/cat.txt").write_bytes(LARGE)
    server = encrypting_server(tmp_path / "store")
    server.run("import", then=[tmp_path / "tree"])
    assert labels_in(server.directory / "data") == [Label("photos", "cat.txt", "text/plain", None, None)]
    server.settings["encryption"] = {"root_key": base64.b64encode(bytes(range(32))).decode()}
    server.run("rekey")
    (label,) = [label for label in labels_in(server.directory / "data") if label.encryption]
    assert label[:4] == ("photos", "cat.txt", "text/plain", None)


def test_last_release_reads_scrubs_and_backs_up_labelled_files(tmp_path):
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    server = ServerProcess(tmp_path / "store", forked=False)
    keys = (FIRST.access_key, FIRST.secret_key)
    try:
        s3 = client(server.start().url, keys)
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="k" * 1024, Body=LARGE)
        assert server.stop() == 0
        server.environ = code
        assert (
            client(server.start().url, keys).get_object(Bucket="photos", Key="k" * 1024)["Body"].read()
            == LARGE
        )
        assert runs_release(server.process.pid, LAST_RELEASE), "the server runs other code"
    finally:
        server.kill()
    data = server.directory / "data"
    for words in (("scrub", data), ("backup", data, tmp_path / "backup", "--verify")):
        command = [sys.executable, "-m", "bleepstore", *words]
        done = subprocess.run(command, env=environment() | code, capture_output=True, timeout=PATIENCE)
        assert done.returncode == 0, done
    assert [label.key for label in labels_in(tmp_path / "backup")] == ["k" * 1024]
