"""A write with Content-Range never stores a piece as the whole."""

import re

import pytest

pytestmark = pytest.mark.anyio
PIECES = ["bytes 6-10/11", "bytes 0-4/11", "bytes 0-10/11", "bytes 0-4/*", "bytes */5", "lines 0-4/5", "x"]


@pytest.mark.parametrize("query", ["", "?annotation&annotationName=note"])
async def test_put_with_partial_content_range_changes_nothing(house, query):
    await house.put("/bucket/key", b"old")
    path = f"/bucket/key{query}"
    await house.put(path, b"old")
    for header in PIECES:
        reply = await house.send("PUT", path, b"world", content_range=header)
        assert reply.status == 400, header
        assert b"Content-Range" in reply.body, header
    assert (await house.send("GET", path)).body == b"old"


async def test_put_with_content_range_of_the_whole_body_stores_it(house):
    for header, body in [
        ("bytes 0-4/5", b"hello"),
        ("Bytes=0-0/1", b"h"),
        ("bytes */0", b""),
        ("bytes 0--1/0", b""),
    ]:
        assert (await house.send("PUT", "/bucket/key", body, content_range=header)).status == 200
        assert (await house.send("GET", "/bucket/key")).body == body


async def test_form_with_partial_content_range_stores_nothing(house):
    field = '--b\r\nContent-Disposition: form-data; name="{}"\r\n\r\n{}\r\n'.format
    form = f"{field('key', 'key')}{field('file', 'world')}--b--\r\n".encode()
    kind = "multipart/form-data; boundary=b"
    for header in PIECES:
        reply = await house.send("POST", "/bucket", form, content_type=kind, content_range=header)
        assert reply.status == 400, header
    assert not house.storage.memory.blobs
    reply = await house.send("POST", "/bucket", form, content_type=kind, content_range="bytes 0-4/5")
    assert reply.status == 204


async def test_part_may_name_its_place_in_the_object_but_not_be_a_piece(house):
    reply = await house.send("POST", "/bucket/key?uploads")
    upload = "/bucket/key?uploadId=" + re.search(r"<UploadId>(\w+)", reply.body.decode())[1]

    async def status(number, header, body=b"world"):
        return (await house.send("PUT", f"{upload}&partNumber={number}", body, content_range=header)).status

    assert {await status(number, header) for number in (1, 2) for header in PIECES} == {400}
    assert await status(1, "bytes 6000000-6000004/6000005") == 400
    assert not house.storage.memory.blobs
    assert await status(1, "bytes 0-5999999/6000005", bytes(6_000_000)) == 200
    assert await status(2, "bytes 7000000-7000004/7000005") == 400
    assert await status(2, "bytes 6000000-6000004/6000005") == 200
    assert await status(2, "bytes 0-4/5") == 200
