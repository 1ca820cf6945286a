"""A server behind Caddy, which like other proxies in Go drops ``Content-Length: 0`` from GET and DELETE."""

import io
import random
import socket
import subprocess

import pytest
from botocore.credentials import Credentials
from botocore.session import Session
from s3transfer import crt

from tests.support.accounts import FIRST
from tests.support.expectations import fetch
from tests.support.query_calls import connect
from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE

pytestmark = pytest.mark.system
PROGRAM = ROOT / ".tools" / "caddy" / "bin" / "caddy"
CADDYFILE = """{
	admin off
	auto_https off
	persist_config off
}
http:// {
	bind fd/%d
	respond /_bleepstore/* 404
	reverse_proxy 127.0.0.1:%d
}
"""


@pytest.fixture(scope="module")
def caddy(server, tmp_path_factory):
    """The URL of Caddy. Its socket listens before it starts, so the first request waits for it."""
    assert PROGRAM.exists(), f"{PROGRAM} is missing: make .tools/caddy/.installed"
    folder = tmp_path_factory.mktemp("caddy")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        (folder / "Caddyfile").write_text(CADDYFILE % (listener.fileno(), server.port))
        process = subprocess.Popen(
            [PROGRAM, "run"], cwd=folder, env={"HOME": str(folder)}, pass_fds=[listener.fileno()]
        )
    yield f"http://127.0.0.1:{port}"
    process.kill()
    process.wait(PATIENCE)


@pytest.fixture
def s3(caddy):
    return connect(caddy, "s3", FIRST, signature_version="s3v4")


@pytest.mark.full
@pytest.mark.parametrize("size", [0, 100, 9_000_000])
def test_crt_client_uploads_downloads_and_deletes(caddy, s3, bucket, size):
    credentials = crt.BotocoreCRTCredentialsWrapper(Credentials(FIRST.access_key, FIRST.secret_key))
    client = crt.create_s3_crt_client(
        "us-east-1", credentials.to_crt_credentials_provider(), use_ssl=False, target_throughput=10**8
    )
    options = {"region_name": "us-east-1", "endpoint_url": caddy}
    data = random.Random(size).randbytes(size)
    downloaded = io.BytesIO()
    with crt.CRTTransferManager(client, crt.BotocoreCRTRequestSerializer(Session(), options)) as manager:
        manager.upload(io.BytesIO(data), bucket, "key").result()
        manager.download(bucket, "key", downloaded).result()
        manager.delete(bucket, "key").result()
    assert downloaded.getvalue() == data
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0


def test_paths_of_the_server_are_hidden_as_the_manual_says(caddy, server):
    assert fetch(f"{server.url}/_bleepstore/v1/server").status == 403
    assert fetch(f"{caddy}/_bleepstore/v1/server").status == 404


@pytest.mark.parametrize("key", ["a b+c%2F?ü", "a//b"])
def test_keys_and_presigned_links_pass_unchanged(s3, bucket, key):
    s3.put_object(Bucket=bucket, Key=key, Body=b"data")
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == [key]
    assert fetch(s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": key})).body == b"data"
