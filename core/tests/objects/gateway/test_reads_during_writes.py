"""Reads do not wait for a stalled write of their key, and never get its bytes under the old ACL.

The writer is a second worker that stays alive. To the reader, it looks like a node that does not answer.
"""

import asyncio
import time
from dataclasses import dataclass
from typing import Any

import pytest
from bleepstore.access import Decision
from bleepstore.metadata.commands import Reserve
from bleepstore.objects.gateway import engines, writes
from bleepstore.storage import TokenMismatch, Unavailable
from bleepstore_testing.memory_backends.memory_upstream import Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

PUBLIC = {"x_amz_tagging": "access=public"}
SECRET = {"x_amz_tagging": "access=secret", "x_amz_acl": "authenticated-read"}
OUTSIDER = {"x_outsider": "yes"}
"""The header of a client that may not read secret objects."""
PART = "<Part><PartNumber>1</PartNumber><ETag>{}</ETag></Part>"
PARTS = f"<CompleteMultipartUpload>{PART}</CompleteMultipartUpload>"


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param)


@pytest.fixture
async def reader(launch, monkeypatch):
    """A server with the public object ``key``."""
    monkeypatch.setattr(writes, "HEAD_START", 0, raising=False)
    monkeypatch.setattr(writes, "attempts", lambda: engines.attempts(0.05))
    server = await launch()

    async def authorize(access) -> Decision:
        is_secret = access.object is not None and access.object.properties.tags == b"access=secret"
        return Decision.DENY if is_secret and "x-outsider" in access.exchange.headers else Decision.ALLOW

    server.services.authorizers[0].authorize = authorize
    await server.put("/bucket/key", b"old", **PUBLIC)
    return server


@pytest.fixture
async def writer(reader, launch):
    return await launch()


@dataclass
class Stalled:
    """A request that waits in a call to the cloud."""

    request: asyncio.Task
    released: asyncio.Future
    """If it gets an exception, the call raises it."""

    def resume(self) -> None:
        self.released.set_result(None)

    async def finish(self):
        self.resume()
        return await self.request


async def stall(server, point: str, method: str, path: str, body: bytes = b"", **headers: Any) -> Stalled:
    reached = asyncio.Event()
    released = asyncio.Future()

    async def wait() -> None:
        reached.set()
        await released

    server.upstream.when(point, wait)
    request = asyncio.create_task(server.send(method, path, body, **headers))
    async with asyncio.timeout(60):
        await reached.wait()
    return Stalled(request, released)


async def stall_write(server, kind: str, point: str) -> Stalled:
    """Begin to replace ``key`` by a secret object."""
    if kind == "put":
        return await stall(server, point, "PUT", "/bucket/key", b"new", **SECRET)
    if kind == "copy":
        await server.put("/bucket/source", b"new")
        source = {"x_amz_copy_source": "/bucket/source", "x_amz_tagging_directive": "REPLACE"}
        return await stall(server, point, "PUT", "/bucket/key", **source, **SECRET)
    upload = (await server.send("POST", "/bucket/key?uploads", **SECRET)).text("UploadId")
    part = await server.put(f"/bucket/key?partNumber=1&uploadId={upload}", b"new")
    parts = PARTS.format(part.headers["etag"]).encode()
    return await stall(server, point, "POST", f"/bucket/key?uploadId={upload}", parts)


async def release_as_expired(server) -> None:
    """Let the background task give up on all writes in progress."""
    clock = server.gateway.engines.clock
    server.gateway.engines.clock = lambda: clock() + engines.LEASE + 1
    assert await server.services.objects.recover() == 1
    server.gateway.engines.clock = clock


writes_of_bytes = pytest.mark.parametrize("kind", ["put", "copy", "upload"])


@writes_of_bytes
async def test_get_completes_a_published_write_and_is_authorized_again(reader, writer, kind):
    write = await stall_write(writer, kind, "publish answered")
    answer = await reader.send("GET", "/bucket/key", **OUTSIDER)
    assert answer.status == 403
    assert await reader.get("/bucket/key") == b"new"
    row = await reader.row("key")
    commands = reader.engine_seq()
    assert row.properties.acl is not None

    answer = await write.finish()
    assert answer.status == 200
    assert row.etag in answer.headers.get("etag", answer.text("ETag"))
    assert reader.engine_seq() == commands  # so there is no second event either


@pytest.mark.parametrize(
    ("method", "path", "headers"),
    [
        ("GET", "/bucket/key", {"range": "bytes=0-1"}),
        ("GET", "/bucket/key", {"if_match": '"another"'}),
        ("PUT", "/bucket/copy", {"x_amz_copy_source": "/bucket/key"}),
    ],
    ids=["range", "condition", "copy"],
)
async def test_other_reads_of_a_published_write_are_authorized_again(reader, writer, method, path, headers):
    write = await stall_write(writer, "put", "publish answered")
    answer = await reader.send(method, path, **headers, **OUTSIDER)
    assert answer.status == 403
    assert await reader.row("copy") is None
    await write.finish()


async def test_write_that_arrives_between_authorization_and_read_is_not_served(reader, writer):
    arrived = reader.upstream.pause("publish answered")
    write = await stall_write(writer, "put", "publish")
    assert await reader.get("/bucket/key", **OUTSIDER) == b"old"

    read = await stall(reader, "open", "GET", "/bucket/key", **OUTSIDER)
    write.resume()
    await arrived.reached.wait()
    answer = await read.finish()
    assert answer.status == 403

    arrived.resume()
    assert (await write.request).status == 200


async def test_read_keeps_the_intent_of_a_write_that_has_not_arrived(reader, writer):
    """With the same bytes, the cloud has the fingerprint of the intent before the write."""
    write = await stall(writer, "publish", "PUT", "/bucket/key", b"old", **SECRET)
    row = await reader.row("key")
    assert (await reader.services.objects.renew(await reader.bucket(), row)).seq == row.seq
    assert len(await reader.intents()) == 1

    answer = await write.finish()
    assert answer.status == 200


async def test_get_completes_a_write_of_the_same_bytes_with_a_later_date(reader, writer):
    write = await stall(writer, "publish answered", "PUT", "/bucket/key", b"old", **SECRET)
    if reader.upstream.content_tokens:
        headers = reader.upstream.objects["bucket/key"].headers
        reader.upstream.put("bucket", "key", b"old", headers=headers, modified=int(time.time() + 60) * 1000)
    answer = await reader.send("GET", "/bucket/key", **OUTSIDER)
    assert answer.status == 403

    answer = await write.finish()
    assert answer.status == 200


async def test_get_does_not_adopt_unknown_bytes_during_a_write(reader, writer):
    write = await stall_write(writer, "put", "publish answered")
    reader.upstream.put("bucket", "key", b"ne")
    answer = await reader.send("GET", "/bucket/key", **OUTSIDER)
    assert answer.status == 503
    await write.finish()


async def test_get_completes_a_delete(reader, writer):
    delete = await stall(writer, "delete answered", "DELETE", "/bucket/key")
    answer = await reader.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"
    await reader.put("/bucket/key", b"later")
    answer = await delete.finish()
    assert answer.status == 204
    assert await reader.get("/bucket/key") == b"later"


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("PUT", "/bucket/key", b"later"),
        ("DELETE", "/bucket/key", b""),
        ("DELETE", "/bucket/key?tagging", b""),
    ],
    ids=["put", "delete", "tags"],
)
async def test_completed_write_succeeds_and_keeps_later_changes(reader, writer, method, path, body):
    write = await stall_write(writer, "put", "publish answered")
    etag = (await reader.send("GET", "/bucket/key")).headers["etag"]
    answer = await reader.send(method, path, body)
    assert answer.status in (200, 204)
    commands = reader.engine_seq()
    answer = await write.finish()
    assert answer.status == 200
    assert answer.headers["etag"] == etag
    assert reader.engine_seq() == commands


@writes_of_bytes
async def test_completed_write_succeeds_without_a_response_of_the_cloud(reader, writer, kind):
    write = await stall_write(writer, kind, "publish answered")
    assert await reader.get("/bucket/key") == b"new"
    write.released.set_exception(Unavailable("no response"))
    assert (await write.request).status == 200


async def test_completed_write_is_not_repeated_if_the_cloud_refuses_a_second_attempt(reader, writer):
    write = await stall_write(writer, "put", "publish answered")
    assert await reader.get("/bucket/key") == b"new"
    await reader.put("/bucket/key", b"later")
    write.released.set_exception(TokenMismatch("the object has changed"))
    assert (await write.request).status == 503
    assert await reader.get("/bucket/key") == b"later"


@writes_of_bytes
@pytest.mark.parametrize("is_adopted", [False, True], ids=["unnoticed", "adopted"])
async def test_late_write_records_its_own_acl(reader, writer, kind, is_adopted):
    write = await stall_write(writer, kind, "publish")
    await release_as_expired(reader)

    arrived = reader.upstream.pause("publish answered")
    write.resume()
    await arrived.reached.wait()
    if is_adopted:
        await reader.get("/bucket/key")

    arrived.resume()
    assert (await write.request).status == 500

    answer = await reader.send("GET", "/bucket/key", **OUTSIDER)
    assert answer.status == 403
    assert await reader.get("/bucket/key") == b"new"
    assert await reader.intents() == []


async def test_late_delete_is_not_acknowledged_while_its_row_exists(reader, writer):
    deletion = await stall(writer, "delete", "DELETE", "/bucket/key")
    await release_as_expired(reader)
    answer = await deletion.finish()
    assert answer.status == 500

    answer = await reader.send("GET", "/bucket/key")
    assert answer.status == 404


async def test_late_write_keeps_the_row_of_a_write_that_overtakes_it(reader, writer):
    write = await stall_write(writer, "put", "publish")
    await release_as_expired(reader)
    apply = writer.engine.apply

    async def overtake(command: Any) -> Any:
        if isinstance(command, Reserve):
            await reader.put("/bucket/key", b"later", **PUBLIC)
        return await apply(command)

    writer.engine.apply = overtake
    answer = await write.finish()
    assert answer.status == 500
    assert await reader.intents() == []
    assert await reader.get("/bucket/key", **OUTSIDER) == b"later"


async def test_upkeep_keeps_the_intent_of_a_write_of_its_own_process(reader):
    write = await stall_write(reader, "put", "publish")
    assert await reader.services.objects.recover() == 0

    answer = await write.finish()
    assert answer.status == 200


async def test_write_that_stalled_before_its_publication_is_given_up(reader, writer, monkeypatch):
    apply = writer.engine.apply
    clock = writer.gateway.engines.clock

    async def apply_and_stall(command: Any) -> Any:
        result = await apply(command)
        writer.gateway.engines.clock = lambda: clock() + 60_000
        return result

    monkeypatch.setattr(writer.engine, "apply", apply_and_stall)
    answer = await writer.send("PUT", "/bucket/key", b"new", **SECRET)
    assert answer.status == 503
    assert await reader.get("/bucket/key") == b"old"
    assert await reader.intents() == []


async def test_get_leaves_a_new_intent_to_its_writer(reader, writer, monkeypatch):
    """A node of release 0.6 answers 500 if a read completes its intent."""
    monkeypatch.setattr(writes, "HEAD_START", 60_000, raising=False)
    monkeypatch.setattr(writes, "attempts", engines.attempts)
    write = await stall_write(writer, "put", "publish answered")
    checks = asyncio.Semaphore(0)
    intent = reader.engine.intent

    async def counted(bucket: int, key: str) -> Any:
        checks.release()
        return await intent(bucket, key)

    monkeypatch.setattr(reader.engine, "intent", counted)

    read = asyncio.create_task(reader.get("/bucket/key"))
    async with asyncio.timeout(60):
        for _ in range(3):
            await checks.acquire()
    assert len(await reader.intents()) == 1

    answer = await write.finish()
    assert answer.status == 200
    assert await read == b"new"
