"""CompleteMultipartUpload and CopyObject look at the stored bytes before they replace an object."""

import hashlib
import re
import zlib
from base64 import b64encode
from functools import partial

import pytest
from bleepstore.objects.store import ObjectStore
from bleepstore.s3.upload import complete as completion
from bleepstore.storage import Damaged, DiskUnavailable, Unavailable

pytestmark = pytest.mark.anyio
BODIES = {1: b"one", 2: b"two", 3: b"three"}


async def begin(house, **headers):
    reply = await house.send("POST", "/bucket/key?uploads", **headers)
    return "/bucket/key?uploadId=" + re.search(r"<UploadId>(\w+)", reply.body.decode())[1]


async def put_parts(house, upload, bodies=BODIES):
    for number, body in bodies.items():
        await house.put(f"{upload}&partNumber={number}", body)


async def complete(house, upload, bodies=BODIES, **headers):
    parts = "".join(
        f"<Part><PartNumber>{number}</PartNumber><ETag>{hashlib.md5(body).hexdigest()}</ETag></Part>"
        for number, body in bodies.items()
    )
    document = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"
    return await house.send("POST", upload, document.encode(), **headers)


async def content(house):
    return (await house.send("GET", "/bucket/key")).body


def lose(house, data):
    blobs = house.storage.memory.blobs
    del blobs[next(name for name in blobs if blobs[name] == data)]


def crc32(data):
    return b64encode(zlib.crc32(data).to_bytes(4)).decode()


@pytest.fixture
async def upload(house, monkeypatch):
    """The URL of an upload with three small parts, whose key has an object."""
    monkeypatch.setattr(completion, "MIN_PART_BYTES", 0)
    await house.put("/bucket/key", b"old")
    upload = await begin(house)
    await put_parts(house, upload)
    return upload


@pytest.mark.parametrize("headers", [{}, {"x_amz_checksum_crc32": crc32(b"onetwothree")}])
@pytest.mark.parametrize("number", BODIES)
async def test_complete_with_lost_part_keeps_the_object_and_the_upload(house, upload, number, headers):
    lose(house, BODIES[number])
    reply = await complete(house, upload, **headers)
    assert b"<Code>InvalidPart<" in reply.body
    assert b"<PartNumber>%d<" % number in reply.body
    assert await content(house) == b"old"
    assert house.storage.reading == 0

    await put_parts(house, upload, {number: BODIES[number]})
    await complete(house, upload, **headers)
    assert await content(house) == b"onetwothree"


async def test_complete_finds_the_lost_part_among_many(house, upload):
    bodies = {number: b"part %d" % number for number in range(1, 41)}
    await put_parts(house, upload, bodies)
    lose(house, b"part 40")
    assert b"<PartNumber>40<" in (await complete(house, upload, bodies)).body


async def test_complete_ignores_a_lost_part_that_it_does_not_list(house, upload):
    lose(house, b"two")
    await complete(house, upload, {1: b"one", 3: b"three"})
    assert await content(house) == b"onethree"


async def test_complete_checks_each_blob_of_a_copied_part(house, upload):
    await complete(house, upload)
    copy = await begin(house)
    await house.send("PUT", f"{copy}&partNumber=1", x_amz_copy_source="bucket/key")
    lose(house, b"two")
    assert b"<Code>InvalidPart<" in (await complete(house, copy, {1: b"onetwothree"})).body


@pytest.mark.parametrize(("fault", "status"), [(Damaged, 400), (Unavailable, 503), (DiskUnavailable, 503)])
async def test_complete_blames_the_part_only_for_a_proven_loss(house, upload, monkeypatch, fault, status):
    async def fail(*_):
        raise fault("cause")

    with monkeypatch.context() as patch:
        patch.setattr(house.storage, "open", fail)
        assert (await complete(house, upload)).status == status
    assert await content(house) == b"old"


async def test_complete_does_not_take_a_replaced_part_for_lost(house, upload, monkeypatch):
    part_blobs = house.engine.part_blobs

    async def read_then_replace(segments):
        monkeypatch.setattr(house.engine, "part_blobs", part_blobs)
        blobs = await part_blobs(segments)
        lose(house, b"two")
        await put_parts(house, upload, {2: b"two"})
        return blobs

    monkeypatch.setattr(house.engine, "part_blobs", read_then_replace)
    await complete(house, upload)
    assert await content(house) == b"onetwothree"


async def test_copy_of_lost_source_keeps_the_destination(house):
    await house.put("/bucket/key", b"old")
    await house.put("/bucket/source", b"source")
    lose(house, b"source")
    assert (await house.send("PUT", "/bucket/key", x_amz_copy_source="bucket/source")).status == 500
    assert await content(house) == b"old"


@pytest.mark.parametrize("inline_limit", [0, 1000])
async def test_complete_verifies_a_checksum_that_the_upload_did_not_announce(house, upload):
    await put_parts(house, upload, {4: b""})
    bodies = {1: b"one", 3: b"three", 4: b""}
    reply = await complete(house, upload, bodies, x_amz_checksum_crc32=crc32(b"onetwothree"))
    assert b"<Code>BadDigest<" in reply.body
    assert await content(house) == b"old"
    await complete(house, upload, bodies, x_amz_checksum_crc32=crc32(b"onethree"))
    assert await content(house) == b"onethree"


async def test_complete_verifies_an_unannounced_composite_checksum(house, upload):
    digests = b"".join(hashlib.sha256(body).digest() for body in BODIES.values())
    value = b64encode(hashlib.sha256(digests).digest()).decode()
    assert (await complete(house, upload, x_amz_checksum_sha256=f"{value}-2")).status == 400
    assert (await complete(house, upload, x_amz_checksum_sha256=f"{value}-3")).status == 200


async def test_complete_with_unreadable_parts_refuses_only_the_checksum(house, upload, monkeypatch):
    monkeypatch.setattr(house.services.objects, "open_part", partial(ObjectStore.open_part, None))
    assert (await complete(house, upload, x_amz_checksum_crc32=crc32(b"onetwothree"))).status == 501
    assert await content(house) == b"old"
    assert (await complete(house, upload)).status == 200


async def test_complete_refuses_a_checksum_that_contradicts_the_announced_algorithm(house):
    upload = await begin(house, x_amz_checksum_algorithm="CRC64NVME")
    await put_parts(house, upload, {1: b"one"})
    assert (await complete(house, upload, {1: b"one"}, x_amz_checksum_crc32=crc32(b"one"))).status == 501
