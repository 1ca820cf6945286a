"""Quotas: requests that exceed one get a 403, if possible before the body is sent."""

import asyncio
import re
from typing import Any

import boto3
import pytest
from bleepstore.metadata.commands import PutBucketDocument, SetQuota
from botocore.config import Config
from botocore.exceptions import ClientError

pytestmark = pytest.mark.anyio


async def limit(house: Any, **quota: int) -> None:
    bucket = await house.engine.bucket("bucket")
    await house.engine.apply(SetQuota(id=house.services.new_id(), at=1, bucket=bucket.id, **quota))


async def used(house: Any) -> tuple[int, int]:
    bucket = await house.engine.bucket("bucket")
    found = await house.engine.usage(bucket.owner, bucket.id)
    return found.objects, found.bytes + found.part_bytes


def upload_id(reply: Any) -> str:
    return str(reply.body.partition(b"<UploadId>")[2].partition(b"</UploadId>")[0].decode())


async def test_body_that_is_too_long_is_refused_before_it_is_sent(house: Any) -> None:
    await limit(house, max_bytes=10_000)
    upload = upload_id(await house.send("POST", "/bucket/m?uploads"))
    for path in ("/bucket/k", f"/bucket/m?partNumber=1&uploadId={upload}"):
        reply = await house.send("PUT", path, content_length=10_001, expect="100-continue")
        assert reply.status == 403
        assert b"<Code>QuotaExceeded</Code>" in reply.body
        assert re.search(
            rb"may store 10000 bytes and has 1\d\d\d with metadata; this needs 10001 more", reply.body
        )
    assert house.storage.memory.blobs == {}
    assert await used(house) == (0, 0)


def client_of(house: Any, mode: Any = "standard") -> Any:
    return boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{house.port}",
        region_name="us-east-1",
        aws_access_key_id="any",
        aws_secret_access_key="any",
        config=Config(retries={"mode": mode, "total_max_attempts": 5}),
    )


async def test_tags_of_an_object_count_until_they_are_removed(house: Any) -> None:
    client = client_of(house)
    place = {"Bucket": "bucket", "Key": "k"}
    await house.put("/bucket/k", b"")
    await limit(house, max_bytes=2000)
    tags = {"TagSet": [{"Key": str(number), "Value": "v" * 250} for number in range(8)]}
    with pytest.raises(ClientError, match="QuotaExceeded"):
        await asyncio.to_thread(client.put_object_tagging, **place, Tagging=tags)
    await limit(house, max_bytes=5000)
    await asyncio.to_thread(client.put_object_tagging, **place, Tagging=tags)
    await limit(house, max_bytes=2000)
    assert (await house.send("PUT", "/bucket/other")).status == 403
    await asyncio.to_thread(client.delete_object_tagging, **place)
    await limit(house, max_bytes=3000)
    assert (await house.send("PUT", "/bucket/other")).status == 200


@pytest.mark.parametrize("mode", ["legacy", "standard", "adaptive"])
async def test_sdk_does_not_repeat_what_a_quota_refuses(house: Any, mode: Any) -> None:
    """Wire trap 59."""
    await limit(house, max_bytes=10)
    client = client_of(house, mode)
    with pytest.raises(ClientError) as caught:
        await asyncio.to_thread(client.put_object, Bucket="bucket", Key="k", Body=bytes(11))
    assert caught.value.response["Error"]["Code"] == "QuotaExceeded"
    assert caught.value.response["ResponseMetadata"]["RetryAttempts"] == 0


async def test_replacement_counts_as_the_bytes_that_it_adds(house: Any) -> None:
    await house.put("/bucket/k", bytes(100))
    upload = upload_id(await house.send("POST", "/bucket/m?uploads"))
    part = f"/bucket/m?partNumber=1&uploadId={upload}"
    await house.put(part, bytes(100))
    await limit(house, max_bytes=50)
    for path in ("/bucket/k", part):
        assert (await house.send("PUT", path, bytes(101))).status == 403
        assert (await house.send("PUT", path, bytes(100))).status == 200
        assert (await house.send("PUT", path, bytes(99))).status == 200
    assert await used(house) == (1, 198)


@pytest.mark.parametrize("inline_limit", [0, 1000], ids=["stored", "inline"])
async def test_clients_at_once_do_not_pass_a_quota(house: Any) -> None:
    """There is enough space for each request when it begins. Refused requests store nothing."""
    await limit(house, max_bytes=10_000)
    await house.put("/bucket/first", bytes(100))
    bucket = await house.engine.bucket("bucket")
    each = (await house.engine.usage(bucket.owner, bucket.id)).counted_bytes
    await limit(house, max_objects=20, max_bytes=17 * each + 50)
    puts = (house.send("PUT", f"/bucket/{number}", bytes(100)) for number in range(31))
    statuses = [reply.status for reply in await asyncio.gather(*puts)]
    assert statuses.count(200) == 16
    assert statuses.count(403) == 15
    assert await used(house) == (17, 1700)
    assert len(house.storage.memory.blobs) in (0, 17)


@pytest.mark.parametrize(
    "write",
    [
        lambda house, number: house.send("PUT", f"/bucket/{number}"),
        lambda house, number: house.send("PUT", "/bucket/k"),
        lambda house, number: house.send("POST", f"/bucket/{number}?uploads"),
        lambda house, number: house.send("PUT", "/bucket/k", x_amz_meta_text="m" * 2000),
        lambda house, number: house.send("PUT", "/bucket/k", x_amz_tagging=f"k={'t' * 250}"),
        lambda house, number: house.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/old"),
    ],
    ids=["objects", "versions", "uploads", "metadata", "tags", "copies"],
)
async def test_empty_objects_fill_a_quota_and_are_shown_as_empty(house: Any, write: Any) -> None:
    """The rows of the objects also count. Deletes are never refused, although they create delete markers."""
    await house.put("/bucket/old", b"")
    bucket = await house.engine.bucket("bucket")
    versioning = {"bucket": bucket.id, "name": "versioning", "body": b"Enabled"}
    await house.engine.apply(PutBucketDocument(id=house.services.new_id(), at=1, **versioning))
    await limit(house, max_bytes=50_000)
    statuses = [(await write(house, number)).status for number in range(60)]
    assert 10 < statuses.count(200) < 50
    assert set(statuses[statuses.count(200) :]) == {403}
    assert (await used(house))[1] == 0
    for _ in range(5):
        assert (await house.send("DELETE", "/bucket/gone")).status == 204
    assert (await write(house, 99)).status == 403
