"""Multipart uploads and copies through a gateway, over HTTP."""

import asyncio
import hashlib

import pytest
from bleepstore.metadata.commands import AbortUpload
from bleepstore.sqlite.apply import upload_parts
from bleepstore.storage import BlobMissing, Unavailable
from bleepstore.upkeep.cleanup import expire_uploads, remove_garbage
from bleepstore_testing.memory_backends.memory_upstream import Pause, Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]
MIB = 1 << 20
FIRST = b"1" * (5 * MIB)
LAST = b"2" * 10


@pytest.fixture(
    params=[
        {},
        {"content_tokens": True},
        {"parts_are_blobs": True},
        {"copies": False},
        {"copies": False, "parts_are_blobs": True},
    ],
    ids=["generations", "ETags", "parts are blobs", "no copies", "no copies, parts are blobs"],
)
def upstream(request) -> Upstream:
    return Upstream(**request.param)


async def reached(pause: Pause) -> None:
    async with asyncio.timeout(60):
        await pause.reached.wait()


async def begin(server, key: str = "key", **headers) -> str:
    answer = await server.send("POST", f"/bucket/{key}?uploads", **headers)
    assert answer.status == 200, answer.body
    return answer.text("UploadId")


async def put_part(server, upload: str, number: int, body: bytes) -> str:
    return (await server.put(f"/bucket/key?partNumber={number}&uploadId={upload}", body)).headers["etag"]


async def complete(server, upload: str, *parts: tuple[int, str], **headers):
    """Each part is a pair of number and ETag."""
    listed = "".join(
        f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>" for number, etag in parts
    )
    body = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    return await server.send("POST", f"/bucket/key?uploadId={upload}", body, **headers)


def etag_of(*parts: bytes) -> str:
    digests = b"".join(hashlib.md5(part).digest() for part in parts)
    return f"{hashlib.md5(digests).hexdigest()}-{len(parts)}"


async def test_upload_becomes_one_object_that_remembers_its_parts(server):
    upload = await begin(server, content_type="text/x", x_amz_meta_who="me", x_amz_acl="public-read")
    await put_part(server, upload, 1, b"replaced")
    first_etag = await put_part(server, upload, 1, FIRST)
    last_etag = await put_part(server, upload, 3, LAST)
    etags = [(1, first_etag), (3, last_etag)]
    unused = await put_part(server, upload, 4, b"not named")
    assert unused

    completion = await complete(server, upload, *etags)
    assert completion.text("ETag") == f"&quot;{etag_of(FIRST, LAST)}&quot;"
    stored = server.upstream.objects["bucket/key"]
    assert stored.data == FIRST + LAST
    assert stored.headers["content-type"] == "text/x"
    assert stored.metadata == {"who": "me"}

    answer = await server.send("GET", "/bucket/key")
    assert answer.body == FIRST + LAST
    assert answer.headers["etag"] == f'"{etag_of(FIRST, LAST)}"'
    for number, body in ((1, FIRST), (2, LAST)):
        part = await server.send("GET", f"/bucket/key?partNumber={number}")
        assert part.status == 206
        assert part.body == body
        assert part.headers["x-amz-mp-parts-count"] == "2"
    attributes = await server.send("GET", "/bucket/key?attributes", x_amz_object_attributes="ObjectParts")
    assert attributes.text("PartsCount") == "2"
    assert (await server.row("key")).properties.acl is not None

    again = await complete(server, upload, *etags)
    assert again.status == 200
    assert again.body == completion.body

    await remove_garbage(server.services)
    assert server.upstream.traces() == ["bucket/key"]
    assert list(await server.engine.garbage(10)) == []

    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    await remove_garbage(server.services)
    assert server.upstream.traces() == []


async def test_empty_part_is_an_empty_object(server):
    upload = await begin(server)
    etag = await put_part(server, upload, 1, b"")
    completion = await complete(server, upload, (1, etag))
    assert completion.status == 200
    assert await server.get("/bucket/key") == b""
    assert server.upstream.objects["bucket/key"].data == b""


async def test_condition_of_a_completion_is_decided_before_upstream_is_touched(server):
    await server.put("/bucket/key", b"old")
    upload = await begin(server)
    part = (1, await put_part(server, upload, 1, LAST))
    answer = await complete(server, upload, part, if_none_match="*")
    assert answer.status == 412
    assert await server.get("/bucket/key") == b"old"

    answer = await complete(server, upload, part)
    assert answer.status == 200
    assert await server.get("/bucket/key") == LAST


async def test_completion_is_repeated_if_a_part_arrives_during_it(server):
    upload = await begin(server)
    etag = await put_part(server, upload, 1, LAST)
    pause = server.upstream.pause("seal")
    completion = asyncio.create_task(complete(server, upload, (1, etag)))
    await reached(pause)
    await put_part(server, upload, 2, b"another")
    pause.resume()
    assert (await completion).status == 200
    assert await server.get("/bucket/key") == LAST


async def test_uploads_of_a_deleted_bucket_are_dropped_upstream(server, monkeypatch):
    """Removes all garbage, also that which the command itself leaves to background tasks."""
    monkeypatch.setattr(upload_parts, "MAX_DELETED_UPLOADS", 1)
    for _ in range(3):
        await put_part(server, await begin(server), 1, LAST)
    answer = await server.send("DELETE", "/bucket")
    assert answer.status == 204
    assert await expire_uploads(server.services) == 2
    await remove_garbage(server.services)
    assert server.upstream.traces() == []
    assert list(await server.engine.garbage(10)) == []


async def test_upload_that_is_completed_twice_at_once_is_one_object(server):
    upload = await begin(server)
    part = (1, await put_part(server, upload, 1, LAST))
    answers = await asyncio.gather(*(complete(server, upload, part) for _ in range(5)))
    assert {answer.status for answer in answers} == {200}
    assert len({answer.body for answer in answers}) == 1
    assert await server.get("/bucket/key") == LAST


async def test_abort_waits_for_a_completion_that_is_being_published(server):
    upload = await begin(server)
    part = (1, await put_part(server, upload, 1, LAST))
    pause = server.upstream.pause("publish")
    completion = asyncio.create_task(complete(server, upload, part))
    await reached(pause)

    abort = asyncio.create_task(server.send("DELETE", f"/bucket/key?uploadId={upload}"))
    for _ in range(200):
        await asyncio.sleep(0)
    assert not abort.done()

    pause.resume()
    assert (await completion).status == 200
    await abort
    assert await server.get("/bucket/key") == LAST


async def test_aborted_upload_leaves_nothing_upstream(server):
    upload = await begin(server)
    await put_part(server, upload, 1, LAST)
    answer = await server.send("DELETE", f"/bucket/key?uploadId={upload}")
    assert answer.status == 204

    answer = await server.send("PUT", f"/bucket/key?partNumber=1&uploadId={upload}", b"late")
    assert answer.code == "NoSuchUpload"
    await remove_garbage(server.services)
    assert server.upstream.traces() == []
    assert list(await server.engine.garbage(10)) == []


async def test_abort_that_fails_upstream_is_retried(server):
    upload = await begin(server)
    await put_part(server, upload, 1, LAST)
    server.upstream.fail("abort_upload", Unavailable("down"))
    answer = await server.send("DELETE", f"/bucket/key?uploadId={upload}")
    assert answer.status == 204
    server.upstream.fail("abort_upload", Unavailable("down"))
    await remove_garbage(server.services)
    assert upload in [garbage.blob for garbage in await server.engine.garbage(10)]
    await remove_garbage(server.services)
    assert server.upstream.traces() == []
    assert list(await server.engine.garbage(10)) == []


async def test_uploads_of_a_deleted_bucket_are_aborted_upstream(server):
    upload = await begin(server)
    await put_part(server, upload, 1, LAST)
    answer = await server.send("DELETE", "/bucket")
    assert answer.status == 204
    await remove_garbage(server.services)
    assert server.upstream.traces() == []


async def test_part_of_an_upload_that_is_aborted_meanwhile_leaves_nothing(server):
    upload = await begin(server)
    pause = server.upstream.pause("seal")
    part = asyncio.create_task(server.send("PUT", f"/bucket/key?partNumber=1&uploadId={upload}", LAST))
    await reached(pause)
    await server.send("DELETE", f"/bucket/key?uploadId={upload}")
    pause.resume()
    assert (await part).code == "NoSuchUpload"
    await remove_garbage(server.services)
    assert server.upstream.traces() == []


async def test_upload_into_a_bucket_that_is_gone_is_not_left_upstream(server):
    pause = server.upstream.pause("begin_upload answered")
    begun = asyncio.create_task(server.send("POST", "/bucket/key?uploads"))
    await reached(pause)
    answer = await server.send("DELETE", "/bucket")
    assert answer.status == 204
    pause.resume()
    assert (await begun).code == "NoSuchBucket"
    assert server.upstream.traces() == []


async def test_concurrent_parts_with_one_number_can_be_completed(server):
    upload = await begin(server)
    bodies = [b"%d" % number for number in range(10)]
    await asyncio.gather(*(put_part(server, upload, 1, body) for body in bodies))
    listed = await server.send("GET", f"/bucket/key?uploadId={upload}")
    etag = listed.text("ETag").replace("&quot;", "")
    answer = await complete(server, upload, (1, etag))
    assert answer.status == 200
    assert hashlib.md5(await server.get("/bucket/key")).hexdigest() == etag
    await remove_garbage(server.services)
    assert server.upstream.traces() == ["bucket/key"]


class LastPartWins(dict[str, bytes]):
    """The last part that was sent with a number is valid, as on AWS."""

    def __setitem__(self, name: str, data: bytes) -> None:
        for other in [other for other in self if other.rpartition("-")[0] == name.rpartition("-")[0]]:
            del self[other]
        super().__setitem__(name, data)


async def test_part_that_upstream_keeps_is_the_one_of_the_row(server, monkeypatch):
    upload = await begin(server)
    server.upstream.parts = LastPartWins()
    for upstream_upload in server.upstream.uploads.values():
        upstream_upload.parts = LastPartWins()
    apply = server.engine.apply
    commits = iter(range(10))

    async def commit_in_reverse_order(command):
        if type(command).__name__ == "CommitPart":
            for _ in range(50 * (10 - next(commits))):
                await asyncio.sleep(0)
        return await apply(command)

    monkeypatch.setattr(server.engine, "apply", commit_in_reverse_order)
    await asyncio.gather(*(put_part(server, upload, 1, b"%d" % number) for number in range(10)))
    listed = await server.send("GET", f"/bucket/key?uploadId={upload}")
    etag = listed.text("ETag").replace("&quot;", "")
    answer = await complete(server, upload, (1, etag))
    assert answer.status == 200
    assert hashlib.md5(await server.get("/bucket/key")).hexdigest() == etag


async def test_part_with_a_wrong_digest_changes_nothing(server):
    upload = await begin(server)
    etag = await put_part(server, upload, 1, LAST)
    path = f"/bucket/key?partNumber=1&uploadId={upload}"
    answer = await server.send("PUT", path, b"x", content_md5="AAAAAAAAAAAAAAAAAAAAAA==")
    assert answer.code == "BadDigest"

    answer = await complete(server, upload, (1, etag))
    assert answer.status == 200
    assert await server.get("/bucket/key") == LAST


async def test_completion_with_part_missing_upstream_is_invalid_part(server, upstream):
    upload = await begin(server)
    etag = await put_part(server, upload, 1, LAST)
    upstream.parts.clear()
    for upstream_upload in upstream.uploads.values():
        upstream_upload.parts.clear()
    answer = await complete(server, upload, (1, etag))
    assert answer.code == "InvalidPart"
    assert await server.intents() == []


async def test_part_that_another_worker_has_replaced_upstream_is_invalid_until_it_is_sent_again(
    server, launch, upstream
):
    """Two clients send part 1. The cloud has the part that arrived last, and the row the last commit."""
    other = await launch()
    upload = await begin(server)
    kept = LastPartWins()
    upstream.parts = kept
    for upstream_upload in upstream.uploads.values():
        upstream_upload.parts = kept

    pause = upstream.pause("publish answered")
    first = asyncio.create_task(put_part(server, upload, 1, b"first"))
    await reached(pause)
    second_etag = await put_part(other, upload, 1, b"second")
    assert second_etag
    pause.resume()
    etag = await first

    refused = await complete(server, upload, (1, etag))
    assert refused.status == 400
    assert refused.code == "InvalidPart"
    assert await server.intents() == []

    again = await put_part(server, upload, 1, b"first")
    answer = await complete(server, upload, (1, again))
    assert answer.status == 200
    assert await server.get("/bucket/key") == b"first"


@pytest.mark.parametrize("point", ["seal", "publish"])
async def test_completion_with_a_missing_part_keeps_the_old_object(server, point):
    await server.put("/bucket/key", b"old")
    upload = await begin(server)
    etag = await put_part(server, upload, 1, LAST)
    server.upstream.fail(point, BlobMissing("the part is not there"))
    refused = await complete(server, upload, (1, etag))
    assert refused.status == 400
    assert refused.code == "InvalidPart"
    assert await server.get("/bucket/key") == b"old"
    assert await server.intents() == []


async def test_expired_upload_is_aborted_upstream(server):
    """The background task applies only the command, so the upload in the cloud becomes garbage."""
    upload = await begin(server)
    await put_part(server, upload, 1, LAST)
    bucket = await server.bucket()
    await server.engine.apply(AbortUpload(id="a", at=1, bucket=bucket.id, key="key", upload=upload))
    await remove_garbage(server.services)
    assert server.upstream.traces() == []


# --- copies -------------------------------------------------------------------------------------------


async def test_copy_is_an_object_of_its_own(server):
    put = await server.put("/bucket/source", FIRST, content_type="text/x", x_amz_meta_who="me")
    copied = await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/source")
    assert copied.text("ETag") == put.headers["etag"].replace('"', "&quot;")
    stored = server.upstream.objects["bucket/copy"]
    assert stored.data == FIRST
    assert stored.headers["content-type"] == "text/x"
    assert stored.metadata == {"who": "me"}

    await server.send("DELETE", "/bucket/source")
    await remove_garbage(server.services)
    assert await server.get("/bucket/copy") == FIRST
    assert server.upstream.traces() == ["bucket/copy"]


@pytest.mark.parametrize("body", [b"", b"small"])
async def test_copy_onto_itself_replaces_the_metadata(server, body):
    await server.put("/bucket/key", body, x_amz_meta_who="old")
    copied = await server.send(
        "PUT",
        "/bucket/key",
        x_amz_copy_source="/bucket/key",
        x_amz_metadata_directive="REPLACE",
        x_amz_meta_who="new",
    )
    assert copied.status == 200
    assert server.upstream.objects["bucket/key"].metadata == {"who": "new"}

    answer = await server.send("GET", "/bucket/key")
    assert answer.body == body
    assert answer.headers["x-amz-meta-who"] == "new"


async def test_copy_of_a_multipart_object_has_the_md5_of_its_bytes(server):
    upload = await begin(server)
    etag = await put_part(server, upload, 1, LAST)
    await complete(server, upload, (1, etag))
    await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/key")
    answer = await server.send("GET", "/bucket/copy")
    assert answer.body == LAST
    assert answer.headers["etag"] == f'"{hashlib.md5(LAST).hexdigest()}"'


async def test_refused_copy_changes_nothing(server):
    await server.put("/bucket/source", b"source")
    await server.put("/bucket/copy", b"old")
    answer = await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/source", if_none_match="*")
    assert answer.status == 412
    assert await server.get("/bucket/copy") == b"old"
    assert sorted(server.upstream.traces()) == ["bucket/copy", "bucket/source"]


async def test_copy_is_repeated_if_its_source_is_replaced(server):
    await server.put("/bucket/source", b"old")
    pause = server.upstream.pause("seal")
    copy = asyncio.create_task(server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/source"))
    await reached(pause)
    await server.put("/bucket/source", b"new")
    pause.resume()
    assert (await copy).status == 200
    assert await server.get("/bucket/copy") in (b"old", b"new")
    row = await server.row("copy")
    assert row.etag == hashlib.md5(server.upstream.objects["bucket/copy"].data).hexdigest()


async def test_part_is_copied_from_a_span(server):
    await server.put("/bucket/source", b"0123456789")
    upload = await begin(server)
    path = f"/bucket/key?partNumber=1&uploadId={upload}"
    source = {"x_amz_copy_source": "/bucket/source"}
    copied = await server.send("PUT", path, x_amz_copy_source_range="bytes=2-5", **source)
    etag = copied.text("ETag").replace("&quot;", "")
    assert etag == hashlib.md5(b"2345").hexdigest()

    server.upstream.put("bucket", "source", b"changed")
    await server.send("PUT", f"/bucket/key?partNumber=2&uploadId={upload}", **source)

    answer = await complete(server, upload, (1, etag))
    assert answer.status == 200
    assert await server.get("/bucket/key") == b"2345"
    await remove_garbage(server.services)
    assert sorted(server.upstream.traces()) == ["bucket/key", "bucket/source"]
