"""GetPart while its upload changes, with other engines, and the conditional AbortMultipartUpload."""

import hashlib
import re
from functools import partial

import pytest
from bleepstore.http.dates import http_date
from bleepstore.s3.upload import complete as completion

pytestmark = pytest.mark.anyio


class Upload:
    def __init__(self, house, id):
        self.house = house
        self.id = id
        self.path = f"/bucket/key?uploadId={id}"
        self.bodies = {}

    async def put(self, number, body):
        await self.house.put(f"{self.path}&partNumber={number}", body)
        self.bodies[number] = body

    async def complete(self, *numbers, status=200, **headers):
        parts = "".join(
            f"<Part><PartNumber>{n}</PartNumber><ETag>{hashlib.md5(self.bodies[n]).hexdigest()}</ETag></Part>"
            for n in numbers
        )
        body = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
        assert (await self.house.send("POST", self.path, body, **headers)).status == status

    async def get(self, number, **headers):
        return await self.house.send("GET", f"{self.path}&part&partNumber={number}", **headers)

    async def abort(self, **headers):
        return await self.house.send("DELETE", self.path, **headers)


@pytest.fixture
async def upload(house, monkeypatch):
    """An upload with the parts 1 to 3, which can be completed although they are small."""
    monkeypatch.setattr(completion, "MIN_PART_BYTES", 0)
    reply = await house.send("POST", "/bucket/key?uploads")
    upload = Upload(house, re.search(r"<UploadId>(\w+)", reply.body.decode())[1])
    for number, body in enumerate((b"one", b"two", b"three"), 1):
        await upload.put(number, body)
    return upload


def result(reply):
    """The status, and the body or the code of the error."""
    return reply.status, reply.body if reply.status < 300 else re.search(rb"<Code>(\w+)", reply.body)[1]


def before(monkeypatch, owner, name, change):
    """Make a change before the next call of a method."""
    method = getattr(owner, name)

    async def delayed(*arguments):
        monkeypatch.setattr(owner, name, method)
        await change()
        return await method(*arguments)

    monkeypatch.setattr(owner, name, delayed)


@pytest.mark.parametrize("inline_limit", [0, 1000])
async def test_copied_and_empty_parts_are_read_before_and_after_completion(house, upload):
    await upload.complete(1, 2, 3)
    reply = await house.send("POST", "/bucket/key?uploads")
    copy = Upload(house, re.search(r"<UploadId>(\w+)", reply.body.decode())[1])
    source = {"x_amz_copy_source": "bucket/key", "x_amz_copy_source_range": "bytes=1-8"}
    await house.send("PUT", f"{copy.path}&partNumber=1", **source)
    copy.bodies[1] = body = b"netwothr"
    await copy.put(2, b"")
    for _ in range(2):
        assert [result(await copy.get(n)) for n in (1, 2)] == [(200, body), (200, b"")]
        for first, last in ((0, 0), (1, 5), (2, 4), (5, 99)):
            assert result(await copy.get(1, range=f"bytes={first}-{last}")) == (206, body[first : last + 1])
        assert result(await copy.get(1, range="bytes=0-1,3-4")) == (200, body)
        assert result(await copy.get(2, range="bytes=0-")) == (416, b"InvalidRange")
        await copy.complete(1, 2)
    assert house.storage.reading == 0


@pytest.mark.parametrize("numbers", [(1, 3), (2, 3), (3,)])
async def test_upload_completed_with_other_numbers_than_1_to_n_is_refused(house, upload, numbers):
    await upload.complete(*numbers)
    await upload.complete(*numbers)
    assert {result(await upload.get(n)) for n in (1, 2, 3)} == {(400, b"InvalidRequest")}


async def test_part_left_out_of_the_completion_is_not_found(upload):
    await upload.complete(1, 2)
    assert [result(await upload.get(n)) for n in (2, 3)] == [(200, b"two"), (404, b"NoSuchPart")]


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        pytest.param(lambda upload: upload.put(2, b"new"), (200, b"new"), id="replaced"),
        pytest.param(lambda upload: upload.abort(), (404, b"NoSuchUpload"), id="aborted"),
        pytest.param(lambda upload: upload.complete(1, 2), (200, b"two"), id="completed"),
        pytest.param(lambda upload: upload.complete(1, 3), (400, b"InvalidRequest"), id="renumbered"),
    ],
)
async def test_upload_changed_after_authorization_is_read_again(house, upload, monkeypatch, change, expected):
    before(monkeypatch, house.engine, "part_segments", partial(change, upload))
    assert result(await upload.get(2)) == expected


async def test_part_removed_before_it_is_opened_is_read_again(house, upload, monkeypatch):
    async def replace_part():
        house.storage.memory.blobs.clear()
        await upload.put(2, b"new")

    before(monkeypatch, house.storage, "open", replace_part)
    assert result(await upload.get(2)) == (200, b"new")


@pytest.mark.parametrize("read", ["part", "iam_document"])
async def test_object_overwritten_after_authorization_is_not_read(house, upload, monkeypatch, read):
    await upload.complete(1, 2, 3)
    before(monkeypatch, house.engine, read, partial(house.put, "/bucket/key", b"another object"))
    assert result(await upload.get(1)) == (404, b"NoSuchUpload")


async def test_lost_part_is_an_error(house, upload):
    house.storage.memory.blobs.clear()
    assert result(await upload.get(1)) == (500, b"InternalError")


async def test_completed_part_of_an_engine_without_iam_reads_answers_501(house, upload, monkeypatch):
    monkeypatch.setattr(type(house.engine), "iam_seq", None)
    await upload.complete(1, 3)
    assert result(await upload.get(2)) == (501, b"NotImplemented")


@pytest.mark.parametrize(
    "query",
    [
        "",
        "&partNumber=1",
        "&uploadId=ID",
        "&uploadId=ID&partNumber=0",
        "&uploadId=ID&partNumber=1&versionId=a",
    ],
)
async def test_incomplete_or_invalid_query_is_refused(house, upload, query):
    reply = await house.send("GET", f"/bucket/key?part{query.replace('ID', upload.id)}")
    assert result(reply) == (400, b"InvalidArgument")


@pytest.mark.parametrize("method", ["HEAD", "PUT", "POST", "DELETE"])
async def test_other_method_with_part_changes_nothing(house, upload, method):
    for path in ("/bucket/key?part", f"{upload.path}&part", f"{upload.path}&part=&partNumber=1"):
        assert (await house.send(method, path)).status in (405, 501)
    assert result(await upload.get(1)) == (200, b"one")


async def test_abort_with_another_time_keeps_the_upload(house, upload):
    _, record = await house.engine.upload("bucket", "key", upload.id)
    for text, expected in (
        (http_date(record.created - 1000), (412, b"PreconditionFailed")),
        (http_date(record.created + 1000), (412, b"PreconditionFailed")),
        ("yesterday", (400, b"InvalidArgument")),
        ("", (400, b"InvalidArgument")),
    ):
        assert result(await upload.abort(x_amz_if_match_initiated_time=text)) == expected
    assert result(await upload.get(1)) == (200, b"one")


async def test_abort_with_a_time_succeeds_if_the_upload_has_ended(house, upload, monkeypatch):
    _, record = await house.engine.upload("bucket", "key", upload.id)
    before(monkeypatch, house.services.objects, "abort_upload", upload.abort)
    for _ in range(2):
        assert (await upload.abort(x_amz_if_match_initiated_time=http_date(record.created))).status == 204
    assert result(await upload.abort()) == (404, b"NoSuchUpload")


async def test_refused_completion_with_gaps_does_not_affect_the_next_one(house, upload):
    await house.put("/bucket/key", b"old")
    await upload.complete(2, status=412, if_none_match="*")
    await upload.complete(1, 2)
    assert result(await upload.get(2)) == (200, b"two")
