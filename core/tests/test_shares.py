"""Slots, threads and turns of the event loop that accounts share."""

import asyncio
import threading
from contextvars import copy_context

import pytest
from bleepstore.metadata.lifecycle_rules import read_rules, read_rules_in_turns
from bleepstore.shares import ACCOUNT, SharedThreads, Slots, even_part
from bleepstore.turns import next_turn

pytestmark = pytest.mark.anyio


async def waiting_for(slots, account):
    task = asyncio.create_task(slots.acquire(account))
    await asyncio.sleep(0)
    return task


def submit(threads, account, *call):
    context = copy_context()
    context.run(ACCOUNT.set, account)
    return context.run(threads.submit, *call)


async def test_accounts_get_a_slot_in_turns():
    slots, order = Slots(1), []

    async def work(account):
        ACCOUNT.set(account)
        async with slots:
            order.append(account)
            await asyncio.sleep(0)

    await asyncio.gather(*map(work, "aaaabbc"))
    assert "".join(order) == "abcabaa"


async def test_free_slot_goes_to_the_account_that_holds_the_fewest():
    slots = Slots(3)
    for account in "aab":
        await slots.acquire(account)
    first, second = await waiting_for(slots, "a"), await waiting_for(slots, "c")
    slots.release("b")
    await second
    assert not first.done()
    slots.release("c")
    await first


async def test_spare_slot_is_only_for_an_account_that_holds_none():
    slots = Slots(1, spare=1)
    await slots.acquire("a")
    more, other, third = [await waiting_for(slots, account) for account in "abc"]
    assert (more.done(), other.done(), third.done()) == (False, True, False)
    slots.release("b")
    await third
    slots.release("a")
    await more
    assert not slots.wanted


@pytest.mark.parametrize("steps", ["cancel wait release", "cancel release", "release cancel"])
async def test_cancelled_task_keeps_no_slot(steps):
    slots = Slots(1)
    await slots.acquire("a")
    task = await waiting_for(slots, "b")
    for step in steps.split():
        if step == "cancel":
            task.cancel()
        elif step == "release":
            slots.release("a")
        else:
            await asyncio.wait([task])
            assert not slots.wanted
    await asyncio.wait([task])
    assert (await waiting_for(slots, "c")).done()


def test_accounts_get_a_thread_in_turns_also_during_shutdown():
    order, begin = [], threading.Event()
    with SharedThreads(1, "test") as threads:
        submit(threads, "a", begin.wait)
        for account in "aaabb":
            submit(threads, account, order.append, account)
        assert submit(threads, "c", order.append, "c").cancel()
        begin.set()
    assert "".join(order) == "babaa"
    with pytest.raises(RuntimeError):
        threads.submit(print)


def test_spare_thread_serves_another_account_while_one_blocks_all_threads():
    end = threading.Event()
    threads = SharedThreads(2, "test", spare=1)
    try:
        blocked = [submit(threads, "a", end.wait) for _ in range(5)]
        assert submit(threads, "b", int, "7").result(30) == 7
        assert isinstance(submit(threads, "b", int, "x").exception(30), ValueError)
        threads.shutdown(wait=False, cancel_futures=True)
        assert [future.cancelled() for future in blocked] == [False, False, True, True, True]
    finally:
        end.set()
        threads.shutdown()


def test_even_part_leaves_out_the_last_items_of_the_account_with_the_most():
    items = ["a1", "a2", "a3", "a4", "b1", "c1", "b2"]
    assert even_part(items, lambda item: item[0], 5) == ["a1", "a2", "b1", "c1", "b2"]


async def test_other_tasks_run_while_lifecycle_rules_are_read_for_the_first_time():
    rule = b"<Rule><Filter/><Status>Enabled</Status><Expiration><Days>7</Days></Expiration></Rule>"
    stored = b"\n<LifecycleConfiguration>%b</LifecycleConfiguration>" % (rule * 999)
    reading, rounds = asyncio.create_task(read_rules_in_turns(stored, 1)), 0
    while not reading.done():
        await asyncio.sleep(0)
        rounds += 1
    assert rounds > 10
    assert len(reading.result().all) == 999
    assert read_rules(stored, 1) is reading.result()


async def test_one_long_task_continues_in_each_round_of_the_loop():
    steps = []

    async def work(account):
        ACCOUNT.set(account)
        await next_turn()
        steps.append(account)

    tasks = asyncio.gather(*map(work, "a" * 20 + "b"))
    while not tasks.done():
        before = len(steps)
        await asyncio.sleep(0)
        assert len(steps) - before <= 1
    assert steps.index("b") == 1


def test_call_for_which_no_thread_starts_is_never_made(monkeypatch):
    def no_thread(_):
        raise RuntimeError("can't start new thread")

    calls, threads = [], SharedThreads(2, "test")
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", no_thread)
        with pytest.raises(RuntimeError):
            threads.submit(calls.append, "refused")
    threads.submit(calls.append, "later").result(30)
    threads.shutdown()
    assert calls == ["later"]
