"""Threads and buffers for calls of an SDK that blocks."""

import asyncio
import gc
import threading
from contextvars import copy_context

import pytest
from bleepstore.shares import ACCOUNT
from bleepstore.storage import BackendFailed, StorageFault, Unavailable
from bleepstore.storage.threads import STATUSES, Buffers, Calls
from bleepstore.testing.storage import MIB

from core.tests.storage.blocking_service import Refusal, faults

pytestmark = pytest.mark.anyio


@pytest.fixture
async def calls():
    calls = Calls("test", 1, faults)
    yield calls
    await calls.stop()


def refuse() -> None:
    raise Refusal("no")


@pytest.mark.parametrize("kind", ["run", "run_long", "finish"])
async def test_call_runs_in_a_thread_of_the_service(calls, kind):
    name = await getattr(calls, kind)("a call", lambda: threading.current_thread().name)
    assert name.startswith("bleepstore-test")


async def test_error_of_the_sdk_is_a_fault_that_names_the_call(calls):
    with pytest.raises(BackendFailed, match=r"^the call: no$") as caught:
        await calls.run("the call", refuse)
    assert isinstance(caught.value.__cause__, Refusal)


async def test_no_more_calls_than_threads_at_once():
    calls = Calls("test", 2, faults)
    both_started = threading.Barrier(3)
    resume = threading.Event()
    started = []

    def call() -> None:
        started.append(threading.current_thread().name)
        both_started.wait(30)
        resume.wait(30)

    running = [calls.run("a call", call) for _ in range(2)]
    await asyncio.to_thread(both_started.wait, 30)
    third = calls.run("a call", lambda: started.append("the third"))
    assert "the third" not in started

    resume.set()
    await asyncio.gather(*running, third)
    assert started[-1] == "the third"
    assert len(set(started)) == 3
    await calls.stop()


async def test_long_call_in_its_own_pool_does_not_delay_a_short_one():
    calls = Calls("test", 1, faults, long=1)
    resume = threading.Event()
    long = calls.run_long("a long call", resume.wait, 30)
    assert await calls.run("a call", lambda: 1) == 1
    resume.set()
    await long
    await calls.stop()


@pytest.mark.parametrize("method", ["run", "run_long"])
async def test_account_whose_calls_block_all_threads_keeps_no_other_waiting(method):
    calls = Calls("test", 1, faults, long=1)
    resume = threading.Event()
    other = copy_context()
    other.run(ACCOUNT.set, "other")
    run = getattr(calls, method)
    blocked = [run("a call", resume.wait, 30) for _ in range(3)]

    was_resumed = await other.run(run, "a call", resume.is_set)

    assert was_resumed is False
    assert not any(call.done() for call in blocked)
    resume.set()
    await calls.stop()


async def test_start_timeout_refuses_run_but_not_finish(calls, monkeypatch):
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", -1.0)
    begun = []
    with pytest.raises(Unavailable, match="busy"):
        await calls.run("a call", begun.append, 1)
    await calls.finish("a call", begun.append, 2)
    assert begun == [2]


async def test_stop_waits_for_running_calls_and_refuses_new_ones(calls):
    arrived = threading.Event()
    resume = threading.Event()
    done = []

    def call() -> None:
        arrived.set()
        resume.wait(30)
        done.append(1)

    running = calls.run("a call", call)
    await asyncio.to_thread(arrived.wait, 30)

    stopping = asyncio.create_task(calls.stop())
    while True:
        try:
            late = calls.run("late", done.append, 2)
        except Unavailable:
            break
        late.cancel()
        await asyncio.sleep(0)
    assert not stopping.done()

    resume.set()
    await stopping
    await running
    assert done == [1]


def test_transient_http_statuses_are_unavailable_and_others_are_failures():
    transient = {status for status, fault in STATUSES.items() if fault is Unavailable}
    assert transient == {408, 429, 500, 502, 503, 504}
    assert all(issubclass(fault, StorageFault) for fault in STATUSES.values())


# --- memory -----------------------------------------------------------------------------------------


def test_full_buffer_accepts_no_more_bytes():
    block = Buffers(4, 8).take(4)

    accepted = block.append(memoryview(b"ab"))
    assert accepted == 2
    assert block.room == 2
    assert len(block) == 2

    accepted = block.append(memoryview(b"cdef"))
    assert accepted == 2
    assert block.room == 0
    assert block[:] == b"abcd"
    assert block[1:3] == b"bc"


def test_large_buffer_behaves_like_a_small_one():
    block = Buffers(MIB, MIB).take(MIB)

    accepted = block.append(memoryview(b"ab"))
    assert accepted == 2

    accepted = block.append(memoryview(bytes(MIB)))
    assert accepted == MIB - 2
    assert block.room == 0
    assert len(block) == MIB
    assert block[:4] == b"ab\0\0"


def test_slice_of_a_buffer_ends_at_the_filled_part():
    block = Buffers(4, 8).take(4)
    block.append(memoryview(b"ab"))
    assert block[:] == b"ab"
    assert block[1:10] == b"b"
    assert block[2:] == b""


def test_released_buffer_is_reused():
    buffers = Buffers(100, 250)
    first = buffers.take(100)
    second = buffers.take(50)
    data = first.data
    assert not buffers.scarce

    third = buffers.take(100)
    assert buffers.scarce
    assert third.data is not data

    del first, second
    assert not buffers.scarce
    again = buffers.take(100)
    assert again.data is data
    assert again.room == 100
    assert len(again) == 0


def test_no_more_than_half_the_limit_is_kept_for_later():
    buffers = Buffers(100, 400)
    held = [buffers.take(100) for _ in range(4)]
    released_memory = [block.data for block in held]
    held.clear()

    again = [buffers.take(100) for _ in range(4)]

    reused = [block for block in again if any(block.data is memory for memory in released_memory)]
    assert len(reused) == 2


def test_buffer_of_another_size_is_not_kept():
    buffers = Buffers(100, 400)
    data = buffers.take(50).data
    assert buffers.take(50).data is not data


def test_buffers_of_many_threads_are_never_the_same():
    buffers = Buffers(8, 1 << 20)
    wrong = []
    begin = threading.Barrier(8)

    def use(mark: bytes) -> None:
        begin.wait(30)
        for _ in range(500):
            block = buffers.take(8)
            block.append(memoryview(mark * 8))
            if block[:] != mark * 8:
                wrong.append(mark)
            del block

    threads = [threading.Thread(target=use, args=(b"%d" % number,)) for number in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    gc.collect()
    assert wrong == []
    assert not buffers._out
