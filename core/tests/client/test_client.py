"""Both transports, with a real server."""

import asyncio
import hashlib
import tracemalloc
from collections.abc import AsyncIterator

import pytest
from bleepstore.client import Client, ClientError, Part
from bleepstore.secret import Secret

pytestmark = pytest.mark.anyio

MIB = 1024 * 1024
ODD_KEYS = (
    *("a b", "a+b", "ü/日本語.txt", "../up", "a/../b", "a/./b", "a//b", "/slash", "slash/", "//"),
    *("%2F", "a%20b", "?a=b&c#d", "<img src=x>", "'\"\\", "line\nbreak", "tab\t", " spaces ", "\x01"),
)


async def stream(*pieces: bytes) -> AsyncIterator[bytes]:
    for piece in pieces:
        yield piece


@pytest.mark.full
async def test_streamed_body_needs_little_memory_both_ways(client: Client) -> None:
    count = 96
    piece = bytes(range(256)) * (MIB // 256)
    digest = hashlib.sha256()
    tracemalloc.start()
    try:
        await client.put_object("box", "big", stream(*[piece] * count), length=count * MIB)
        async with await client.get_object("box", "big") as reply:
            async for data in reply:
                digest.update(data)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert digest.digest() == hashlib.sha256(piece * count).digest()
    assert peak < 32 * MIB


async def test_odd_keys_are_stored_listed_read_and_deleted(client: Client) -> None:
    for key in ODD_KEYS:
        await client.put_object("box", key, key.encode())
    page = await client.list_objects("box")
    assert [found.key for found in page.objects] == sorted(ODD_KEYS, key=str.encode)
    for key in ODD_KEYS:
        assert await (await client.get_object("box", key)).read() == key.encode()
    assert await client.delete_objects("box", ODD_KEYS) == []
    assert not (await client.list_objects("box")).objects


@pytest.mark.parametrize("access_key", ["ключ", "test\r\nx-other: header"])
async def test_access_key_that_no_header_can_have_is_refused(client: Client, access_key: str) -> None:
    with pytest.raises(ClientError) as caught:
        await Client(client.transport, access_key, Secret("test")).list_buckets()
    assert caught.value.status == 403
    assert caught.value.code == "InvalidAccessKeyId"


async def test_empty_key_does_not_name_the_bucket(client: Client) -> None:
    for call in (client.delete_object("box", ""), client.put_object("new", "", b"")):
        with pytest.raises(ClientError, match="object key cannot be empty"):
            await call
    assert [bucket.name for bucket in await client.list_buckets()] == ["box"]


async def test_listing_in_pages_has_each_folder_and_object_once(client: Client) -> None:
    for key in ("a/1", "a/2", "b", "c/1", "d"):
        await client.put_object("box", key, b"")
    found = []
    after = ""
    for _ in range(4):
        page = await client.list_objects("box", delimiter="/", after=after, limit=1)
        found += [*page.folders, *(entry.key for entry in page.objects)]
        after = page.following
    assert found == ["a/", "b", "c/", "d"]
    assert after == ""


async def test_metadata_in_unicode_comes_back(client: Client) -> None:
    headers = {"Content-Type": "text/plain", "x-amz-meta-title": "Käse 日本"}
    await client.put_object("box", "key", b"text", headers=headers)
    found = await client.head_object("box", "key")
    assert found.size == 4
    assert found.content_type == "text/plain"
    assert found.metadata == {"title": "Käse 日本"}


async def test_multipart_upload_creates_the_object(client: Client) -> None:
    upload = await client.create_upload("box", "big")
    first = await client.put_part("box", "big", upload, 1, stream(*[bytes(MIB)] * 5), length=5 * MIB)
    second = await client.put_part("box", "big", upload, 2, b"end")
    assert [found.id for found in await client.list_uploads("box")] == [upload]
    assert await client.list_parts("box", "big", upload) == [first, second]
    with pytest.raises(ClientError, match="InvalidPart"):
        await client.complete_upload("box", "big", upload, [Part(number=1, etag="0" * 32)])
    await client.complete_upload("box", "big", upload, [second, first])
    assert (await client.head_object("box", "big")).size == 5 * MIB + 3


async def test_old_versions_are_listed_and_read(client: Client) -> None:
    body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    await client.document("PUT", "/box", {"versioning": ""}, body)
    await client.put_object("box", "a/key", b"old")
    await client.put_object("box", "a/key", b"new")
    await client.delete_object("box", "a/key")
    entries = []
    after = ""
    for _ in range(3):
        page = await client.list_versions("box", after=after, limit=1)
        entries += page.objects
        after = page.following
    assert [entry.is_delete_marker for entry in entries] == [True, False, False]
    assert after == ""
    assert await (await client.get_object("box", "a/key", entries[2].version)).read() == b"old"


# --- errors -----------------------------------------------------------------------------------------


async def test_refused_request_raises_the_error_of_the_server(client: Client) -> None:
    calls = (
        (client.get_object("box", "missing"), 404, "NoSuchKey"),
        (client.head_object("box", "missing"), 404, "NotFound"),
        (client.iam("GetUser", UserName="missing"), 404, "NoSuchEntity"),
        (client.admin("GET", "buckets", "missing"), 404, "NoSuchBucket"),
    )
    for call, status, code in calls:
        with pytest.raises(ClientError) as raised:
            await call
        assert raised.value.status == status
        assert raised.value.code == code


@pytest.mark.parametrize(
    ("keys", "code"),
    [(("test", "wrong"), "SignatureDoesNotMatch"), (("wrong", "test"), "InvalidAccessKeyId")],
)
async def test_wrong_keys_raise_the_error_of_the_server(
    client: Client, keys: tuple[str, str], code: str
) -> None:
    stranger = Client(client.transport, keys[0], Secret(keys[1]))
    with pytest.raises(ClientError) as raised:
        await stranger.list_buckets()
    assert raised.value.status == 403
    assert raised.value.code == code


async def test_refused_upload_ends_before_its_body_is_sent(client: Client) -> None:
    taken = 0

    async def body() -> AsyncIterator[bytes]:
        nonlocal taken
        for _ in range(50):
            taken += 1
            yield bytes(MIB)

    with pytest.raises(ClientError, match="NoSuchBucket"):
        await client.put_object("missing", "key", body(), length=50 * MIB)
    assert taken < 5


@pytest.mark.parametrize("length", [3, 5, 300_000])
async def test_body_of_another_length_stores_nothing(client: Client, length: int) -> None:
    with pytest.raises(ClientError, match="IncompleteBody"):
        await client.put_object("box", "key", stream(b"12", b"34"), length=length)
    assert not (await client.list_objects("box")).objects


async def test_failed_body_stores_nothing_and_raises_its_error(client: Client) -> None:
    async def body() -> AsyncIterator[bytes]:
        yield b"12"
        raise LookupError

    with pytest.raises(LookupError):
        await client.put_object("box", "key", body(), length=4)
    assert not (await client.list_objects("box")).objects


async def test_cancelled_upload_stores_nothing(client: Client) -> None:
    waiting = asyncio.Event()

    async def body() -> AsyncIterator[bytes]:
        yield b"12"
        waiting.set()
        await asyncio.Event().wait()

    task = asyncio.create_task(client.put_object("box", "key", body(), length=4))
    await waiting.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert not (await client.list_objects("box")).objects


async def test_reply_that_is_closed_early_leaves_the_client_usable(client: Client) -> None:
    await client.put_object("box", "key", bytes(8 * MIB))
    async with await client.get_object("box", "key") as reply:
        async for _ in reply:
            break
    assert (await client.head_object("box", "key")).size == 8 * MIB


async def test_too_large_document_is_refused(client: Client) -> None:
    await client.put_object("box", "key", bytes(1001))
    with pytest.raises(ClientError, match="ReplyTooLarge"):
        await (await client.get_object("box", "key")).read(1000)


async def test_header_with_a_line_break_is_not_sent(client: Client) -> None:
    with pytest.raises(ClientError, match="InvalidArgument"):
        await client.put_object("box", "key", b"", headers={"x-amz-meta-a": "1\r\nx-amz-acl: public-read"})
