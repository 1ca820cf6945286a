"""The way back: after a start of today's server the release that wrote a store still opens it."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import boto3
from bleepstore.metadata.commands import QUOTA_LEVEL

from tests.support.releases.archives import FIRST, OTHERS, SETTINGS, archive_of, feature_level_of, unpack
from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.shell import environment

USE = """
import asyncio, sys
from pathlib import Path
try:
    from bleepstore.metadata.commands import CreateBucket
except ImportError:  # commit f5aed7d
    from bleepstore.commands import CreateBucket
from bleepstore.sqlite.engine import SqliteEngine

async def use():
    engine = SqliteEngine(Path(sys.argv[1]))
    await engine.start()
    try:
        bucket, found = await engine.object("configured", "new")
        assert found.size == 3, found
        made = {"name": "went-back", "owner": bucket.owner, "region": "us-east-1"}
        await engine.apply(CreateBucket(id="0" * 32, at=1, **made))
    finally:
        await engine.stop()

asyncio.run(use())
"""
"""Run by the code of a release: it reads what the newer server wrote, and writes."""


def serve(folder: Path, settings: Mapping[str, Any] = SETTINGS) -> set[str]:
    """Start and stop today's server, which writes an object; the buckets that it has."""
    server = ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=settings)
    server.start()
    try:
        keys = {"aws_access_key_id": FIRST.access_key, "aws_secret_access_key": FIRST.secret_key}
        client = boto3.client("s3", endpoint_url=server.url, region_name="us-east-1", **keys)
        client.put_object(Bucket="configured", Key="new", Body=b"new")
        return {bucket["Name"] for bucket in client.list_buckets()["Buckets"]}
    finally:
        server.stop()


def level_of(folder: Path) -> int:
    return feature_level_of(folder / "data" / "metadata.db")


def test_release_opens_its_store_after_a_start_of_this_one(release: str, tmp_path: Path) -> None:
    """The configuration has users and buckets, and quotas that a store has had before."""
    folder = unpack(archive_of(release), tmp_path / "store", "data", "data.key", "manifest.json")
    level = level_of(folder)
    buckets = ["configured", {"shared": {"public": "read", "cors": "*", "quota": None}}]
    for _ in range(2):
        serve(folder, {**SETTINGS, "buckets": buckets})
    assert level_of(folder) == level
    code = environment_of(release, tmp_path / "code")
    command = [sys.executable, "-c", USE, folder / "data" / "metadata.db"]
    subprocess.run(command, env=environment() | code, check=True)
    assert "went-back" in serve(folder)


def test_quota_that_is_configured_anew_raises_the_level(release: str, tmp_path: Path) -> None:
    folder = unpack(archive_of(release), tmp_path / "store", "data", "data.key", "manifest.json")
    serve(folder, {**SETTINGS, "buckets": [{"configured": {"quota": "1GiB"}}]})
    assert level_of(folder) >= QUOTA_LEVEL
