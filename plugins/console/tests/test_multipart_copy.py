"""Objects that are too large for CopyObject get another name or other metadata. Here the limit is 5 MiB."""

import asyncio
from types import SimpleNamespace

import pytest
from bleepstore.client import Client, ClientError, HttpTransport
from bleepstore.secret import Secret
from bleepstore_console.folders import object_changes
from bleepstore_console.objects import multipart_copy
from starlette.datastructures import FormData

from tests.support.accounts import FIRST

PART = 5 * 1024 * 1024
CONTENT = b"1" * PART + b"2" * PART + b"end"
KEY = "a b+ü?.bin"
TAGS = [{"Key": "a b", "Value": "1+1=2"}]


@pytest.fixture
def run(server, s3, bucket, monkeypatch):
    """``run(change)``: await ``change(visitor)``, with a large object at KEY."""
    monkeypatch.setattr(multipart_copy, "MAX_COPY", PART)
    monkeypatch.setattr(multipart_copy, "PART_SIZE", PART)
    s3.put_object(
        Bucket=bucket,
        Key=KEY,
        Body=CONTENT,
        ContentType="video/mp4",
        CacheControl="no-cache",
        Metadata={"old": "1"},
        StorageClass="STANDARD_IA",
    )
    s3.put_object_tagging(Bucket=bucket, Key=KEY, Tagging={"TagSet": TAGS})

    async def call(change):
        transport = HttpTransport(server.url)
        client = Client(transport, FIRST.access_key, Secret(FIRST.secret_key))
        try:
            other_server = SimpleNamespace(is_bleepstore=False)
            await change(SimpleNamespace(client=client, server=other_server, tell=lambda *_: None))
        finally:
            await transport.aclose()

    return lambda change: asyncio.run(call(change))


def keys(s3, bucket):
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)
    return [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]


def test_large_object_moves_with_its_properties(run, s3, bucket):
    run(lambda visitor: object_changes.move(visitor, bucket, KEY, FormData({"to": "new"})))
    moved = s3.get_object(Bucket=bucket, Key="new")
    assert keys(s3, bucket) == ["new"]
    assert moved["Body"].read() == CONTENT
    assert moved["ETag"][-3:] == '-3"'
    properties = [moved[name] for name in ("ContentType", "CacheControl", "Metadata", "StorageClass")]
    assert properties == ["video/mp4", "no-cache", {"old": "1"}, "STANDARD_IA"]
    assert s3.get_object_tagging(Bucket=bucket, Key="new")["TagSet"] == TAGS


@pytest.mark.full
def test_metadata_of_large_object_is_replaced(run, s3, bucket):
    form = FormData({"content-type": "text/plain", "name": "new", "value": "2"})
    run(lambda visitor: object_changes.change_metadata(visitor, bucket, KEY, form))
    changed = s3.get_object(Bucket=bucket, Key=KEY)
    assert changed["Body"].read() == CONTENT
    assert changed["ContentType"] == "text/plain"
    assert changed["Metadata"] == {"new": "2"}
    assert changed["TagCount"] == 1


@pytest.mark.parametrize("written", [KEY, "new"])
def test_write_to_source_or_target_during_the_move_is_kept(run, s3, bucket, monkeypatch, written):
    copy_part = multipart_copy._copy_part

    async def copy_part_then_write(*arguments):
        part = await copy_part(*arguments)
        s3.put_object(Bucket=bucket, Key=written, Body=CONTENT[::-1])
        return part

    monkeypatch.setattr(multipart_copy, "_copy_part", copy_part_then_write)
    with pytest.raises(ClientError):
        run(lambda visitor: object_changes.move(visitor, bucket, KEY, FormData({"to": "new"})))
    assert keys(s3, bucket) == sorted({KEY, written})
    assert s3.get_object(Bucket=bucket, Key=written)["Body"].read() == CONTENT[::-1]
