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
from bleepstore.testing.memory_upstream import Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

SMALL = b"small"
LARGE = bytes(range(256)) * 16_384


def damage(server, key: str = "key") -> None:
    """Change one byte in the middle. ETag, size and date stay the same."""
    held = server.upstream.objects[f"bucket/{key}"]
    middle = len(held.data) // 2
    changed = bytes([held.data[middle] ^ 1])
    data = held.data[:middle] + changed + held.data[middle + 1 :]
    server.upstream.objects[f"bucket/{key}"] = replace(held, data=data)


def crc32(body: bytes) -> str:
    return base64.b64encode(zlib.crc32(body).to_bytes(4, "big")).decode()


async def assert_noticed(server, body: bytes, caplog) -> None:
    assert await server.get("/bucket/key") == body
    damage(server)
    answer = await server.send("GET", "/bucket/key")
    assert answer.status == (500 if body is SMALL else 200)
    assert answer.status == 500 or not answer.whole
    assert "Damaged: " in caplog.text
    assert DAMAGED_READS.family(server.services).samples == [[[], 1]]
    assert (await server.get("/bucket/key", range="bytes=0-1")) == body[:2]


@pytest.mark.parametrize("algorithm", ["none", "crc32", "sha256"])
@pytest.mark.parametrize("body", [SMALL, LARGE], ids=["small", "large"])
async def test_damaged_object_is_an_error_or_ends_too_early(server, caplog, body, algorithm):
    value = {"crc32": crc32(body), "sha256": base64.b64encode(hashlib.sha256(body).digest()).decode()}
    headers = {f"x_amz_checksum_{algorithm}": value[algorithm]} if algorithm in value else {}
    await server.put("/bucket/key", body, **headers)
    await assert_noticed(server, body, caplog)


async def test_damaged_object_that_others_wrote_is_compared_with_its_etag(server, caplog):
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", LARGE)
    await assert_noticed(server, LARGE, caplog)


async def put_in_parts(server, *parts: bytes, **headers: str) -> None:
    """Upload /bucket/key in parts. They have a CRC32 if ``headers`` request one."""
    path = "/bucket/key"
    upload = (await server.send("POST", f"{path}?uploads", **headers)).text("UploadId")
    listed = ""
    for number, part in enumerate(parts, 1):
        given = {"x_amz_checksum_crc32": crc32(part)} if headers else {}
        etag = (await server.put(f"{path}?partNumber={number}&uploadId={upload}", part, **given)).headers[
            "etag"
        ]
        told = f"<ChecksumCRC32>{crc32(part)}</ChecksumCRC32>" if headers else ""
        listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag>{told}</Part>"
    document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    assert (await server.send("POST", f"{path}?uploadId={upload}", document)).status == 200
    checksum = (await server.row("key")).properties.attributes.checksum
    assert checksum.type == ("COMPOSITE" if headers else "FULL_OBJECT")


@pytest.mark.parametrize(
    "headers", [{}, {"x_amz_checksum_algorithm": "CRC32"}], ids=["CRC64NVME", "composite"]
)
async def test_damaged_multipart_object_is_compared_with_the_checksums_of_its_parts(server, caplog, headers):
    await put_in_parts(server, LARGE * 2, b"the end", **headers)
    await assert_noticed(server, LARGE * 2 + b"the end", caplog)


@pytest.mark.parametrize("upstream", [Upstream(content_tokens=True)], ids=["ETags"])
async def test_damaged_object_is_noticed_after_others_wrote_the_same_parts_again(server, caplog, upstream):
    """The new row has no parts, so it keeps the checksum that was combined from the old parts."""
    await put_in_parts(server, LARGE * 2, b"the end", x_amz_checksum_algorithm="CRC32")
    held = server.upstream.objects["bucket/key"]
    server.upstream.objects["bucket/key"] = replace(held, modified=held.modified + 3_600_000)
    answer = await server.send("GET", "/bucket/key", x_amz_checksum_mode="ENABLED")
    assert answer.headers["x-amz-checksum-crc32"] == crc32(LARGE * 2 + b"the end")
    await assert_noticed(server, LARGE * 2 + b"the end", caplog)


async def test_event_loop_runs_while_a_read_combines_the_checksums_of_many_parts(server, monkeypatch):
    await put_in_parts(server, LARGE * 2, b"the end", x_amz_checksum_algorithm="CRC32")
    row = await server.row("key")
    (part,) = await server.engine.parts(row.segments, limit=1)
    count = 4 * GROUP_SIZE
    turns = 0

    async def parts(segments):
        return [part] * count

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    monkeypatch.setattr(server.engine, "parts", parts)
    other = asyncio.ensure_future(others())
    assert await known_checksum(server.engine, replace(row, size=count * part.size)) is not None
    other.cancel()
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
        upload_id = upload.body.decode().partition("<UploadId>")[2].partition("<")[0]
        path += f"?partNumber=1&uploadId={upload_id}"
        headers["x_amz_copy_source_range"] = copied_range

    assert (await server.send("PUT", path, **headers)).status == 500
    assert await server.get("/bucket/target") == b"intact"
