"""Reads share a task until one of them waits. No request can notice that, or disturb another one."""

import asyncio
from contextvars import ContextVar

import pytest
from bleepstore.errors import S3Error
from bleepstore.exchange import Reply
from bleepstore.http.connections.runner import MAX_HELD

pytestmark = pytest.mark.anyio

VISITOR = ContextVar("visitor", default="none")


def request(path, method="GET"):
    return f"{method} /{path} HTTP/1.1\r\nHost: h\r\n\r\n".encode()


async def body_of(reader):
    async with asyncio.timeout(60):
        head = await reader.readuntil(b"\r\n\r\n")
        return await reader.readexactly(int(head.lower().split(b"content-length: ")[1].split()[0]))


async def in_one_round(wire, *paths):
    """The server runs in this event loop, so it finds all requests at once. Returns the connections."""
    connections = [await wire.connect() for _ in paths]
    while len(wire.state.connections) < len(paths):
        await asyncio.sleep(0)
    for (_, writer), path in zip(connections, paths, strict=True):
        writer.write(request(path))
    return connections


async def bodies(connections):
    try:
        return [await body_of(reader) for reader, _ in connections]
    finally:
        for _, writer in connections:
            writer.close()


@pytest.mark.parametrize(("serve", "for_reads"), [("fast", 1), ("asgi", 3)], indirect=["serve"])
async def test_only_reads_of_the_s3_api_share_a_task(serve, for_reads):
    tasks = {"GET": set(), "DELETE": set()}

    async def answer(x):
        tasks[x.method].add(asyncio.current_task())
        return Reply(body=b"ok")

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        for method in ("GET", "DELETE") * 3:
            writer.write(request("k", method))
            assert await body_of(reader) == b"ok"
        writer.close()
    assert len(tasks["GET"]) == for_reads
    assert len(tasks["DELETE"]) == 3
    assert all(task.done() for task in tasks["GET"]), "the shared task ends with the last connection"


async def test_each_read_of_a_round_gets_its_own_reply_and_context(serve):
    async def answer(x):
        before = VISITOR.get()
        VISITOR.set(x.raw_path)
        if x.raw_path.startswith("/waits"):
            await asyncio.sleep(0)
            await asyncio.to_thread(int)
        return Reply(body=f"{before} {VISITOR.get()}".encode())

    paths = [*map(str, range(MAX_HELD + 2)), "waits", "after", "waits-too", "last"]
    async with serve(answer) as wire:
        assert await bodies(await in_one_round(wire, *paths)) == [f"none /{path}".encode() for path in paths]


async def test_read_that_waits_delays_no_other(serve):
    released = asyncio.Event()

    async def answer(x):
        if x.raw_path == "/waits":
            await released.wait()
        return Reply(body=x.raw_path.encode())

    async with serve(answer) as wire:
        first, waiting, last = await in_one_round(wire, "first", "waits", "last")
        assert await bodies([first, last]) == [b"/first", b"/last"]
        assert await bodies(await in_one_round(wire, "later")) == [b"/later"]
        assert len(wire.state.tasks) >= 1, "a server that stops waits for this read"
        released.set()
        assert await bodies([waiting]) == [b"/waits"]


async def test_timeout_that_began_before_the_first_wait_cancels_only_its_read(serve):
    timed_out = asyncio.Event()

    async def answer(x):
        task = asyncio.current_task()
        if x.raw_path == "/slow":
            try:
                async with asyncio.timeout(0):
                    await asyncio.Event().wait()
            except TimeoutError:
                timed_out.set()
        else:
            await timed_out.wait()
        return Reply(body=f"{asyncio.current_task() is task} {task.cancelling()}".encode())

    async with serve(answer) as wire:
        assert await bodies(await in_one_round(wire, "slow", "other")) == [b"True 0"] * 2


async def test_exception_of_a_future_reaches_the_read(serve):
    def fail():
        raise S3Error("SlowDown")

    async with serve(lambda x: asyncio.to_thread(fail)) as wire:
        assert b"<Code>SlowDown</Code>" in (await bodies(await in_one_round(wire, "k")))[0]


async def test_read_that_raises_cancelled_error_ends_only_its_connection(serve):
    async def answer(x):
        if x.raw_path == "/cancelled":
            raise asyncio.CancelledError
        return Reply(body=b"ok")

    async with serve(answer) as wire:
        first, (reader, writer), last = await in_one_round(wire, "first", "cancelled", "last")
        assert await bodies([first, last]) == [b"ok"] * 2
        with pytest.raises((ConnectionError, asyncio.IncompleteReadError)):
            await bodies([(reader, writer)])
        assert await bodies(await in_one_round(wire, "later")) == [b"ok"]


async def test_pipelined_replies_keep_their_order(serve):
    async def answer(x):
        return Reply(body=x.raw_path.encode() * (40_000 if x.raw_path == "/large" else 1))

    sent = [("a", "GET"), ("b", "DELETE"), ("c", "GET"), ("large", "GET"), ("d", "GET")]
    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(b"".join(request(*item) for item in sent))
        assert [(await body_of(reader))[:6] for _ in sent] == [b"/a", b"/b", b"/c", b"/large", b"/d"]
        writer.close()
