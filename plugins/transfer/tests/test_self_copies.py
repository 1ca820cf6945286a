"""Imports and exports whose other side is the store's own cloud bucket or served folder."""

import json
import secrets
from pathlib import Path

import pytest

from tests.support.accounts import FIRST
from tests.support.commands import run
from tests.support.emulators.faulty_http import faulty
from tests.support.server import ServerProcess

pytestmark = pytest.mark.system

REFUSAL = "copied into itself"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = ServerProcess(tmp_path_factory.mktemp("cloud")).start()
    yield server
    server.stop()


class Gateway:
    """The commands of a gateway whose cloud bucket has objects of another program."""

    def __init__(self, server: ServerProcess, folder: Path, **settings: str) -> None:
        self.s3 = server.s3
        self.bucket = f"backing-{secrets.token_hex(4)}"
        self.url = f"s3://{self.bucket}"
        self.data = folder / "gateway"
        self.s3.create_bucket(Bucket=self.bucket)
        for key in ("Photos/cat", "music/song"):
            self.s3.put_object(Bucket=self.bucket, Key=key, Body=b"data")
        self.environ = {
            "AWS_ACCESS_KEY_ID": FIRST.access_key,
            "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
            "AWS_ENDPOINT_URL": server.url,
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        aws = {"bucket": self.bucket, "endpoint_url": server.url, "region": "us-east-1", **settings}
        self.configuration = folder / "gateway.yaml"
        self.configuration.write_text(json.dumps({"storage": {"backend": "aws", "aws": aws}}))

    def run(self, command: str, *words: object, status: int = 0) -> str:
        options = ("--config", self.configuration)
        return run(command, self.data, *words, *options, status=status, environ=self.environ)

    def cloud_keys(self) -> list[str]:
        entries = self.s3.list_objects_v2(Bucket=self.bucket)["Contents"]
        return [entry["Key"] for entry in entries if ".bleepstore/" not in entry["Key"]]


@pytest.fixture
def gateway(server, tmp_path):
    gateway = Gateway(server, tmp_path)
    gateway.run("import", "--bucket", "music")
    return gateway


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({}, "{url} --into photos"),
        ({}, "{url} --settings"),
        ({}, "s3://"),
        ({}, "{url}/mus --into music-copy"),
        ({}, "{url} --prefix music/ --into music"),
        ({"prefix": "gateway"}, "{url}/gateway/ --into photos"),
        ({"prefix": "served", "as_bucket": "photos"}, "{url} --into photos"),
    ],
)
def test_import_into_its_own_source_is_refused(server, tmp_path, settings, words):
    gateway = Gateway(server, tmp_path, **settings)
    assert REFUSAL in gateway.run("import", *words.format(url=gateway.url).split(), status=2)
    assert gateway.cloud_keys() == ["Photos/cat", "music/song"]


def test_backing_bucket_is_recognized_behind_a_proxy(gateway, server):
    with faulty(server.url) as proxy:
        output = gateway.run(
            "import", gateway.url, "--into", "photos", "--endpoint", proxy.endpoint, status=2
        )
    assert REFUSAL in output


def test_bucket_with_the_same_name_on_another_server_is_imported(gateway, tmp_path):
    other = ServerProcess(tmp_path / "other", buckets=[gateway.bucket]).start()
    try:
        other.s3.put_object(Bucket=gateway.bucket, Key="dog", Body=b"data")
        gateway.run("import", gateway.url, "--into", "photos", "--endpoint", other.url)
    finally:
        other.stop()
    assert "photos/dog" in gateway.cloud_keys()


@pytest.mark.parametrize(
    ("settings", "words", "copy"),
    [
        ({}, "{url}/Photos/", "photos/cat"),
        ({}, "{url} --prefix Photos/", "photos/Photos/cat"),
        ({"prefix": "served", "as_bucket": "photos"}, "{url}/Photos/", "served/cat"),
    ],
)
def test_other_folder_of_the_backing_bucket_is_imported(server, tmp_path, settings, words, copy):
    gateway = Gateway(server, tmp_path, **settings)
    gateway.run("import", *words.format(url=gateway.url).split(), "--into", "photos")
    assert gateway.cloud_keys() == ["Photos/cat", "music/song", copy]


def test_import_skips_the_private_folders_of_gateways_and_no_others(gateway, tmp_path, files):
    skipped = {".bleepstore/staging/write": b"data", "google/.bleepstore/store": b"0123abcd 1\n"}
    kept = {"target/.bleepstore/store": b"backups 1\n", "notes/.bleepstore/todo": b"data"}
    for key, body in (skipped | kept).items():
        gateway.s3.put_object(Bucket=gateway.bucket, Key=key, Body=body)

    output = run("import", tmp_path / "local", gateway.url, "--into", "all", environ=gateway.environ)
    run("export", tmp_path / "local", tmp_path / "out")

    assert set(files(tmp_path / "out/all")) == {"Photos/cat", "music/song", *kept}
    assert "skipped all/google/.bleepstore/: " in output
    assert "3 skipped" in output


@pytest.mark.parametrize("prefix", ["", "/music/copy/", "/.bleepstore/"])
def test_export_into_the_folders_of_the_gateway_is_refused(gateway, prefix):
    assert REFUSAL in gateway.run("export", gateway.url + prefix, status=2)
    assert gateway.cloud_keys() == ["Photos/cat", "music/song"]


def test_export_to_an_unused_folder_of_the_backing_bucket_works(gateway):
    gateway.run("export", f"{gateway.url}/Copy/", "--bucket", "music")
    assert "Copy/song" in gateway.cloud_keys()


def test_export_into_a_served_bucket_is_refused(server, tmp_path):
    gateway = Gateway(server, tmp_path, as_bucket="photos")
    gateway.run("import")
    assert REFUSAL in gateway.run("export", f"{gateway.url}/Copy/", status=2)


def test_served_folder_is_not_imported_into_itself(tmp_path):
    share = tmp_path / "share"
    (share / "Old photos").mkdir(parents=True)
    (share / "Old photos/cat").write_text("data")
    environ = {"BLEEPSTORE_STORAGE_BACKEND": "files", "BLEEPSTORE_STORAGE_FILES_PATH": str(share)}

    assert REFUSAL in run("import", tmp_path / "state", share, "--into", "photos", environ=environ, status=2)
    assert not (share / "photos").exists()

    run("import", tmp_path / "state", share / "Old photos", "--into", "photos", environ=environ)
    assert (share / "photos/cat").exists()
