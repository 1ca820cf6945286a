"""Objects through a gateway, over HTTP: the cloud has the data and the attributes that a client sent."""

import asyncio
import base64
import hashlib
import re

import pytest
from bleepstore.access import Decision
from bleepstore.exchange import Access
from bleepstore.metadata.commands import FollowEvents, PutBucketDocument
from bleepstore.storage import AccessRefused, OutOfSpace, Unavailable, Unsupported

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


@pytest.mark.parametrize("size", [0, 1, 70_000, 3_000_000])
async def test_object_is_stored_upstream_under_bucket_and_key(server, size):
    body = bytes(size)
    put = await server.put(
        "/bucket/a/key", body, content_type="text/plain", cache_control="no-store", x_amz_meta_who="me"
    )
    assert put.headers["etag"] == f'"{md5(body)}"'

    stored = server.upstream.objects["bucket/a/key"]
    assert stored.data == body
    assert stored.headers == {"content-type": "text/plain", "cache-control": "no-store"}
    assert stored.metadata == {"who": "me"}

    assert await server.get("/bucket/a/key") == body
    head = await server.send("HEAD", "/bucket/a/key")
    assert head.status == 200
    assert head.headers["content-length"] == str(size)
    assert head.headers["x-amz-meta-who"] == "me"

    assert await server.intents() == []
    assert server.upstream.traces() == ["bucket/a/key"]


async def test_overwritten_object_is_the_new_one_and_leaves_nothing(server):
    await server.put("/bucket/key", b"old")
    await server.put("/bucket/key", b"new")
    assert await server.get("/bucket/key") == b"new"
    assert server.upstream.objects["bucket/key"].data == b"new"
    assert list(await server.engine.garbage(10)) == []


async def test_events_have_the_request_that_caused_them(server):
    bucket = await server.bucket()
    document = {"bucket": bucket.id, "name": "notification", "body": b"x"}
    await server.engine.apply(PutBucketDocument(id="1", at=1, **document))
    await server.engine.apply(FollowEvents(id="2", at=1, sinks=("sink",), followers=("sink",)))

    put = await server.put("/bucket/key", b"body")
    copy = await server.put("/bucket/copy", b"", x_amz_copy_source="bucket/key")
    delete = await server.send("DELETE", "/bucket/key")

    events = await server.engine.events("sink", 10)
    assert [(event.name, event.origin.request_id) for event in events] == [
        ("s3:ObjectCreated:Put", put.headers["x-amz-request-id"]),
        ("s3:ObjectCreated:Copy", copy.headers["x-amz-request-id"]),
        ("s3:ObjectRemoved:Delete", delete.headers["x-amz-request-id"]),
    ]


async def test_range_is_read_from_upstream(server):
    await server.put("/bucket/key", b"0123456789")
    assert await server.get("/bucket/key", range="bytes=2-4") == b"234"


async def test_deleted_object_is_gone_upstream(server):
    await server.put("/bucket/key", b"body")
    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert server.upstream.objects == {}

    answer = await server.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"

    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert await server.intents() == []
    assert list(await server.engine.garbage(10)) == []


async def test_upstream_object_without_a_row_is_not_served_or_deleted(server):
    server.upstream.put("bucket", "key", b"not imported")
    answer = await server.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"

    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert server.upstream.objects["bucket/key"].data == b"not imported"


async def test_body_with_a_wrong_digest_changes_nothing(server):
    await server.put("/bucket/key", b"old")
    answer = await server.send("PUT", "/bucket/key", b"new", content_md5="AAAAAAAAAAAAAAAAAAAAAA==")
    assert answer.code == "BadDigest"
    assert await server.get("/bucket/key") == b"old"
    assert server.upstream.traces() == ["bucket/key"]


async def test_refused_condition_changes_nothing(server):
    await server.put("/bucket/key", b"old")
    answer = await server.send("PUT", "/bucket/key", b"new", if_none_match="*")
    assert answer.status == 412

    answer = await server.send("PUT", "/bucket/key", b"new", if_match='"other"')
    assert answer.status == 412

    answer = await server.send("DELETE", "/bucket/key", if_match='"other"')
    assert answer.status == 412

    answer = await server.send("PUT", "/bucket/none", b"new", if_match='"other"')
    assert answer.status == 404
    assert await server.get("/bucket/key") == b"old"
    assert server.upstream.traces() == ["bucket/key"]
    assert await server.intents() == []


async def test_condition_that_holds_is_published(server):
    etag = (await server.put("/bucket/key", b"old", if_none_match="*")).headers["etag"]
    await server.put("/bucket/key", b"new", if_match=etag)
    assert await server.get("/bucket/key") == b"new"


@pytest.mark.parametrize("point", ["write", "seal", "publish"])
async def test_put_without_an_answer_from_upstream_is_503_and_leaves_nothing(server, point):
    await server.put("/bucket/key", b"old")
    server.upstream.fail(point, Unavailable("upstream is down"))
    answer = await server.send("PUT", "/bucket/key", b"new")
    assert answer.status == 503
    assert answer.code == "SlowDown"
    assert await server.get("/bucket/key") == b"old"
    assert server.upstream.traces() == ["bucket/key"]
    assert await server.intents() == []
    await server.put("/bucket/key", b"new")


@pytest.mark.parametrize("silent", ["stat", "discard"])
async def test_put_while_upstream_is_silent_does_not_wait_for_its_outcome(server, silent, monkeypatch):
    """The result is found out later."""
    monkeypatch.setattr("bleepstore.objects.gateway.writes.OUTCOME_TIMEOUT", 0.05)
    server.upstream.fail("publish", Unavailable("upstream is silent"))
    pause = server.upstream.pause(silent)
    async with asyncio.timeout(60):
        answer = await server.send("PUT", "/bucket/key", b"new")
        assert answer.status == 503
        assert answer.code == "SlowDown"
        pause.resume()
        await server.put("/bucket/key", b"new")
    assert await server.get("/bucket/key") == b"new"


async def test_delete_while_upstream_is_silent_does_not_wait_for_its_outcome(server, monkeypatch):
    monkeypatch.setattr("bleepstore.objects.gateway.writes.OUTCOME_TIMEOUT", 0.05)
    await server.put("/bucket/key", b"old")
    server.upstream.fail("delete", Unavailable("upstream is silent"))
    pause = server.upstream.pause("stat")
    async with asyncio.timeout(60):
        answer = await server.send("DELETE", "/bucket/key")
        assert answer.status == 503
        assert answer.code == "SlowDown"
        pause.resume()
        answer = await server.send("DELETE", "/bucket/key")
        assert answer.status == 204


@pytest.mark.parametrize("point", ["open", "delete"])
async def test_get_and_delete_without_an_answer_from_upstream_are_503(server, point, caplog):
    await server.put("/bucket/key", b"old")
    server.upstream.fail(point, Unavailable("upstream is down"))
    answer = await server.send("GET" if point == "open" else "DELETE", "/bucket/key")
    assert answer.status == 503
    assert answer.code == "SlowDown"
    assert "status 503" in caplog.text
    assert "upstream is down" in caplog.text
    assert await server.get("/bucket/key") == b"old"


@pytest.mark.parametrize("old", [b"old", None], ids=["over an object", "over nothing"])
async def test_write_refused_by_upstream_leaves_no_intent(server, old):
    """The cloud also refuses to return the state of the object."""
    if old is not None:
        await server.put("/bucket/key", old)
    server.upstream.fail("publish", Unsupported("such a name"))
    server.upstream.fail("stat", Unsupported("such a name"), times=99)
    answer = await server.send("PUT", "/bucket/key", b"new")
    assert answer.status == 400
    assert answer.code == "InvalidRequest"
    assert await server.intents() == []
    assert server.upstream.traces() == ([] if old is None else ["bucket/key"])

    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204

    answer = await server.send("DELETE", "/bucket")
    assert answer.status == 204


@pytest.mark.parametrize(
    ("fault", "status", "code"),
    [(AccessRefused, 403, "UpstreamAccessDenied"), (OutOfSpace, 507, "InsufficientStorage")],
)
async def test_refusal_that_outlasts_requests_is_logged_once(server, caplog, fault, status, code):
    def refuse(key: str) -> None:
        refusal = fault(f"{key}: an operator must act")
        refusal.add_note("an operator must act")
        server.upstream.fail("open", refusal)

    for key in "abc":
        await server.put(f"/bucket/{key}", b"body")
        refuse(key)
        answer = await server.send("GET", f"/bucket/{key}")
        assert answer.status == status
        assert answer.code == code
    assert caplog.text.count("an operator must act") == 1


async def test_refused_keys_leave_no_write_pending(server):
    await server.put("/bucket/key", b"old")
    for point, method in (("publish", "PUT"), ("delete", "DELETE")):
        server.upstream.fail(point, AccessRefused("the key is unknown"))
        server.upstream.fail("stat", AccessRefused("the key is unknown"), times=99)
        answer = await server.send(method, "/bucket/key", b"new" if method == "PUT" else b"")
        assert answer.status == 403
        assert answer.code == "UpstreamAccessDenied"
        assert await server.intents() == []
        server.upstream.heal()
    assert await server.get("/bucket/key") == b"old"


async def test_delete_objects_with_refused_keys_is_one_error(server):
    """An SDK would not notice that a thousand failed keys have the same cause."""
    await server.put("/bucket/key", b"body")
    server.upstream.fail("delete", AccessRefused("the key is unknown"))
    document = b"<Delete><Object><Key>key</Key></Object></Delete>"
    digest = base64.b64encode(hashlib.md5(document).digest()).decode()
    answer = await server.send("POST", "/bucket?delete", document, content_md5=digest)
    assert answer.status == 403
    assert answer.code == "UpstreamAccessDenied"


async def test_key_over_the_limit_of_upstream_is_too_long(server):
    server.upstream.longest = 20
    await server.put("/bucket/source", b"body")
    path = f"/bucket/{'k' * 20}"
    for answer in (
        await server.send("PUT", path, b"body"),
        await server.send("PUT", path, x_amz_copy_source="/bucket/source"),
        await server.send("POST", f"{path}?uploads"),
    ):
        assert answer.status == 400
        assert answer.code == "KeyTooLongError"
        message = answer.text("Message")
        assert message.startswith("Your key is too long")  # the wording of AWS
        assert re.findall(r"\d+", message) == ["27", "20"]  # the length with the bucket, and the limit

    answer = await server.send("GET", path)
    assert answer.code == "NoSuchKey"
    assert server.upstream.traces() == ["bucket/source"]


async def test_object_that_upstream_cannot_hold_is_refused_with_the_reason(server):
    server.upstream.fail("seal", Unsupported("no such metadata"))
    answer = await server.send("PUT", "/bucket/key", b"body")
    assert answer.status == 400
    assert answer.code == "InvalidRequest"
    assert "no such metadata" in answer.text("Message")


async def test_bucket_with_a_write_under_way_is_not_deleted(server):
    pause = server.upstream.pause("publish")
    put = asyncio.create_task(server.put("/bucket/key", b"body"))
    await pause.reached.wait()
    answer = await server.send("DELETE", "/bucket")
    assert answer.code == "BucketNotEmpty"
    pause.resume()
    await put
    assert await server.get("/bucket/key") == b"body"


async def test_put_whose_permission_was_revoked_leaves_nothing_upstream(server, monkeypatch):
    reader, writer = await server.connect()
    headers = "Host: localhost\r\nContent-Length: 3\r\nExpect: 100-continue\r\nConnection: close"
    writer.write(f"PUT /bucket/key HTTP/1.1\r\n{headers}\r\n\r\n".encode())
    async with asyncio.timeout(60):
        await reader.readuntil(b"\r\n\r\n")
        (anybody,) = server.services.authorizers

        async def deny(_: Access) -> Decision:
            return Decision.DENY

        monkeypatch.setattr(anybody, "authorize", deny)
        bucket = (await server.bucket()).id
        await server.engine.apply(
            PutBucketDocument(id=server.services.new_id(), at=2, bucket=bucket, name="tagging", body=b"a=b")
        )
        writer.write(b"new")
        raw = await reader.read()

    assert b"<Code>AccessDenied</Code>" in raw
    assert server.upstream.traces() == []
    assert await server.intents() == []


async def test_put_by_the_server_is_an_object_upstream(server):
    services = server.services
    stamp = {"id": services.new_id(), "at": services.clock()}
    await services.objects.put(await server.bucket(), "log", b"line", **stamp, content_type="text/plain")
    assert await server.get("/bucket/log") == b"line"
