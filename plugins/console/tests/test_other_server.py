"""``bleepstore console --endpoint URL``."""

import re
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import httpx
import pytest

from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import backing_up, target_of
from tests.support.accounts import FIRST
from tests.support.emulators import aws, upstreams
from tests.support.query_calls import connect
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.full

NEED_VERSIONS = {"versioning", "replication", "object-lock"}


@contextmanager
def console_of(endpoint: str, *options: str) -> Iterator[httpx.Client]:
    """A browser without scripts at the console of a server."""
    command = [sys.executable, "-m", "bleepstore", "console", "--endpoint", endpoint, "--port", "0"]
    with subprocess.Popen([*command, *options], stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            url = re.search(r"(http://127\.0\.0\.1:\d+)\n", process.stdout.readline())[1]
            with httpx.Client(
                base_url=url, headers={"Origin": url}, timeout=PATIENCE, trust_env=False
            ) as client:
                yield client
        finally:
            process.terminate()


def sign_in_with_bucket(client: httpx.Client) -> None:
    keys = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
    assert client.post("/sign-in", data=keys).status_code == 303
    assert client.post("/buckets", data={"name": "photos"}).status_code == 303


def tabs(client: httpx.Client) -> set[str]:
    return set(
        re.findall(r'href="/buckets/photos/settings/([\w-]+)"', client.get("/buckets/photos/settings").text)
    )


def test_console_shows_another_server(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a b", Body=b"text")
    with console_of(server.url) as client:
        keys = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
        assert client.post("/sign-in", data=keys).status_code == 303
        assert "a b" in client.get(f"/buckets/{bucket}").text
        assert client.get(f"/buckets/{bucket}/file", params={"key": "a b"}).content == b"text"
        assert 'href="/users"' in client.get("/").text
        page = client.get("/connect").text
        assert f"AWS_ENDPOINT_URL={server.url}" in page
        assert "pass it as --endpoint" in page


@pytest.mark.parametrize("region", ["us-east-1", "eu-north-1"])
def test_wrong_region_names_the_option(tmp_path, region):
    server = ServerProcess(tmp_path, region="eu-west-2")
    try:
        with console_of(server.start().url, "--region", region) as client:
            keys = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
            page = client.post("/sign-in", data=keys, follow_redirects=True).text
    finally:
        server.kill()
    assert "<main" in page
    assert "--region eu-west-2" in page


def test_stopped_server_gives_a_whole_page(tmp_path):
    server = ServerProcess(tmp_path)
    try:
        with console_of(server.start().url) as client:
            sign_in_with_bucket(client)
            server.stop()
            reply = client.get("/buckets/photos")
            assert reply.status_code == 502
            assert "Sign out" in reply.text
    finally:
        server.kill()


def test_console_without_a_server_is_an_error():
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))  # and does not listen
        endpoint = f"http://127.0.0.1:{held.getsockname()[1]}"
        command = [sys.executable, "-m", "bleepstore", "console", "--endpoint", endpoint, "--port", "0"]
        done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 2
    assert "no server is running there" in done.stderr


def test_gateway_offers_nothing_that_needs_versions(tmp_path, sign_in):
    with upstreams.gateway("memory-native", tmp_path) as gateway, console_of(gateway.url) as remote:
        sign_in_with_bucket(remote)
        for client in (sign_in(of=gateway), remote):
            assert "lifecycle" in tabs(client)
            assert not tabs(client) & NEED_VERSIONS
            assert "keep_deleted" not in client.get("/").text
            assert "photos/snapshots" not in client.get("/buckets/photos").text
            assert "does not take snapshots" in client.get("/buckets/photos/snapshots").text
            form = client.get("/jobs/new?path=photos", follow_redirects=True).text
            assert 'value="add-tags"' in form
            assert 'value="encrypt"' not in form


def test_upload_to_gateway_compares_parts_and_objects_by_content(tmp_path, sign_in):
    with upstreams.gateway("memory-native", tmp_path) as gateway:
        connect(gateway.url, "s3", FIRST).create_bucket(Bucket="files")
        console = sign_in(of=gateway)
        path = "/buckets/files/uploads"
        file = {"key": "k", "size": 9, "modified": 1000}
        checksum = "rosUhgp5mIg="
        file["upload"] = console.post(path, params=file).json()["upload"]
        etag = console.put(f"{path}/part", params={**file, "number": 1}, content=b"123456789").json()["etag"]
        parts = console.post(path, params=file).json()["stored_parts"]
        assert parts == {"1": {"etag": etag, "checksum": checksum}}
        for _ in range(2):
            assert console.post(f"{path}/complete", params=file, json={1: etag}).status_code == 204
        assert console.post(path, params=file).json() == {"existing": checksum}
        other, same = (
            console.put("/buckets/files/file", params=file, content=content)
            for content in (b"987654321", b"123456789")
        )
        assert other.status_code == 412
        assert same.json() == {"unchanged": True}


@pytest.mark.ci
def test_sign_in_names_the_version_of_a_server_that_is_too_old(tmp_path):
    release_0_5 = environment_of("75fe60f", tmp_path / "code")
    server = ServerProcess(tmp_path / "server", code=release_0_5, forked=False)
    try:
        with console_of(server.start().url) as client:
            keys = {"access_key": FIRST.access_key, "secret_key": FIRST.secret_key}
            refusal = client.post("/sign-in", data=keys)
            overview = client.get("/overview")
    finally:
        server.kill()

    assert refusal.status_code == 502
    assert "runs BleepStore 0.5.0" in refusal.text
    assert overview.headers["location"].startswith("/sign-in")


@pytest.mark.ci
def test_pages_open_with_a_server_of_the_last_release(tmp_path):
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with (
        backing_up(SavedStore(tmp_path / "store"), "1h", code=code) as server,
        console_of(server.url) as client,
    ):
        wait_for(lambda: target_of(server)["newest"])
        sign_in_with_bucket(client)
        for path in ("/overview", "/server", "/activity", "/users", "/buckets/photos"):
            assert client.get(path).status_code == 200, path
        assert "Newest backup" in client.get("/backups").text
        assert tabs(client) >= NEED_VERSIONS
        for tab in ("replication", "encryption", "website", "inventory", "access-log"):
            assert 'name="do"' in client.get(f"/buckets/photos/settings/{tab}").text, tab


@pytest.mark.system
def test_minio_has_no_forms_that_it_always_refuses(tmp_path):
    with aws.minio(tmp_path) as endpoint, console_of(endpoint.url) as client:
        sign_in_with_bucket(client)
        assert tabs(client) >= NEED_VERSIONS
        assert "This page needs a BleepStore" in client.get("/backups").text
        assert not tabs(client) & {"website", "access-log", "cors"}
        assert 'name="do"' not in client.get("/buckets/photos/settings/replication").text
        assert "notifications.targets" not in client.get("/buckets/photos/settings/notifications").text
