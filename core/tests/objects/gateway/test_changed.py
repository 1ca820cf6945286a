"""Changes that other programs make in the cloud update the metadata, and cause no lasting errors."""

import asyncio
import hashlib
from base64 import b64encode
from collections.abc import Callable
from dataclasses import replace
from hashlib import sha256
from typing import Any

import pytest
from bleepstore.access import Decision
from bleepstore.exchange import Access
from bleepstore.http.dates import parse_http_date
from bleepstore.metadata import Refused
from bleepstore.metadata.commands import DeleteObject
from bleepstore.storage import TokenMismatch
from bleepstore_testing.memory_backends.memory_upstream import Upstream

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


@pytest.fixture(params=[False, True], ids=["generations", "ETags"])
def upstream(request) -> Upstream:
    return Upstream(content_tokens=request.param)


def called(server, point: str) -> bool:
    return any(call == point for call, _ in server.upstream.calls)


async def test_changed_object_is_read_as_it_is_now(server):
    await server.put(
        "/bucket/key", b"ours", x_amz_meta_who="us", x_amz_acl="public-read", x_amz_tagging="a=b"
    )
    before = await server.row("key")
    theirs = server.upstream.put(
        "bucket", "key", b"theirs", headers={"content-type": "text/x"}, metadata={"who": "them"}
    )

    answer = await server.send("GET", "/bucket/key")

    assert answer.status == 200
    assert answer.body == b"theirs"
    assert answer.headers["etag"] == f'"{theirs.etag}"'
    assert answer.headers["content-type"] == "text/x"
    assert answer.headers["x-amz-meta-who"] == "them"
    assert "x-amz-tagging-count" not in answer.headers

    after = await server.row("key")
    assert after.properties.owner == before.properties.owner
    assert after.properties.acl is None
    assert after.token == theirs.token
    assert after.modified == theirs.modified
    assert after.size == 6
    assert after.properties.attributes.checksum is None

    answer = await server.send("HEAD", "/bucket/key")
    assert answer.headers["content-length"] == "6"


@pytest.mark.parametrize("body", [b"", b"same", bytes(1_000_000)])
async def test_object_written_again_with_the_same_bytes_has_its_new_date_and_headers(server, body):
    await server.put("/bucket/key", body, x_amz_checksum_sha256=b64encode(sha256(body).digest()).decode())
    before = await server.row("key")
    later = before.modified // 1000 * 1000 + 3_600_000
    server.upstream.put("bucket", "key", body, headers={"content-type": "text/x"}, modified=later)

    answer = await server.send("GET", "/bucket/key")

    assert answer.body == body
    assert answer.headers["content-type"] == "text/x"
    assert parse_http_date(answer.headers["last-modified"]) == later
    after = await server.row("key")
    assert after.etag == before.etag
    assert after.properties.attributes.checksum == before.properties.attributes.checksum

    changes = server.engine_seq()
    await server.get("/bucket/key")
    assert server.engine_seq() == changes


@pytest.mark.parametrize("body", [b"", b"ours", bytes(1_000_000)])
async def test_removed_object_is_no_such_key_and_its_row_is_deleted(server, body):
    await server.put("/bucket/key", body)
    server.upstream.remove("bucket", "key")
    answer = await server.send("GET", "/bucket/key")
    assert answer.code == "NoSuchKey"
    assert await server.row("key") is None

    answer = await server.send("HEAD", "/bucket/key")
    assert answer.status == 404


async def test_empty_object_that_was_filled_is_read_as_it_is_now(server):
    await server.put("/bucket/key", b"")
    server.upstream.put("bucket", "key", b"theirs")
    assert await server.get("/bucket/key") == b"theirs"


async def test_range_of_a_changed_object_is_of_the_new_one(server):
    await server.put("/bucket/key", b"0123456789")
    server.upstream.put("bucket", "key", b"abc")
    answer = await server.send("GET", "/bucket/key", range="bytes=5-6")
    assert answer.code == "InvalidRange"
    assert await server.get("/bucket/key", range="bytes=1-9") == b"bc"


async def test_precondition_of_a_read_is_decided_on_the_changed_object(server):
    etag = (await server.put("/bucket/key", b"ours")).headers["etag"]
    server.upstream.put("bucket", "key", b"theirs")
    answer = await server.send("GET", "/bucket/key", if_match=etag)
    assert answer.status == 412


@pytest.mark.parametrize(
    "condition",
    [{"if_none_match": "{ours}"}, {"if_match": "{theirs}"}, {"range": "bytes=4-"}],
    ids=["304", "412", "416"],
)
async def test_read_that_the_row_would_refuse_sees_the_changed_object(server, condition):
    """A cache sends such requests, and would keep the old object forever."""
    ours = (await server.put("/bucket/key", b"ours")).headers["etag"]
    changed = server.upstream.put("bucket", "key", b"ours and theirs")
    theirs = f'"{changed.etag}"'
    headers = {name: value.format(ours=ours, theirs=theirs) for name, value in condition.items()}

    answer = await server.send("GET", "/bucket/key", **headers)
    assert answer.status == (206 if "range" in headers else 200)
    assert answer.headers["etag"] == theirs

    answer = await server.send("GET", "/bucket/key", if_none_match=theirs)
    assert answer.status == 304


async def test_precondition_of_a_copy_is_decided_on_the_changed_source(server):
    ours = (await server.put("/bucket/key", b"ours")).headers["etag"]
    changed = server.upstream.put("bucket", "key", b"theirs")
    theirs = f'"{changed.etag}"'

    source = {"x_amz_copy_source": "/bucket/key", "x_amz_copy_source_if_match": theirs}
    answer = await server.send("PUT", "/bucket/copy", **source)
    assert answer.status == 200
    assert await server.get("/bucket/copy") == b"theirs"

    source["x_amz_copy_source_if_match"] = ours
    answer = await server.send("PUT", "/bucket/copy", **source)
    assert answer.status == 412


@pytest.fixture
def no_digests(server, monkeypatch) -> None:
    """A cloud that has no MD5 of its objects."""
    stat = server.gateway.storage.stat

    async def stat_without_etag(name: str) -> Any:
        described = await stat(name)
        return described and replace(described, etag=None)

    monkeypatch.setattr(server.gateway.storage, "stat", stat_without_etag)


async def test_object_without_digests_gets_the_etag_of_its_bytes(server, no_digests):
    await server.put("/bucket/key", b"ours")
    body = bytes(3_000_000)
    server.upstream.put("bucket", "key", body)
    answer = await server.send("GET", "/bucket/key")
    assert answer.headers["etag"] == f'"{hashlib.md5(body).hexdigest()}"'
    assert answer.body == body


async def test_many_readers_of_a_changed_object_adopt_it_once(server, no_digests):
    """The object is also read only once to compute its digest."""
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", b"theirs")
    before = server.engine_seq()

    bodies = await asyncio.gather(*(server.get("/bucket/key") for _ in range(10)))

    assert set(bodies) == {b"theirs"}
    assert server.engine_seq() == before + 1
    assert [point for point, _ in server.upstream.calls].count("open") <= 10 + 1 + 10


async def test_object_that_is_always_being_overwritten_is_read(server):
    """Writes of this server overtake each attempt except the last, which blocks them."""
    await server.put("/bucket/key", b"0")
    numbers = iter(range(1, 99))
    writes = []
    locks = server.gateway.keys

    async def overwrite() -> None:
        """Start a write, and continue when it is done or waits for the lock."""
        writes.append(asyncio.create_task(server.put("/bucket/key", b"%d" % next(numbers))))
        while not writes[-1].done() and max(locks._wanted.values(), default=0) < 2:
            await asyncio.sleep(0)

    server.upstream.when("open", overwrite, times=99)
    body = await server.get("/bucket/key")
    server.upstream.heal()
    await asyncio.gather(*writes)
    assert int(body) == len(writes) - 1
    assert await server.get("/bucket/key") == b"%d" % len(writes)


async def test_change_during_a_download_closes_the_connection(server, caplog):
    await server.put("/bucket/key", bytes(3_000_000))
    reads = iter(range(9))

    def fail_second_read() -> None:
        if next(reads) == 1:
            raise TokenMismatch("changed")

    server.upstream.when("read", fail_second_read, times=9)
    answer = await server.send("GET", "/bucket/key")
    assert answer.status == 200
    assert answer.whole is False
    assert "TokenMismatch: changed" in caplog.text
    assert "Traceback" not in caplog.text


async def test_put_replaces_a_foreign_overwrite(server):
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", b"theirs")
    await server.put("/bucket/key", b"ours again")
    assert server.upstream.objects["bucket/key"].data == b"ours again"
    assert await server.get("/bucket/key") == b"ours again"


async def test_put_succeeds_after_a_foreign_delete(server):
    await server.put("/bucket/key", b"ours")
    server.upstream.remove("bucket", "key")
    await server.put("/bucket/key", b"ours again")
    assert await server.get("/bucket/key") == b"ours again"


async def test_put_replaces_an_upstream_object_without_a_row(server):
    server.upstream.put("bucket", "key", b"theirs")
    await server.put("/bucket/key", b"ours")
    assert await server.get("/bucket/key") == b"ours"


async def test_precondition_of_a_write_is_decided_on_the_changed_object(server):
    etag = (await server.put("/bucket/key", b"ours")).headers["etag"]
    theirs = server.upstream.put("bucket", "key", b"theirs")
    answer = await server.send("PUT", "/bucket/key", b"lost", if_match=etag)
    assert answer.status == 412
    assert server.upstream.objects["bucket/key"].data == b"theirs"

    await server.put("/bucket/key", b"won", if_match=f'"{theirs.etag}"')
    server.upstream.remove("bucket", "key")
    answer = await server.send("PUT", "/bucket/key", b"lost", if_match="*")
    assert answer.status == 404

    server.upstream.put("bucket", "new", b"theirs")
    answer = await server.send("PUT", "/bucket/new", b"lost", if_none_match="*")
    assert answer.status == 412
    assert server.upstream.objects["bucket/new"].data == b"theirs"
    assert server.upstream.traces() == ["bucket/new"]


async def test_condition_that_fails_on_an_outdated_row_is_decided_on_upstream(server):
    """This works even if no client has read the object since: a lock that was deleted can be taken again."""
    await server.put("/bucket/lock", b"ours")
    server.upstream.remove("bucket", "lock")
    await server.put("/bucket/lock", b"again", if_none_match="*")

    theirs = server.upstream.put("bucket", "lock", b"theirs")
    await server.put("/bucket/lock", b"third", if_match=f'"{theirs.etag}"')

    theirs = server.upstream.put("bucket", "lock", b"theirs again")
    answer = await server.send("DELETE", "/bucket/lock", if_match=f'"{theirs.etag}"')
    assert answer.status == 204
    assert server.upstream.objects == {}


async def test_change_during_a_write_is_found_by_upstreams_precondition(server):
    """The object changes three times between Reserve and publish. Then the write succeeds."""
    await server.put("/bucket/key", b"ours")
    numbers = iter(range(9))
    server.upstream.when(
        "publish", lambda: server.upstream.put("bucket", "key", b"theirs %d" % next(numbers)), times=3
    )
    await server.put("/bucket/key", b"ours again")
    assert next(numbers) == 3
    assert await server.get("/bucket/key") == b"ours again"


async def test_put_of_object_that_always_changes_upstream_is_503(server):
    await server.put("/bucket/key", b"ours")
    numbers = iter(range(99))
    server.upstream.when(
        "publish", lambda: server.upstream.put("bucket", "key", b"theirs %d" % next(numbers)), times=99
    )
    answer = await server.send("PUT", "/bucket/key", b"never")
    assert answer.status == 503
    assert answer.code == "SlowDown"
    assert (await server.get("/bucket/key")).startswith(b"theirs")
    assert server.upstream.traces() == ["bucket/key"]


async def test_delete_removes_a_foreign_overwrite(server):
    await server.put("/bucket/key", b"ours")
    server.upstream.put("bucket", "key", b"theirs")
    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert server.upstream.objects == {}
    assert await server.row("key") is None


async def test_condition_of_a_delete_is_decided_on_the_changed_object(server):
    etag = (await server.put("/bucket/key", b"ours")).headers["etag"]
    server.upstream.put("bucket", "key", b"theirs")
    answer = await server.send("DELETE", "/bucket/key", if_match=etag)
    assert answer.status == 412
    assert await server.get("/bucket/key") == b"theirs"


async def test_delete_by_date_keeps_an_object_that_was_written_again_with_the_same_bytes(server):
    await server.put("/bucket/key", b"same")
    row = await server.row("key")
    server.upstream.put("bucket", "key", b"same", modified=row.modified + 3_600_000)
    match = {"modified": row.modified // 1000}
    command = DeleteObject(**server.services.stamp(), bucket=row.bucket, key="key", match=match)
    with pytest.raises(Refused):
        await server.gateway.delete(await server.bucket(), command)
    assert await server.get("/bucket/key") == b"same"


async def test_delete_after_a_foreign_delete_succeeds(server):
    await server.put("/bucket/key", b"ours")
    server.upstream.remove("bucket", "key")
    answer = await server.send("DELETE", "/bucket/key")
    assert answer.status == 204
    assert await server.row("key") is None


async def test_changed_source_is_copied_as_it_is_now(server):
    await server.put("/bucket/source", b"ours")
    theirs = server.upstream.put("bucket", "source", b"theirs")
    answer = await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/source")
    assert answer.text("ETag") == f"&quot;{theirs.etag}&quot;"
    assert await server.get("/bucket/copy") == b"theirs"

    server.upstream.remove("bucket", "source")
    gone = await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/source")
    assert gone.code == "NoSuchKey"
    assert await server.get("/bucket/copy") == b"theirs"


async def test_changed_object_is_authorized_again(server, monkeypatch):
    """Permission to read and copy the old object does not apply to the new one."""

    async def small_ones_only(access: Access) -> Decision:
        record = access.object
        return Decision.ALLOW if record is None or record.size == 4 else Decision.ABSTAIN

    monkeypatch.setattr(server.services.authorizers[0], "authorize", small_ones_only)
    await server.put("/bucket/read", b"ours")
    await server.put("/bucket/copied", b"ours")
    server.upstream.put("bucket", "read", b"theirs")
    server.upstream.put("bucket", "copied", b"theirs")
    answer = await server.send("GET", "/bucket/read")
    assert answer.code == "AccessDenied"
    copy = await server.send("PUT", "/bucket/copy", x_amz_copy_source="/bucket/copied")
    assert copy.code == "AccessDenied"
    assert await server.row("copy") is None
    assert sorted(server.upstream.objects) == ["bucket/copied", "bucket/read"]


async def test_read_during_a_write_waits_for_its_commit(server, monkeypatch):
    """The new object is published but not committed: the row still describes the replaced object."""
    await server.put("/bucket/key", b"old")
    commit_reached = asyncio.Event()
    resume = asyncio.Event()
    apply: Callable[..., Any] = server.engine.apply

    async def slow(command: Any) -> Any:
        if getattr(command, "reservation", None) and hasattr(command, "content"):
            commit_reached.set()
            await resume.wait()
        return await apply(command)

    monkeypatch.setattr(server.engine, "apply", slow)
    put = asyncio.create_task(server.put("/bucket/key", b"new"))
    await commit_reached.wait()

    get = asyncio.create_task(server.get("/bucket/key"))
    while not called(server, "open"):
        await asyncio.sleep(0)

    resume.set()
    assert await get == b"new"
    await put
    assert not called(server, "stat")
