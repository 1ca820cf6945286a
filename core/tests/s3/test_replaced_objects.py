"""Objects that another account replaces while a request uses them."""

import time
from collections.abc import Callable
from typing import Any

import pytest
from bleepstore.auth.policies.acl_authorizer import AclAuthorizer
from bleepstore.exchange import Authorizer
from bleepstore.metadata import ObjectProperties, ObjectRecord
from bleepstore.metadata.commands import (
    Command,
    CommitObject,
    Content,
    CopyObject,
    CopyPart,
    CreateBucket,
    PutObjectDocument,
)
from bleepstore.s3 import documents
from bleepstore.storage import BlobMissing

pytestmark = pytest.mark.anyio

TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"


@pytest.fixture
def authorizers() -> tuple[Authorizer, ...]:
    return (AclAuthorizer(acls=True),)


@pytest.fixture
async def put(house: Any) -> Callable[..., Any]:
    """Writes ``/theirs/key``, in a bucket of another account, as an object of either account."""
    values = {"name": "theirs", "owner": "other", "region": "us-east-1"}
    bucket = await house.engine.apply(CreateBucket(id=house.services.new_id(), at=1, **values))
    apply = house.engine.apply

    async def put(owner: str, data: bytes) -> None:
        blob = house.services.new_id()
        content = Content(size=len(data), blob=blob, data=data)
        command = CommitObject(
            id=house.services.new_id(),
            at=time.time_ns() // 1_000_000,
            bucket=bucket.id,
            key="key",
            content=content,
            etag=data.hex(),
            properties=ObjectProperties(owner=owner),
        )
        await apply(command)

    await put(house.services.accounts.first.id, b"mine")
    return put


async def found(house: Any, bucket: str = "theirs", key: str = "key") -> ObjectRecord | None:
    return (await house.engine.object(bucket, key, data=True))[1]  # type: ignore[no-any-return]


def before(
    house: Any, monkeypatch: pytest.MonkeyPatch, kind: type[Command], do: Callable[[], Any], *, times: int = 1
) -> None:
    """Do something before the first commands of a type are applied."""
    apply = house.engine.apply
    todo = [do] * times

    async def later(command: Command) -> Any:
        if isinstance(command, kind) and todo:
            await todo.pop()()
        return await apply(command)

    monkeypatch.setattr(house.engine, "apply", later)


DOCUMENTS = [
    ("PUT", "acl", b"", {"x_amz_acl": "public-read"}, 200),
    ("PUT", "tagging", TAGS, {}, 200),
    ("DELETE", "tagging", b"", {}, 204),
]


@pytest.mark.parametrize(("method", "name", "body", "headers", "status"), DOCUMENTS)
async def test_document_is_not_set_on_the_object_of_another_account(
    house, put, monkeypatch, method, name, body, headers, status
):
    before(house, monkeypatch, PutObjectDocument, lambda: put("other", b"secret"))
    answer = await house.send(method, f"/theirs/key?{name}", body, **headers)
    assert answer.status == 403
    assert b"AccessDenied" in answer.body
    now = await found(house)
    assert now.properties.acl is None
    assert now.properties.tags is None
    assert now.data == b"secret"


@pytest.mark.parametrize(("method", "name", "body", "headers", "status"), DOCUMENTS)
async def test_document_is_set_on_a_new_object_of_the_same_account(
    house, put, monkeypatch, method, name, body, headers, status
):
    mine = house.services.accounts.first.id
    before(house, monkeypatch, PutObjectDocument, lambda: put(mine, b"again"))
    assert (await house.send(method, f"/theirs/key?{name}", body, **headers)).status == status
    now = await found(house)
    assert now.data == b"again"
    assert (now.properties.acl is not None) == (name == "acl")
    assert now.properties.tags == (b"a=b" if body else None)


async def test_object_that_is_always_being_replaced_gets_its_document_and_is_copied(house, put, monkeypatch):
    mine = house.services.accounts.first.id
    before(house, monkeypatch, PutObjectDocument, lambda: put(mine, b"again"), times=12)
    assert (await house.send("PUT", "/theirs/key?tagging", TAGS)).status == 200
    before(house, monkeypatch, CopyObject, lambda: put(mine, b"again"), times=12)
    assert (await house.send("PUT", "/bucket/copy", x_amz_copy_source="theirs/key")).status == 200


async def test_copy_is_not_made_of_the_object_of_another_account(house, put, monkeypatch):
    before(house, monkeypatch, CopyObject, lambda: put("other", b"secret"))
    answer = await house.send("PUT", "/bucket/copy", x_amz_copy_source="theirs/key")
    assert answer.status == 403
    assert b"AccessDenied" in answer.body
    assert await found(house, "bucket", "copy") is None


async def test_copy_is_made_of_a_new_object_of_the_same_account(house, put, monkeypatch):
    mine = house.services.accounts.first.id
    before(house, monkeypatch, CopyObject, lambda: put(mine, b"again"))
    assert (await house.send("PUT", "/bucket/copy", x_amz_copy_source="theirs/key")).status == 200
    copied = await found(house, "bucket", "copy")
    assert copied.data == b"again"


async def test_part_is_not_copied_from_the_object_of_another_account(house, put, monkeypatch):
    begun = await house.send("POST", "/bucket/copy?uploads")
    upload = begun.body.decode().partition("<UploadId>")[2].partition("<")[0]
    before(house, monkeypatch, CopyPart, lambda: put("other", b"secret"))
    target = f"/bucket/copy?uploadId={upload}&partNumber=1"
    answer = await house.send("PUT", target, x_amz_copy_source="theirs/key")
    assert answer.status == 403
    assert b"AccessDenied" in answer.body
    assert b"<Part>" not in (await house.send("GET", f"/bucket/copy?uploadId={upload}")).body


@pytest.mark.parametrize(("owner", "status"), [("other", 403), ("mine", 200)])
async def test_read_of_a_replaced_object_is_authorized_again(house, put, monkeypatch, owner, status):
    assert (await house.send("PUT", "/bucket/big", bytes(100))).status == 200
    big = await found(house, "bucket", "big")
    bucket = (await house.engine.bucket("theirs")).id
    mine = house.services.accounts.first.id
    command = CommitObject(
        id="big", at=1, bucket=bucket, key="key", content=Content(size=100, blob=big.blob), etag="e",
        properties=ObjectProperties(owner=mine),
    )  # fmt: skip
    await house.engine.apply(command)
    new = mine if owner == "mine" else owner

    async def replaced(*_: Any) -> Any:
        await put(new, b"secret")
        raise BlobMissing("gone")

    monkeypatch.setattr(house.storage, "open", replaced)
    answer = await house.send("GET", "/theirs/key?versionId=null")
    assert answer.status == status
    assert (answer.body == b"secret") == (status == 200)


async def test_document_that_does_not_arrive_in_time_is_refused(house, monkeypatch):
    monkeypatch.setattr(documents, "ARRIVAL_TIMEOUT", 0.01)
    monkeypatch.setattr(documents, "MIN_BYTES_PER_SECOND", 1e9)
    reader, writer = await house.connect()
    writer.write(b"PUT /bucket?tagging HTTP/1.1\r\nhost: localhost\r\ncontent-length: 100\r\n\r\n<Tagging>")
    answer = await reader.read()  # up to the end of the connection
    assert answer.startswith(b"HTTP/1.1 400 ")
    assert b"<Code>RequestTimeout</Code>" in answer
    assert answer.lower().count(b"connection: close") == 1


async def put_in_parts(house: Any) -> None:
    begun = await house.send("POST", "/bucket/key?uploads")
    upload = begun.body.decode().partition("<UploadId>")[2].partition("<")[0]
    listed = ""
    for number, body in ((1, bytes(5 * 1024 * 1024)), (2, b"2")):
        part = await house.send("PUT", f"/bucket/key?partNumber={number}&uploadId={upload}", body)
        listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{part.headers['etag']}</ETag></Part>"
    whole = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    assert (await house.send("POST", f"/bucket/key?uploadId={upload}", whole)).status == 200


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_part_is_read_without_the_list_of_all_parts(house, monkeypatch, method):
    """The list may have 10,000 parts."""
    await put_in_parts(house)
    monkeypatch.setattr(house.engine, "parts", None)
    answer = await house.send(method, "/bucket/key?partNumber=2")
    assert answer.status == 206
    assert answer.body == (b"2" if method == "GET" else b"")
    assert answer.headers["content-range"] == "bytes 5242880-5242880/5242881"
    assert answer.headers["x-amz-mp-parts-count"] == "2"


@pytest.mark.parametrize(
    ("method", "read_by", "query"),
    [("GET", "segments", ""), ("GET", "part", "?partNumber=1"), ("HEAD", "part", "?partNumber=1")],
)
async def test_object_of_parts_that_is_replaced_before_they_are_found_is_read_anew(
    house, monkeypatch, method, read_by, query
):
    await put_in_parts(house)
    read = getattr(house.engine, read_by)

    async def replace_first(*args: Any, **options: Any) -> Any:
        monkeypatch.setattr(house.engine, read_by, read)
        assert (await house.send("PUT", "/bucket/key", b"new")).status == 200
        return await read(*args, **options)

    monkeypatch.setattr(house.engine, read_by, replace_first)
    answer = await house.send(method, f"/bucket/key{query}")
    assert answer.headers["content-length"] == "3"
    assert answer.body == (b"new" if method == "GET" else b"")


@pytest.mark.parametrize(("method", "headers"), [("GET", {}), ("PUT", {"x_amz_copy_source": "bucket/key"})])
async def test_blob_is_kept_from_the_moment_that_a_request_reads_its_row(house, monkeypatch, method, headers):
    await house.put("/bucket/key", b"old")
    read = house.engine.object
    removable = []

    async def replace_afterwards(*args: Any, **options: Any) -> Any:
        monkeypatch.setattr(house.engine, "object", read)
        records = await read(*args, **options)
        await house.put("/bucket/key", b"new")
        removable.append(await house.garbage())
        return records

    monkeypatch.setattr(house.engine, "object", replace_afterwards)
    path = "/bucket/copy" if headers else "/bucket/key"
    assert (await house.send(method, path, **headers)).status == 200
    assert removable == [[]]
    assert len(await house.garbage()) == 1
