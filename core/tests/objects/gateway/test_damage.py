"""If the cloud has damaged data, a client gets an error and no complete object."""

import asyncio
import base64
import hashlib
import zlib
from dataclasses import replace

import pytest
from bleepstore.monitoring.metric_registry import DAMAGED_READS
from bleepstore.objects.checksums import GROUP_SIZE
from bleepstore.objects.gateway.upstream_body import known_checksum
from bleepstore_testing.memory_backends.memory_upstream import Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

SMALL = b"small"
LARGE = bytes(range(256)) * 16_384


def damage(server, key: str = "key") -> None:
    """Change one byte in the middle. ETag, size and date stay the same."""
    stored = server.upstream.objects[f"bucket/{key}"]
    middle = len(stored.data) // 2
    changed = bytes([stored.data[middle] ^ 1])
    data = stored.data[:middle] + changed + stored.data[middle + 1 :]
    server.upstream.objects[f"bucket/{key}"] = replace(stored, data=data)


def crc32(body: bytes) -> str:
    return base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()


async def damage_and_assert_read_fails(server, body: bytes, caplog) -> None:
    assert await server.get("/bucket/key") == body
    damage(server)

    answer = await server.send("GET", "/bucket/key")

    if body is SMALL:
        assert answer.status == 500
    else:
        assert answer.status == 200
        assert not answer.whole
    assert "Damaged: " in caplog.text
    assert DAMAGED_READS.family(server.services).samples == [[[], 1]]
    assert (await server.get("/bucket/key", range="bytes=0-1")) == body[:2]


@pytest.mark.parametrize("algorithm", ["none", "crc32", "sha256"])
@pytest.mark.parametrize("body", [SMALL, LARGE], ids=["small", "large"])
async def test_damaged_object_is_an_error_or_ends_too_early(server, caplog, body, algorithm):
    value = {"crc32": crc32(body), "sha256": base64.b64encode(hashlib.sha256(body).digest()).decode()}
    headers = {f"x_amz_checksum_{algorithm}": value[algorithm]} if algorithm in value else {}
    await server.put("/bucket/key", body, **headers)
    await damage_and_assert_read_fails(server, body, caplog)


async def test_damaged_object_that_others_wrote_is_compared_with_its_etag(server, caplog):
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", LARGE)
    await damage_and_assert_read_fails(server, LARGE, caplog)


async def put_in_parts(server, *parts: bytes, **headers: str) -> None:
    """Upload /bucket/key in parts. They have a CRC32 if ``headers`` request one."""
    path = "/bucket/key"
    created = await server.send("POST", f"{path}?uploads", **headers)
    upload = created.text("UploadId")

    listed = ""
    for number, part in enumerate(parts, 1):
        part_headers = {"x_amz_checksum_crc32": crc32(part)} if headers else {}
        uploaded = await server.put(f"{path}?partNumber={number}&uploadId={upload}", part, **part_headers)
        etag = uploaded.headers["etag"]
        crc_element = f"<ChecksumCRC32>{crc32(part)}</ChecksumCRC32>" if headers else ""
        listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag>{crc_element}</Part>"

    document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    answer = await server.send("POST", f"{path}?uploadId={upload}", document)
    assert answer.status == 200
    checksum = (await server.row("key")).properties.attributes.checksum
    assert checksum.type == ("COMPOSITE" if headers else "FULL_OBJECT")


@pytest.mark.parametrize(
    "headers", [{}, {"x_amz_checksum_algorithm": "CRC32"}], ids=["CRC64NVME", "composite"]
)
async def test_damaged_multipart_object_is_compared_with_the_checksums_of_its_parts(server, caplog, headers):
    await put_in_parts(server, LARGE * 2, b"the end", **headers)
    await damage_and_assert_read_fails(server, LARGE * 2 + b"the end", caplog)


@pytest.mark.parametrize("upstream", [Upstream(content_tokens=True)], ids=["ETags"])
async def test_damaged_object_is_noticed_after_others_wrote_the_same_parts_again(server, caplog, upstream):
    """The new row has no parts, so it keeps the checksum that was combined from the old parts."""
    await put_in_parts(server, LARGE * 2, b"the end", x_amz_checksum_algorithm="CRC32")
    stored = server.upstream.objects["bucket/key"]
    server.upstream.objects["bucket/key"] = replace(stored, modified=stored.modified + 3_600_000)
    answer = await server.send("GET", "/bucket/key", x_amz_checksum_mode="ENABLED")
    assert answer.headers["x-amz-checksum-crc32"] == crc32(LARGE * 2 + b"the end")
    await damage_and_assert_read_fails(server, LARGE * 2 + b"the end", caplog)


async def test_event_loop_runs_while_a_read_combines_the_checksums_of_many_parts(server, monkeypatch):
    await put_in_parts(server, LARGE * 2, b"the end", x_amz_checksum_algorithm="CRC32")
    row = await server.row("key")
    (part,) = await server.engine.parts(row.segments, limit=1)
    count = 4 * GROUP_SIZE
    turns = 0

    async def parts(segments):
        return [part] * count

    async def count_turns() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    monkeypatch.setattr(server.engine, "parts", parts)
    counting = asyncio.ensure_future(count_turns())

    checksum = await known_checksum(server.engine, replace(row, size=count * part.size))

    counting.cancel()
    assert checksum is not None
    assert turns >= 3


@pytest.mark.parametrize("copied_range", [None, "bytes=0-1"])
async def test_object_that_a_read_found_damaged_is_not_copied(server, copied_range):
    await server.put("/bucket/key", SMALL)
    await server.put("/bucket/target", b"intact")
    damage(server)
    await server.send("GET", "/bucket/key")

    path = "/bucket/target"
    headers = {"x_amz_copy_source": "/bucket/key"}
    if copied_range is not None:
        upload = await server.send("POST", "/bucket/target?uploads")
        upload_id = upload.text("UploadId")
        path += f"?partNumber=1&uploadId={upload_id}"
        headers["x_amz_copy_source_range"] = copied_range

    answer = await server.send("PUT", path, **headers)
    assert answer.status == 500
    assert await server.get("/bucket/target") == b"intact"
