"""The server without what Linux has and macOS has not: no macOS runs these tests."""

import urllib.request
from pathlib import Path

import pytest
from bleepstore.auth.presign import presign


@pytest.mark.full
@pytest.mark.parametrize("workers", ["1", "2"])
@pytest.mark.parametrize("size", [5, 3_000_000], ids=["inline", "blob"])
def test_objects_are_kept_without_the_calls_of_linux(launch, workers, size):
    environ = {"PYTHONPATH": str(Path(__file__).parent / "macos")}
    server = launch("data", "--workers", workers, "--bucket", "bucket", environ=environ).ready()
    url = f"http://127.0.0.1:{server.port}"
    keys = {"access_key": "bleepstore", "secret_key": "bleepstore-secret", "endpoint": url}
    put = urllib.request.Request(presign("PUT", "bucket", "key", **keys), b"x" * size, method="PUT")
    assert urllib.request.urlopen(put).status == 200
    with urllib.request.urlopen(presign("GET", "bucket", "key", **keys)) as reply:
        assert reply.read() == b"x" * size
    assert server.end() == 0
    assert server.complaints == ""
