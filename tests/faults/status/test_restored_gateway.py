"""A restored gateway lists and changes nothing until its metadata matches the cloud."""

import shutil
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

from tests.support.emulators.aws import KEYS, settings
from tests.support.server import ServerProcess
from tests.support.status_client import problems, wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

RESTORED = "restored-gateway"
IMPATIENT = """
from bleepstore_upkeep.rescanning import restore_rescan
restore_rescan.LISTING_TIMEOUT = 0
"""
UNREADABLE = """
from bleepstore.storage import AccessRefused
from bleepstore.upkeep import upstream_listing
async def refuse(*_, **__):
    raise AccessRefused("no permission")
upstream_listing.adopt = refuse
"""
HELD = """
import asyncio, os
from bleepstore.upkeep.upstream_listing import Upstream
objects = Upstream.objects
async def held_objects(self, bucket, prefix):
    listed = [entry async for entry in objects(self, bucket, prefix)]
    open({path!r}, "w").close()
    while os.path.exists({path!r}):
        await asyncio.sleep(0.02)
    for entry in listed:
        yield entry
Upstream.objects = held_objects
"""
CURRENT = ["kept", "newer", "rewritten"]


@pytest.fixture
def gateway(tmp_path) -> Iterator[ServerProcess]:
    """A restored gateway that is not started. Its cloud has changed since the backup."""
    cloud = ServerProcess(tmp_path / "cloud").start()
    storage = {"backend": "aws", "aws": settings(cloud, "bleepstore", bucket="cloud", region="us-east-1")}
    gateway = ServerProcess(tmp_path / "gateway", settings={"storage": storage}, environ=KEYS)
    try:
        cloud.s3.create_bucket(Bucket="cloud")
        s3 = gateway.start().s3
        s3.create_bucket(Bucket="photos")
        for key in ("deleted", "kept", "rewritten"):
            s3.put_object(Bucket="photos", Key=key, Body=b"old")
        gateway.run("backup", then=[tmp_path / "backup"])
        s3.delete_object(Bucket="photos", Key="deleted")
        for key in ("newer", "rewritten"):
            s3.put_object(Bucket="photos", Key=key, Body=b"new data")
        gateway.stop()
        shutil.rmtree(gateway.data)
        gateway.run("restore", then=[tmp_path / "backup"])
        yield gateway
    finally:
        gateway.kill()
        cloud.kill()


def assert_listing_is_refused(gateway: ServerProcess) -> None:
    with pytest.raises(ClientError, match="ServiceUnavailable"):
        gateway.s3.list_objects_v2(Bucket="photos")


def test_listing_after_a_restore_matches_the_cloud(gateway):
    wait_until_resolved(gateway.start(), RESTORED)
    objects = gateway.s3.list_objects_v2(Bucket="photos")["Contents"]
    assert {entry["Key"]: entry["Size"] for entry in objects} == {"kept": 3, "newer": 8, "rewritten": 8}


def test_only_reads_of_objects_are_served_during_the_rescan(gateway, tmp_path):
    hold = tmp_path / "hold"
    gateway.prelude = IMPATIENT + HELD.format(path=str(hold))
    s3 = gateway.start().s3
    wait_for(hold.exists)
    assert_listing_is_refused(gateway)
    assert wait_for_problem(gateway, RESTORED)["severity"] == "warning"

    with pytest.raises(ClientError, match="ServiceUnavailable"):
        s3.delete_object(Bucket="photos", Key="newer")  # it has no row yet, so it would reappear
    assert gateway.read("photos", "kept") == b"old"

    hold.unlink()
    wait_until_resolved(gateway, RESTORED)
    s3.delete_object(Bucket="photos", Key="newer")
    assert gateway.keys("photos") == ["kept", "rewritten"]


def test_failed_rescan_refuses_listings_until_the_command_has_fixed_the_metadata(gateway):
    gateway.prelude = IMPATIENT + UNREADABLE
    gateway.start()
    wait_for(lambda: "no permission" in str(problems(gateway, RESTORED)))
    assert_listing_is_refused(gateway)
    gateway.stop()

    gateway.run("rescan", status=1)
    assert_listing_is_refused(gateway.start())
    gateway.stop()

    gateway.run("rescan", then=["--fix"], status=1)
    assert gateway.start().keys("photos") == CURRENT
    assert problems(gateway, RESTORED) == []
