"""Writes of a backend whose SDK blocks."""

import asyncio
import gc
import weakref

import pytest
from bleepstore.storage import BackendFailed, TokenMismatch, Unsupported
from bleepstore.storage.staging import ThreadedStaged

from core.tests.storage.blocking_service import NAME, SIZE, Write

pytestmark = pytest.mark.anyio


async def wait_for(event):
    assert await asyncio.to_thread(event.wait, 30)


async def run_ready_tasks():
    """Run all tasks that wait only for the event loop."""
    for _ in range(20):
        await asyncio.sleep(0)


async def cancel(task):
    task.cancel()
    await asyncio.wait((task,))
    assert task.cancelled()


async def test_write_is_sealed_and_published(backend, service):
    write = Write(backend)
    await write.write(b"abcdef")

    fingerprint = await write.seal()
    blob = await write.publish(expect="")

    assert fingerprint == "of 6"
    assert blob.name == NAME
    assert blob.size == 6
    assert blob.token == "write"
    assert b"".join(service.sent) == b"abcdef"
    assert all(name.startswith("bleepstore-test") for name in service.threads)


async def test_seal_is_done_once(backend, service):
    write = Write(backend)
    await write.seal()
    await write.publish()
    assert service.steps == ["seal", "publish"]


async def test_write_is_unsupported_unless_a_subclass_implements_it(backend):
    class Copy(Write):
        write = ThreadedStaged.write

    with pytest.raises(Unsupported):
        await Copy(backend).write(b"x")


async def test_publish_can_be_repeated_after_a_failed_condition(backend, service):
    service.token = "old"
    write = Write(backend)
    with pytest.raises(TokenMismatch):
        await write.publish(expect="")
    assert service.token == "old"

    blob = await write.publish(expect="old")
    assert blob.token == "write"
    assert service.steps == ["seal", "publish", "publish"]


@pytest.mark.parametrize("step", ["seal", "publish"])
async def test_failed_step_is_not_tried_again(backend, service, step):
    service.fail(step)
    write = Write(backend)
    for _ in range(2):
        with pytest.raises(BackendFailed):
            await write.publish()
    assert service.steps.count(step) == 1


async def test_write_raises_the_fault_of_the_piece_before(backend, service):
    service.fail("send")
    write = Write(backend)
    await write.write(b"x" * (SIZE + 1))
    await asyncio.wait((write._running,))
    for _ in range(2):
        with pytest.raises(BackendFailed):
            await write.write(b"y")
    with pytest.raises(BackendFailed):
        await write.seal()


async def test_next_call_waits_for_the_cancelled_one(backend, service):
    begun, resume = service.hold("send")
    write = Write(backend)
    await write.write(b"x" * (SIZE + 1))
    await wait_for(begun)

    sealing = asyncio.create_task(write.seal())
    await run_ready_tasks()
    await cancel(sealing)
    again = asyncio.create_task(write.seal())
    await run_ready_tasks()
    assert service.steps == ["send"]

    resume.set()
    assert await again == f"of {SIZE + 1}"
    assert service.steps == ["send", "seal", "send"]


async def test_long_writes_have_threads_of_their_own(backend, service):
    class Long(Write):
        long = True

    await Long(backend).publish()
    assert all("-long" in name for name in service.threads)


# --- the end ----------------------------------------------------------------------------------------


async def test_published_object_is_removed_by_a_discard(backend, service):
    write = Write(backend)
    await write.publish()
    await write.discard()
    assert service.token == ""
    assert write.released


async def test_discard_keeps_a_newer_object_of_another_writer(backend, service, caplog):
    write = Write(backend)
    await write.publish()
    service.token = "newer"
    await write.discard()
    assert service.token == "newer"
    assert caplog.records == []


async def test_discard_keeps_an_identical_object_that_was_there_before(backend, service):
    """If equal bytes have equal tokens, the metadata still names this object."""
    service.token = "write"
    write = Write(backend)
    await write.publish(expect="write")
    await write.discard()
    assert service.token == "write"


async def test_discard_keeps_the_object_of_a_cancelled_publish(backend, service):
    """The caller does not know that it succeeded. The core looks at the object later."""
    service.token = "old"
    begun, resume = service.hold("publish")
    write = Write(backend)
    publishing = asyncio.create_task(write.publish(expect="old"))
    await wait_for(begun)
    await cancel(publishing)

    discarding = asyncio.create_task(write.discard())
    await run_ready_tasks()
    assert not discarding.done()

    resume.set()
    await discarding
    assert service.token == "write"
    assert "delete" not in service.steps


async def test_discard_waits_for_the_call_under_way(backend, service):
    begun, resume = service.hold("send")
    write = Write(backend)
    await write.write(b"x" * (SIZE + 1))
    await wait_for(begun)

    discarding = asyncio.create_task(write.discard())
    await run_ready_tasks()
    assert not discarding.done()
    assert not write.released

    resume.set()
    await discarding
    assert write.released


async def test_cancelled_discard_continues_and_deletes_once(backend, service):
    write = Write(backend)
    await write.publish()
    begun, resume = service.hold("delete")

    discarding = asyncio.create_task(write.discard())
    await wait_for(begun)
    await cancel(discarding)
    assert not write.released

    resume.set()
    await write.discard()
    assert service.token == ""
    assert service.steps.count("delete") == 1


async def test_discard_waits_for_a_thread_without_a_timeout(backend, service, monkeypatch):
    write = Write(backend)
    await write.publish()
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", -1.0)
    await write.discard()
    assert service.token == ""


async def test_failed_discard_is_logged_and_not_raised(backend, service, caplog):
    write = Write(backend)
    await write.publish()
    service.fail("delete")
    await write.discard()
    assert [record.name for record in caplog.records] == ["bleepstore.test"]
    assert "cannot clean up write" in caplog.text
    assert write.released


async def test_discard_of_an_empty_write_calls_no_service(backend, service):
    write = Write(backend)
    await write.write(b"x")
    await write.discard()
    assert service.steps == []
    assert write.released


async def test_settle_releases_memory(backend):
    write = Write(backend)
    await write.publish()
    await write.settle()
    assert write.released


# --- buffers ----------------------------------------------------------------------------------------


async def test_full_buffer_is_sent_when_more_comes(backend, service):
    write = Write(backend)
    await write.write(b"x" * SIZE)
    assert service.steps == []
    await write.write(b"y")
    await write.seal()
    assert service.sent == [b"x" * SIZE, b"y"]


async def test_next_buffer_is_filled_while_one_is_sent(backend, service):
    begun, resume = service.hold("send")
    write = Write(backend)
    await write.write(b"x" * SIZE)
    backend.buffers._limit = 1000
    await write.write(b"y" * SIZE)
    await wait_for(begun)

    third = asyncio.create_task(write.write(b"z"))
    await run_ready_tasks()
    assert not third.done()
    assert sum(backend.buffers._out.values()) == 2 * SIZE

    resume.set()
    await third
    await write.seal()
    assert service.sent == [b"x" * SIZE, b"y" * SIZE, b"z"]
    assert service.max_concurrent == 1


async def test_write_holds_one_buffer_while_they_are_scarce(backend, service):
    others = [backend.buffers.take(SIZE) for _ in range(2)]
    begun, resume = service.hold("send")
    write = Write(backend)
    await write.write(b"x" * SIZE)
    second = asyncio.create_task(write.write(b"y"))
    await wait_for(begun)
    assert not second.done()
    assert sum(backend.buffers._out.values()) == 3 * SIZE
    resume.set()
    await second
    del others


@pytest.mark.parametrize(("expected", "buffer_size"), [(None, SIZE), (0, SIZE), (1, 2), (3, 4), (100, SIZE)])
async def test_first_buffer_has_the_expected_size_rounded_up_to_the_grain(backend, expected, buffer_size):
    write = Write(backend, expected=expected)
    await write.write(b"x")
    assert sum(backend.buffers._out.values()) == buffer_size


async def test_declared_size_is_only_a_hint(backend, service):
    write = Write(backend, expected=1)
    await write.write(b"abcdefghij")
    await write.seal()
    assert [len(sent) for sent in service.sent] == [2, SIZE, SIZE]
    assert b"".join(service.sent) == b"abcdefghij"


@pytest.mark.parametrize("end", ["settle", "discard"])
async def test_finished_write_holds_no_memory_without_garbage_collection(backend, end):
    write = Write(backend)
    await write.write(b"x" * (SIZE + 1))
    if end == "settle":
        await write.publish()
    await getattr(write, end)()
    reference = weakref.ref(write)

    gc.collect()
    gc.disable()
    try:
        await backend.calls.stop()  # a thread releases its call a moment after the result
        assert not backend.buffers._out
        del write
        assert reference() is None
    finally:
        gc.enable()


async def test_failed_write_holds_no_memory_without_garbage_collection(backend, service):
    async def fail() -> None:
        write = Write(backend)
        await write.write(b"x" * SIZE)
        service.fail("send")
        try:
            await write.write(b"y" * SIZE)
            await write.seal()
        except BackendFailed:
            await write.discard()
            raise

    gc.collect()
    gc.disable()
    try:
        with pytest.raises(BackendFailed):
            await fail()
        await backend.calls.stop()
        assert not backend.buffers._out
    finally:
        gc.enable()
