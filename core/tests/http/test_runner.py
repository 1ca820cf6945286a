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


async def read_body(reader):
    async with asyncio.timeout(60):
        head = await reader.readuntil(b"\r\n\r\n")
        length = int(head.lower().split(b"content-length: ")[1].split()[0])
        return await reader.readexactly(length)


async def send_together(wire, *paths):
    """Send each GET on its own connection, and return these. The server reads them all in one round."""
    connections = [await wire.connect() for _ in paths]
    while len(wire.state.connections) < len(paths):
        await asyncio.sleep(0)
    for (_, writer), path in zip(connections, paths, strict=True):
        writer.write(request(path))
    return connections


async def read_and_close(connections):
    try:
        return [await read_body(reader) for reader, _ in connections]
    finally:
        for _, writer in connections:
            writer.close()


@pytest.mark.parametrize(("serve", "tasks_for_reads"), [("fast", 1), ("asgi", 3)], indirect=["serve"])
async def test_only_reads_of_the_s3_api_share_a_task(serve, tasks_for_reads):
    tasks = {"GET": set(), "DELETE": set()}

    async def answer(x):
        tasks[x.method].add(asyncio.current_task())
        return Reply(body=b"ok")

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        for method in ("GET", "DELETE") * 3:
            writer.write(request("k", method))
            assert await read_body(reader) == b"ok"
        writer.close()
    assert len(tasks["GET"]) == tasks_for_reads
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
        connections = await send_together(wire, *paths)
        bodies = await read_and_close(connections)

    assert bodies == [f"none /{path}".encode() for path in paths]


@pytest.mark.parametrize("method", ["GET", "DELETE"])
async def test_request_inherits_no_context_from_earlier_ones_on_its_connection(serve, method):
    async def answer(x):
        before = VISITOR.get()
        VISITOR.set(x.raw_path)
        return Reply(body=before.encode())

    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(request("first", method) + request("pipelined", method))
        bodies = [await read_body(reader), await read_body(reader)]
        writer.write(request("later", method))
        bodies.append(await read_body(reader))
        writer.close()

    assert bodies == [b"none"] * 3


async def test_read_that_waits_delays_no_other(serve):
    released = asyncio.Event()

    async def answer(x):
        if x.raw_path == "/waits":
            await released.wait()
        return Reply(body=x.raw_path.encode())

    async with serve(answer) as wire:
        first, waiting, last = await send_together(wire, "first", "waits", "last")
        assert await read_and_close([first, last]) == [b"/first", b"/last"]

        later = await send_together(wire, "later")
        assert await read_and_close(later) == [b"/later"]
        assert len(wire.state.tasks) >= 1, "a server that stops waits for this read"

        released.set()
        assert await read_and_close([waiting]) == [b"/waits"]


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
        is_same_task = asyncio.current_task() is task
        return Reply(body=f"same_task={is_same_task} cancelling={task.cancelling()}".encode())

    async with serve(answer) as wire:
        connections = await send_together(wire, "slow", "other")
        bodies = await read_and_close(connections)

    assert bodies == [b"same_task=True cancelling=0"] * 2


async def test_exception_of_a_future_reaches_the_read(serve):
    def fail():
        raise S3Error("SlowDown")

    async with serve(lambda x: asyncio.to_thread(fail)) as wire:
        connections = await send_together(wire, "k")
        (body,) = await read_and_close(connections)

    assert b"<Code>SlowDown</Code>" in body


async def test_read_that_raises_cancelled_error_ends_only_its_connection(serve):
    async def answer(x):
        if x.raw_path == "/cancelled":
            raise asyncio.CancelledError
        return Reply(body=b"ok")

    async with serve(answer) as wire:
        first, cancelled, last = await send_together(wire, "first", "cancelled", "last")
        assert await read_and_close([first, last]) == [b"ok"] * 2
        with pytest.raises((ConnectionError, asyncio.IncompleteReadError)):
            await read_and_close([cancelled])

        later = await send_together(wire, "later")
        assert await read_and_close(later) == [b"ok"]


async def test_pipelined_replies_keep_their_order(serve):
    async def answer(x):
        return Reply(body=x.raw_path.encode() * (40_000 if x.raw_path == "/large" else 1))

    requests = [request("a"), request("b", "DELETE"), request("c"), request("large"), request("d")]
    async with serve(answer) as wire:
        reader, writer = await wire.connect()
        writer.write(b"".join(requests))
        bodies = [await read_body(reader) for _ in requests]
        writer.close()

    assert bodies == [b"/a", b"/b", b"/c", b"/large" * 40_000, b"/d"]
