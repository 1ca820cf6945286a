"""The server is killed at each step of a write: no acknowledged object is lost, and none is incomplete.

A new server with the same database and the same cloud resolves the intent, at the first request for the key
or in a background task.
"""

import asyncio
import contextlib
import lzma
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataFull, MetadataUnavailable
from bleepstore.objects.gateway import writes
from bleepstore.storage import Unavailable
from bleepstore.storage.native import UpstreamObject
from bleepstore.upkeep.cleanup import remove_garbage
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_testing.memory_backends.memory_upstream import Upstream

from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param)


def stop_at(server, point: str) -> asyncio.Event:
    """Stop the server forever at ``point``. The event is set when a request gets there.

    A point is a call to the cloud, or ``before:`` or ``after:`` with the name of a command.
    """
    if ":" not in point:
        return server.upstream.pause(point).reached
    when, name = point.split(":")
    reached = asyncio.Event()
    apply: Callable[..., Any] = server.engine.apply

    async def stopping(command: Any) -> Any:
        if type(command).__name__ != name:
            return await apply(command)
        if when == "after":
            await apply(command)
        reached.set()
        return await asyncio.Event().wait()

    server.engine.apply = stopping
    return reached


async def cut_off(server, launch, point: str, method: str, path: str, body: bytes = b"", **headers: Any):
    """Kill the server when a request reaches ``point``, and start the next one."""
    reached = stop_at(server, point)
    request = asyncio.create_task(server.send(method, path, body, **headers))
    async with asyncio.timeout(60):
        await reached.wait()
    await server.die()
    server.upstream.heal()
    with contextlib.suppress(Exception):
        await request
    return await launch()


BEFORE_PUBLISH = ["write", "seal", "before:Reserve", "after:Reserve", "publish"]
AFTER_PUBLISH = ["publish answered", "before:CommitObject", "after:CommitObject"]


@pytest.mark.parametrize("upkeep", [True, False], ids=["upkeep", "request"])
@pytest.mark.parametrize("old", [b"old", None], ids=["over an object", "over nothing"])
@pytest.mark.parametrize("point", [*BEFORE_PUBLISH, *AFTER_PUBLISH])
async def test_interrupted_put_is_complete_or_absent(server, launch, point, old, upkeep):
    if old is not None:
        await server.put("/bucket/key", old, x_amz_meta_who="old")

    server = await cut_off(
        server, launch, point, "PUT", "/bucket/key", b"new", x_amz_meta_who="new", x_amz_acl="public-read"
    )
    await resolve_intents(server, upkeep=upkeep)

    if point in AFTER_PUBLISH:
        assert await server.get("/bucket/key") == b"new"
        row = await server.row("key")
        assert row.properties.attributes.metadata == {"who": "new"}
        assert row.properties.acl is not None
        assert row.properties.attributes.checksum is not None
    elif old is None:
        answer = await server.send("GET", "/bucket/key")
        assert answer.code == "NoSuchKey"
    else:
        assert await server.get("/bucket/key") == old
        assert (await server.row("key")).properties.attributes.metadata == {"who": "old"}
    await assert_consistent(server)

    await server.put("/bucket/key", b"later")
    assert await server.get("/bucket/key") == b"later"


async def test_put_interrupted_by_an_earlier_release_is_committed(launch, upstream, tmp_path):
    """``stores/gateway-schema-2.db.xz``: commit f5aed7d was killed after it had published an object."""
    stored = Path(__file__).parents[2] / "stores" / "gateway-schema-2.db.xz"
    (tmp_path / "metadata.db").write_bytes(lzma.decompress(stored.read_bytes()))
    upstream.store_id = "c2b9fc860fe4471a3099488f5231e7e1"
    upstream.put("bucket", "key", b"new", headers={"content-type": "text/x"}, metadata={"who": "new"})
    server = await launch()
    (intent,) = await server.intents()
    await resolve_intents(server, upkeep=True)
    row = await server.row("key")
    assert row.properties == intent.command.properties
    assert row.properties.tags == b"a=b"
    assert row.properties.attributes.metadata == {"who": "new"}
    assert await server.get("/bucket/key") == b"new"
    await assert_consistent(server)


async def resolve_intents(server, *, upkeep: bool) -> None:
    """Let the background task resolve the intents, or else a write of the key that is refused."""
    if upkeep:
        await server.services.objects.recover()
    else:
        await server.send("PUT", "/bucket/key", b"never", if_match='"another"')
    assert await server.intents() == []


async def assert_consistent(server) -> None:
    """The metadata matches the cloud, and the cloud has no other data."""
    listing = await server.engine.list_objects(
        (await server.bucket()).id, prefix="", delimiter="", after="", limit=100
    )
    rows = [await server.row(entry.key) for entry in listing.entries]
    upstream_tokens = {name: stored.token for name, stored in server.upstream.objects.items()}
    assert {row.blob: row.token for row in rows} == upstream_tokens
    assert sorted(server.upstream.traces()) == sorted(upstream_tokens)


@pytest.mark.parametrize("upkeep", [True, False], ids=["upkeep", "request"])
@pytest.mark.parametrize(
    ("point", "is_deleted"),
    [
        ("before:Reserve", False),
        ("after:Reserve", False),
        ("delete", False),
        ("delete answered", True),
        ("before:DeleteObject", True),
        ("after:DeleteObject", True),
    ],
)
async def test_interrupted_delete_is_complete_or_absent(server, launch, point, is_deleted, upkeep):
    await server.put("/bucket/key", b"old")
    server = await cut_off(server, launch, point, "DELETE", "/bucket/key")
    await resolve_intents(server, upkeep=upkeep)
    await assert_consistent(server)
    if is_deleted:
        answer = await server.send("GET", "/bucket/key")
        assert answer.code == "NoSuchKey"
    else:
        assert await server.get("/bucket/key") == b"old"


@pytest.mark.parametrize("point", ["after:Reserve", "publish answered"])
async def test_interrupted_identical_overwrite_is_resolved_by_upstream_state(server, launch, point):
    """If tokens are digests of the bytes, only type and metadata show whether the write succeeded."""
    await server.put("/bucket/key", b"same", x_amz_meta_who="old")
    server = await cut_off(server, launch, point, "PUT", "/bucket/key", b"same", x_amz_meta_who="new")
    await server.services.objects.recover()
    row = await server.row("key")
    assert row.properties.attributes.metadata == server.upstream.objects["bucket/key"].metadata
    await assert_consistent(server)


@pytest.fixture
def no_digests(monkeypatch: pytest.MonkeyPatch) -> None:
    """The cloud returns no digest of the bytes, like AWS for encrypted objects."""
    stat = NativeMemoryBackend.stat

    async def stat_without_digests(storage: NativeMemoryBackend, name: str) -> UpstreamObject | None:
        described = await stat(storage, name)
        return described and replace(described, fingerprint="", etag=None)

    monkeypatch.setattr(NativeMemoryBackend, "stat", stat_without_digests)


@pytest.mark.usefixtures("no_digests")
@pytest.mark.parametrize("old", [b"old", None], ids=["over an object", "over nothing"])
@pytest.mark.parametrize(("point", "is_published"), [("publish", False), ("publish answered", True)])
async def test_put_without_a_digest_is_recognised_by_its_other_properties(
    server, launch, point, old, is_published
):
    if old is not None:
        await server.put("/bucket/key", old, x_amz_meta_who="old")
    headers = {"x_amz_meta_who": "new", "x_amz_acl": "public-read"}

    server = await cut_off(server, launch, point, "PUT", "/bucket/key", b"new", **headers)
    await server.services.objects.recover()

    await assert_consistent(server)
    row = await server.row("key")
    if is_published:
        assert row.properties.attributes.metadata["who"] == "new"
        assert row.properties.acl is not None
    elif old is None:
        assert row is None
    else:
        assert row.properties.attributes.metadata["who"] == "old"


@pytest.mark.usefixtures("no_digests")
async def test_foreign_object_is_not_taken_for_our_write_without_a_digest(server, launch):
    await server.put("/bucket/key", b"old")
    for theirs in (b"of another size", b"new"):
        server = await cut_off(
            server, launch, "publish", "PUT", "/bucket/key", b"new", x_amz_meta_who="we", x_amz_acl="private"
        )
        server.upstream.put("bucket", "key", theirs)
        await server.services.objects.recover()
        assert await server.get("/bucket/key") == theirs
        assert (await server.row("key")).properties.attributes.metadata == {}
        await assert_consistent(server)


@pytest.mark.usefixtures("no_digests")
async def test_completion_without_a_digest_ends_its_upload(server, launch):
    upload = (await server.send("POST", "/bucket/key?uploads", x_amz_meta_who="new")).text("UploadId")
    part = await server.put(f"/bucket/key?partNumber=2&uploadId={upload}", b"part")
    body = COMPLETION.format(part.headers["etag"]).encode()
    path = f"/bucket/key?uploadId={upload}"

    server = await cut_off(server, launch, "publish answered", "POST", path, body)
    await server.services.objects.recover()

    head = await server.send("HEAD", "/bucket/key")
    assert head.headers["etag"].endswith('-1"')

    answer = await server.send("GET", f"/bucket/key?uploadId={upload}")
    assert answer.code == "NoSuchUpload"
    await remove_garbage(server.services)
    await assert_consistent(server)


async def test_foreign_write_after_an_interrupted_put_is_adopted(server, launch):
    await server.put("/bucket/key", b"old", x_amz_acl="public-read")
    server = await cut_off(server, launch, "publish answered", "PUT", "/bucket/key", b"new")
    server.upstream.put("bucket", "key", b"theirs")
    await server.services.objects.recover()
    assert await server.get("/bucket/key") == b"theirs"
    assert (await server.row("key")).properties.acl is None
    await assert_consistent(server)


async def test_foreign_delete_after_an_interrupted_put_removes_the_row(server, launch):
    await server.put("/bucket/key", b"old")
    server = await cut_off(server, launch, "publish answered", "PUT", "/bucket/key", b"new")
    server.upstream.remove("bucket", "key")
    await server.services.objects.recover()
    answer = await server.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"
    assert await server.intents() == []


async def test_foreign_object_is_not_imported_by_an_unpublished_put(server, launch):
    server = await cut_off(server, launch, "publish", "PUT", "/bucket/key", b"new")
    server.upstream.put("bucket", "key", b"theirs")
    await server.services.objects.recover()
    answer = await server.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"
    assert await server.intents() == []
    assert server.upstream.objects["bucket/key"].data == b"theirs"


async def test_unresolved_intent_is_kept_and_blocks_no_other_key(server, launch, caplog):
    server = await cut_off(server, launch, "publish answered", "PUT", "/bucket/key", b"new")
    server.upstream.fail("stat", Unavailable("upstream is down"), times=3)
    assert await server.services.objects.recover() == 0
    assert "upstream is down" in caplog.text

    answer = await server.send("PUT", "/bucket/key", b"newer")
    assert answer.status == 503
    await server.put("/bucket/another", b"body")

    server.upstream.heal()
    assert await server.services.objects.recover() == 1
    assert await server.get("/bucket/key") == b"new"


@pytest.mark.parametrize("published", [True, False])
async def test_lost_answer_to_a_put_is_resolved(server, published):
    """If the result can be found out at once, the client gets it."""
    await server.put("/bucket/key", b"old")
    server.upstream.fail("publish answered" if published else "publish", Unavailable("no answer"))
    answer = await server.send("PUT", "/bucket/key", b"new")
    assert answer.status == (200 if published else 503)
    assert await server.get("/bucket/key") == (b"new" if published else b"old")
    await assert_consistent(server)


@pytest.mark.parametrize("removed", [True, False])
async def test_lost_answer_to_a_delete_is_resolved(server, removed):
    await server.put("/bucket/key", b"old")
    server.upstream.fail("delete answered" if removed else "delete", Unavailable("no answer"))
    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == (204 if removed else 503)
    await assert_consistent(server)


async def test_lost_answer_is_resolved_once_upstream_is_back(server, monkeypatch):
    monkeypatch.setattr(writes, "MIN_POLL_INTERVAL", 0.001)
    await server.put("/bucket/key", b"old")
    server.upstream.fail("publish answered", Unavailable("no answer"))
    server.upstream.fail("stat", Unavailable("upstream is down"), times=1_000_000)
    answer = await server.send("PUT", "/bucket/key", b"new")
    assert answer.status == 503
    assert len(await server.intents()) == 1

    server.upstream.heal()

    async def has_no_intents() -> bool:
        return not await server.intents()

    await async_wait_for(has_no_intents)
    assert await server.get("/bucket/key") == b"new"
    await assert_consistent(server)


@pytest.mark.parametrize("refusal", [MetadataFull("full"), MetadataUnavailable("unknown result")])
async def test_published_put_is_recorded_once_metadata_is_back(server, monkeypatch, refusal):
    """The old object was replaced. If the new one were removed, nothing would be left."""
    await server.put("/bucket/key", b"old")
    apply = server.engine.apply
    is_failing = True

    async def refusing(command: Any) -> Any:
        if is_failing and type(command).__name__ == "CommitObject":
            raise refusal
        return await apply(command)

    monkeypatch.setattr(server.engine, "apply", refusing)
    answer = await server.send("PUT", "/bucket/key", b"new")
    assert answer.status in (500, 507)
    assert server.upstream.objects["bucket/key"].data == b"new"

    answer = await server.send("GET", "/bucket/key")
    assert answer.status in (500, 507)

    is_failing = False
    assert await server.get("/bucket/key") == b"new"
    await assert_consistent(server)


async def test_interrupted_copy_is_complete_or_absent(server, launch):
    await server.put("/bucket/source", b"bytes")
    await server.put("/bucket/key", b"old")
    for point, body in (("publish", b"old"), ("publish answered", b"bytes")):
        server = await cut_off(
            server, launch, point, "PUT", "/bucket/key", x_amz_copy_source="/bucket/source"
        )
        await server.services.objects.recover()
        assert await server.get("/bucket/key") == body
        await assert_consistent(server)


PART = "<Part><PartNumber>2</PartNumber><ETag>{}</ETag></Part>"
COMPLETION = f"<CompleteMultipartUpload>{PART}</CompleteMultipartUpload>"


@pytest.mark.parametrize(
    ("point", "is_published"),
    [
        ("seal", False),
        ("before:Reserve", False),
        ("after:Reserve", False),
        ("publish", False),
        ("publish answered", True),
        ("before:CompleteUpload", True),
        ("after:CompleteUpload", True),
    ],
)
async def test_interrupted_completion_can_be_repeated(server, launch, point, is_published):
    await server.put("/bucket/key", b"old")
    upload = (await server.send("POST", "/bucket/key?uploads", x_amz_meta_who="new")).text("UploadId")
    part = await server.put(f"/bucket/key?partNumber=2&uploadId={upload}", b"part")
    body = COMPLETION.format(part.headers["etag"]).encode()
    path = f"/bucket/key?uploadId={upload}"

    server = await cut_off(server, launch, point, "POST", path, body)
    await server.services.objects.recover()
    assert await server.get("/bucket/key") == (b"part" if is_published else b"old")

    again = await server.send("POST", path, body)
    assert again.status == 200
    assert again.text("ETag").endswith("-1&quot;")
    head = await server.send("HEAD", "/bucket/key?partNumber=1")
    assert head.status == 206
    assert head.headers["x-amz-mp-parts-count"] == "1"
    assert head.headers["x-amz-meta-who"] == "new"
    assert await server.get("/bucket/key") == b"part"

    await remove_garbage(server.services)
    await assert_consistent(server)
