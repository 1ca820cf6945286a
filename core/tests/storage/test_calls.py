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


async def test_error_of_the_sdk_is_a_fault_that_says_what_the_call_was_for(calls):
    with pytest.raises(BackendFailed, match=r"^the call: no$") as caught:
        await calls.run("the call", refuse)
    assert isinstance(caught.value.__cause__, Refusal)


async def test_no_more_calls_than_threads_at_once():
    calls = Calls("test", 2, faults)
    both = threading.Barrier(3)
    go = threading.Event()
    most = []

    def call() -> None:
        most.append(threading.current_thread().name)
        both.wait(30)
        go.wait(30)

    running = [calls.run("a call", call) for _ in range(2)]
    await asyncio.to_thread(both.wait, 30)
    third = calls.run("a call", lambda: most.append("the third"))
    assert "the third" not in most
    go.set()
    await asyncio.gather(*running, third)
    assert most[-1] == "the third"
    assert len(set(most)) == 3
    await calls.stop()


async def test_long_calls_keep_no_short_one_waiting_where_they_have_threads_of_their_own():
    calls = Calls("test", 1, faults, long=1)
    go = threading.Event()
    long = calls.run_long("a long call", go.wait, 30)
    assert await calls.run("a call", lambda: 1) == 1
    go.set()
    await long
    await calls.stop()


@pytest.mark.parametrize("method", ["run", "run_long"])
async def test_account_whose_calls_block_all_threads_keeps_no_other_waiting(method):
    calls = Calls("test", 1, faults, long=1)
    go = threading.Event()
    other = copy_context()
    other.run(ACCOUNT.set, "other")
    run = getattr(calls, method)
    blocked = [run("a call", go.wait, 30) for _ in range(3)]
    assert await other.run(run, "a call", go.is_set) is False
    assert not any(call.done() for call in blocked)
    go.set()
    await calls.stop()


async def test_call_that_finds_no_thread_in_time_is_not_begun_but_one_that_must_be_is(calls, monkeypatch):
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", -1.0)
    begun = []
    with pytest.raises(Unavailable, match="all threads are busy"):
        await calls.run("a call", begun.append, 1)
    await calls.finish("a call", begun.append, 2)
    assert begun == [2]


async def test_stopping_waits_for_calls_under_way_and_begins_none(calls):
    come = threading.Event()
    go = threading.Event()
    done = []

    def call() -> None:
        come.set()
        go.wait(30)
        done.append(1)

    running = calls.run("a call", call)
    await asyncio.to_thread(come.wait, 30)
    stopping = asyncio.create_task(calls.stop())
    while True:
        try:
            late = calls.run("late", done.append, 2)
        except Unavailable:
            break
        late.cancel()
        await asyncio.sleep(0)
    assert not stopping.done()
    go.set()
    await stopping
    await running
    assert done == [1]


def test_transient_http_statuses_are_unavailable_and_others_are_failures():
    assert {status for status, fault in STATUSES.items() if fault is Unavailable} == {
        *(408, 429, 500, 502, 503, 504)
    }
    assert all(issubclass(fault, StorageFault) for fault in STATUSES.values())


# --- memory -----------------------------------------------------------------------------------------


def test_full_buffer_accepts_no_more_bytes():
    block = Buffers(4, 8).take(4)
    assert block.append(memoryview(b"ab")) == 2
    assert block.room == 2
    assert len(block) == 2
    assert block.append(memoryview(b"cdef")) == 2
    assert block.room == 0
    assert block[:] == b"abcd"
    assert block[1:3] == b"bc"


def test_large_buffer_behaves_like_a_small_one():
    block = Buffers(MIB, MIB).take(MIB)
    assert block.append(memoryview(b"ab")) == 2
    assert block.append(memoryview(bytes(MIB))) == MIB - 2
    assert block.room == 0
    assert len(block) == MIB
    assert block[:4] == b"ab\0\0"


def test_slice_of_a_buffer_is_of_what_is_filled():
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
    datas = [block.data for block in held]
    held.clear()
    again = [buffers.take(100) for _ in range(4)]
    assert sum(any(block.data is data for data in datas) for block in again) == 2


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

    threads = [threading.Thread(target=use, args=(b"%d" % n,)) for n in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    gc.collect()
    assert wrong == []
    assert not buffers._out
