"""If several clients write one key, the last wins as on S3, and none gets an error for a conflict."""

import asyncio
from typing import Any

import pytest
from bleepstore.metadata import MetadataBusy
from bleepstore.metadata.commands import DeleteObject
from bleepstore.objects.gateway import engines, writes
from bleepstore.objects.gateway.engines import LEASE
from bleepstore.objects.gateway.key_locks import KeyLocks
from bleepstore.shares import ACCOUNT
from bleepstore.storage import Unavailable
from bleepstore_testing.memory_backends.memory_upstream import Pause

from tests.support.waiting import async_wait_for

pytestmark = [pytest.mark.anyio, pytest.mark.ci]


async def reached(pause: Pause) -> None:
    async with asyncio.timeout(60):
        await pause.reached.wait()


async def assert_consistent(server) -> None:
    row = await server.row("key")
    assert row.token == server.upstream.objects["bucket/key"].token
    assert await server.get("/bucket/key") == server.upstream.objects["bucket/key"].data
    assert await server.intents() == []
    assert server.upstream.traces() == ["bucket/key"]


async def test_all_writers_of_a_key_succeed_and_one_is_the_last(server):
    answers = await asyncio.gather(
        *(server.send("PUT", "/bucket/key", b"%d" % number) for number in range(30))
    )
    assert [answer.status for answer in answers] == [200] * 30
    await assert_consistent(server)
    assert len(server.gateway.keys) == 0


async def test_writers_in_two_processes_all_succeed(launch):
    """With two workers, the intent of one makes the other wait."""
    servers = [await launch(), await launch()]
    answers = await asyncio.gather(
        *(servers[number % 2].send("PUT", "/bucket/key", b"%d" % number) for number in range(20))
    )
    assert [answer.status for answer in answers] == [200] * 20
    await assert_consistent(servers[0])


async def test_one_of_many_concurrent_creators_succeeds(launch):
    servers = [await launch(), await launch()]
    answers = await asyncio.gather(
        *(
            servers[number % 2].send("PUT", "/bucket/key", b"%d" % number, if_none_match="*")
            for number in range(20)
        )
    )
    assert sorted(answer.status for answer in answers) == [200] + [412] * 19
    await assert_consistent(servers[0])


async def test_concurrent_writes_and_deletes_leave_metadata_and_upstream_equal(launch):
    servers = [await launch(), await launch()]
    for _ in range(5):
        requests = []
        for number, server in enumerate(servers * 5):
            requests.append(server.send("PUT", "/bucket/key", b"%d" % number))
            requests.append(server.send("DELETE", "/bucket/key"))
        answers = await asyncio.gather(*requests)
        assert {answer.status for answer in answers} == {200, 204}
        row = await servers[0].row("key")
        stored = servers[0].upstream.objects.get("bucket/key")
        assert (row and row.token) == (stored and stored.token)
    assert await servers[0].intents() == []


async def test_waiting_deletes_of_one_account_do_not_hold_up_that_of_another(server):
    await server.put("/bucket/two", b"body")
    bucket = await server.bucket()

    async def delete(account, key, number):
        ACCOUNT.set(account)
        await server.gateway.delete(
            bucket, DeleteObject(id=f"{number:032x}", at=1, bucket=bucket.id, key=key)
        )

    async with server.gateway.keys.hold((bucket.id, "one")):
        waiting = [asyncio.create_task(delete("a", "one", number)) for number in range(1, writes.DELETES + 5)]
        await asyncio.create_task(delete("b", "two", 0))
        assert not any(task.done() for task in waiting)
    await asyncio.gather(*waiting)
    assert await server.row("two") is None


async def test_writes_of_different_keys_do_not_wait_for_each_other(server):
    pause = server.upstream.pause("publish")
    first = asyncio.create_task(server.put("/bucket/one", b"body"))
    await reached(pause)
    await server.put("/bucket/two", b"body")
    pause.resume()
    await first


@pytest.fixture
def impatient(monkeypatch) -> None:
    attempts = engines.attempts
    monkeypatch.setattr("bleepstore.objects.gateway.writes.attempts", lambda: attempts(0.05))


async def test_put_during_a_stalled_write_of_another_process_is_503(launch, impatient):
    stalled = await launch()
    other = await launch()
    pause = stalled.upstream.pause("publish")
    first = asyncio.create_task(stalled.put("/bucket/key", b"one"))
    await reached(pause)

    answer = await other.send("PUT", "/bucket/key", b"two")
    assert answer.status == 503
    assert answer.code == "SlowDown"
    assert b"request rate" not in answer.body

    answer = await other.send("GET", "/bucket/key")
    assert answer.status == 404

    pause.resume()
    await first
    await assert_consistent(stalled)


async def test_intent_older_than_its_lease_is_resolved_though_its_process_lives(launch, impatient):
    """The late writer gets an error for an unknown result. The object of the other one stays."""
    stalled = await launch()
    other = await launch()
    await stalled.put("/bucket/key", b"old")
    pause = stalled.upstream.pause("publish")
    late = asyncio.create_task(stalled.send("PUT", "/bucket/key", b"late"))
    await reached(pause)

    clock = other.gateway.engines.clock
    other.gateway.engines.clock = lambda: clock() + LEASE + 1
    await other.put("/bucket/key", b"two")

    pause.resume()
    assert (await late).status in (200, 500, 503)
    other.gateway.engines.clock = clock
    await assert_consistent(other)


async def test_intent_of_a_dead_process_is_resolved_at_once(launch):
    survivor = await launch()
    dying = await launch()
    assert survivor.engine.is_writer
    pause = dying.upstream.pause("publish")
    request = asyncio.create_task(dying.send("PUT", "/bucket/key", b"two"))
    await reached(pause)
    assert len(await survivor.intents()) == 1

    for task in list(dying.gateway._tasks):
        task.cancel()
    await dying.stop()
    await asyncio.gather(request, return_exceptions=True)

    await survivor.put("/bucket/key", b"one")
    assert await survivor.get("/bucket/key") == b"one"
    assert await survivor.intents() == []


# --- clients that are gone ----------------------------------------------------------------------------


@pytest.mark.parametrize("point", ["publish", "publish answered"])
async def test_disconnect_after_reserve_does_not_stop_the_write(server, point):
    await server.put("/bucket/key", b"old")
    pause = server.upstream.pause(point)
    _, writer = await server.connect()
    writer.write(b"PUT /bucket/key HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\nnew")
    await reached(pause)
    writer.transport.abort()
    for _ in range(100):
        await asyncio.sleep(0)
    pause.resume()

    async def has_no_intents() -> bool:
        return not await server.intents()

    await async_wait_for(has_no_intents)
    assert await server.get("/bucket/key") == b"new"
    await assert_consistent(server)


async def test_delete_completes_although_its_caller_is_cancelled(server):
    """A caller is cancelled if the server stops, or if the client of a copy disconnects."""
    await server.put("/bucket/key", b"old")
    pause = server.upstream.pause("delete")
    bucket = await server.bucket()
    command = DeleteObject(id="d", at=1, bucket=bucket.id, key="key")
    caller = asyncio.create_task(server.gateway.delete(bucket, command))
    await reached(pause)

    caller.cancel()
    with pytest.raises(asyncio.CancelledError):
        await caller
    pause.resume()
    await server.gateway.stop()

    assert await server.row("key") is None
    assert await server.intents() == []
    assert server.upstream.traces() == []


async def test_client_that_hangs_up_before_reserve_leaves_nothing(server):
    await server.put("/bucket/key", b"old")
    pause = server.upstream.pause("write")
    _, writer = await server.connect()
    writer.write(b"PUT /bucket/key HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3000000\r\n\r\n")
    writer.write(bytes(2_000_000))
    await reached(pause)
    writer.transport.abort()
    pause.resume()
    await async_wait_for(lambda: server.upstream.traces() == ["bucket/key"])
    await assert_consistent(server)


async def test_stop_waits_for_writes_under_way(server, launch):
    pause = server.upstream.pause("publish")
    _, writer = await server.connect()
    writer.write(b"PUT /bucket/key HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\nnew")
    await reached(pause)
    writer.transport.abort()

    stopping = asyncio.create_task(server.stop())
    for _ in range(100):
        await asyncio.sleep(0)
    assert not stopping.done()

    pause.resume()
    await stopping
    server = await launch()
    assert await server.intents() == []
    assert await server.get("/bucket/key") == b"new"


async def test_stop_has_a_timeout(server, launch, monkeypatch, caplog):
    monkeypatch.setattr(writes, "GRACE", 0.01)
    await server.put("/bucket/key", b"old")
    pause = server.upstream.pause("publish answered")
    put = asyncio.create_task(server.send("PUT", "/bucket/key", b"new"))
    await reached(pause)

    await server.gateway.stop()
    assert "interrupting" in caplog.text

    await asyncio.gather(put, return_exceptions=True)
    await server.stop()
    server = await launch()
    assert await server.services.objects.recover() == 1
    assert await server.get("/bucket/key") == b"new"
    await assert_consistent(server)


# --- the engine ---------------------------------------------------------------------------------------


async def test_published_write_is_recorded_though_the_command_queue_was_full(server, monkeypatch):
    apply = server.engine.apply
    refused = iter([True, True])

    async def busy(command: Any) -> Any:
        if type(command).__name__ == "CommitObject" and next(refused, False):
            raise MetadataBusy("the queue is full")
        return await apply(command)

    monkeypatch.setattr(server.engine, "apply", busy)
    await server.put("/bucket/key", b"body")
    await assert_consistent(server)


# --- locks --------------------------------------------------------------------------------------------


async def test_key_locks_are_fair_and_removed_after_their_last_user():
    locks = KeyLocks()
    order = []

    async def take(number: int) -> None:
        async with locks.hold("key"):
            order.append(number)
            await asyncio.sleep(0)

    await asyncio.gather(*(take(number) for number in range(10)))
    assert order == list(range(10))
    assert len(locks) == 0


async def test_key_lock_survives_waiters_that_time_out_or_are_cancelled():
    locks = KeyLocks()
    async with locks.hold("key"):
        with pytest.raises(Unavailable):
            async with locks.hold("key", seconds=0.001):
                raise AssertionError
        waiting = asyncio.create_task(locks.hold("key").__aenter__())
        await asyncio.sleep(0)
        waiting.cancel()
        await asyncio.gather(waiting, return_exceptions=True)
        assert len(locks) == 1
    assert len(locks) == 0
