"""CompleteMultipartUpload while other requests change the upload."""

import asyncio
import hashlib
import re
from base64 import b64encode

import pytest
from bleepstore.objects.checksums import GROUP_SIZE, combine, combine_in_turns

pytestmark = pytest.mark.anyio
PART = hashlib.md5(b"part").hexdigest()
THIRD = f"<Part><PartNumber>3</PartNumber><ETag>{PART}</ETag></Part>"
DOCUMENT = f"<CompleteMultipartUpload>{THIRD}</CompleteMultipartUpload>".encode()


@pytest.fixture
async def upload(house) -> str:
    """The URL of an upload with parts 1 and 3. Only part 3 is used to complete it."""
    begun = await house.send("POST", "/bucket/key?uploads")
    target = f"/bucket/key?uploadId={re.findall(b'<UploadId>(.*)</UploadId>', begun.body)[0].decode()}"
    for number in (1, 3):
        await house.put(f"{target}&partNumber={number}", b"part")
    return target


@pytest.mark.parametrize(
    ("method", "body", "status"),
    [("POST", DOCUMENT, 200), ("DELETE", b"", 404)],
    ids=["completed", "aborted"],
)
async def test_upload_that_ended_during_completion_answers_with_its_outcome(
    house, upload, monkeypatch, method, body, status
):
    """Wire trap 41: a client that repeats the request too soon gets the result of the first."""
    read_parts = house.engine.parts
    first = []

    async def parts(segments, **page):
        if not first:
            first.append(None)
            first[0] = await house.send(method, upload, body)
        return await read_parts(segments, **page)

    monkeypatch.setattr(house.engine, "parts", parts)
    answer = await house.send("POST", upload, DOCUMENT)
    assert first[0].status in (200, 204)
    assert answer.status == status
    assert b"<Code>NoSuchUpload</Code>" in answer.body or answer.body == first[0].body


async def test_completion_with_an_unknown_part_is_refused_without_a_retry(house, upload):
    answer = await house.send("POST", upload, DOCUMENT.replace(b">3<", b">2<"))
    assert answer.status == 400
    assert b"<Code>InvalidPart</Code>" in answer.body


async def test_the_checksum_of_checksums_may_come_without_the_number_of_parts(house):
    begun = await house.send("POST", "/bucket/key?uploads", x_amz_checksum_algorithm="SHA256")
    target = f"/bucket/key?uploadId={re.findall(b'<UploadId>(.*)</UploadId>', begun.body)[0].decode()}"
    digest = hashlib.sha256(b"part").digest()
    part, whole, other = (
        b64encode(value).decode() for value in (digest, hashlib.sha256(digest).digest(), bytes(32))
    )
    await house.send("PUT", f"{target}&partNumber=3", b"part", x_amz_checksum_sha256=part)
    document = DOCUMENT.replace(b"</ETag>", f"</ETag><ChecksumSHA256>{part}</ChecksumSHA256>".encode())
    for declared, status in ((other, 400), (f"{whole}-2", 400), (whole, 200)):
        answer = await house.send("POST", target, document, x_amz_checksum_sha256=declared)
        assert answer.status == status
    assert f"<ChecksumSHA256>{whole}-1</ChecksumSHA256>".encode() in answer.body


@pytest.mark.parametrize("count", [1, GROUP_SIZE, GROUP_SIZE + 1, 4 * GROUP_SIZE])
async def test_event_loop_runs_while_checksums_of_many_parts_are_combined(count):
    spans = [(b64encode(number.to_bytes(8, "big")).decode(), 5_000_000 + number) for number in range(count)]
    turns = 0

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    other = asyncio.ensure_future(others())
    assert await combine_in_turns("CRC64NVME", spans) == combine("CRC64NVME", spans)
    other.cancel()
    assert turns == (count - 1) // GROUP_SIZE
