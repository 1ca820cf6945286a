"""Slots, threads and turns of the event loop that accounts share."""

import asyncio
import threading
from contextvars import copy_context

import pytest
from bleepstore import turns
from bleepstore.fairness import turn_state
from bleepstore.fairness.holders import USER, yielding_holder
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
    slots = Slots(1)
    order = []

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
    first = await waiting_for(slots, "a")
    second = await waiting_for(slots, "c")
    slots.release("b")
    await second
    assert not first.done()
    slots.release("c")
    await first


async def test_spare_slot_is_only_for_an_account_that_holds_none():
    slots = Slots(1, spare=1)
    await slots.acquire("a")
    more, other, third = [await waiting_for(slots, account) for account in "abc"]
    assert not more.done()
    assert other.done()
    assert not third.done()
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
    order = []
    begin = threading.Event()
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
    reading = asyncio.create_task(read_rules_in_turns(stored, 1))
    rounds = 0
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

    calls = []
    threads = SharedThreads(2, "test")
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", no_thread)
        with pytest.raises(RuntimeError):
            threads.submit(calls.append, "refused")
    threads.submit(calls.append, "later").result(30)
    threads.shutdown()
    assert calls == ["later"]


# --- users ------------------------------------------------------------------------------------------


def as_holder(name, coroutine):
    """A task of account ``a`` and its user ``1`` for the name ``a1``."""
    context = copy_context()
    context.run(ACCOUNT.set, name[0])
    context.run(USER.set, name[1:])
    return asyncio.create_task(coroutine, context=context)


async def test_users_take_turns_within_the_turns_of_their_account():
    slots = Slots(1)
    order = []

    async def work(name):
        async with slots:
            order.append(name)
            await asyncio.sleep(0)

    names = ["a1", "a1", "a1", "a1", "a2", "a3", "b", "b", "b"]
    await asyncio.gather(*(as_holder(name, work(name)) for name in names))
    assert order == ["a1", "b", "a2", "b", "a3", "b", "a1", "a1", "a1"]


@pytest.mark.parametrize(("user_spare", "granted"), [(0, ["a1", "b"]), (1, ["a1", "a2", "b"])])
async def test_users_do_not_take_the_spare_slot_of_other_accounts(user_spare, granted):
    slots = Slots(1, spare=1, user_spare=user_spare)
    names = ["a1", "a1", "a2", "a3", "b"]
    tasks = [as_holder(name, slots.acquire(name[0])) for name in names]
    await asyncio.sleep(0)
    assert [name for name, task in zip(names, tasks, strict=True) if task.done()] == granted
    slots.release("b")
    for _ in range(4):  # from a task of another user
        slots.release("a")
    await asyncio.gather(*tasks)
    assert [(await waiting_for(slots, account)).done() for account in "ab"] == [True, True]


def test_spare_thread_serves_another_user_while_one_blocks_all_threads():
    end = threading.Event()
    other = copy_context()
    other.run(USER.set, "other")
    with SharedThreads(1, "test", user_spare=1) as threads:
        try:
            for _ in range(3):
                submit(threads, "a", end.wait)
            assert other.run(submit, threads, "a", int, "7").result(30) == 7
        finally:
            end.set()


def test_full_pool_takes_from_the_largest_account_and_then_from_the_largest_user():
    counts = {("a", "1"): 3, ("a", "2"): 2, ("b", ""): 4}
    assert yielding_holder(counts, ("c", "")) == yielding_holder(counts, ("a", "3")) == ("a", "1")
    assert [yielding_holder(counts, holder) for holder in counts] == [None, None, None]


async def test_work_that_begins_in_one_round_shares_one_turn(monkeypatch):
    steps = []
    monkeypatch.setattr(turns, "monotonic", lambda: len(steps) * turns.MAX_TURN / 9.5)

    async def work():
        async for step in turns.in_turns(range(10)):
            steps.append(step)

    tasks = asyncio.gather(*(work() for _ in range(20)))
    await asyncio.sleep(0)
    assert len(steps) == 10 + 19
    await tasks


async def test_long_work_pauses_only_while_a_thread_needs_the_global_lock(monkeypatch):
    delays = []
    now = [0.0]
    sleep = asyncio.sleep
    for module in (turns, turn_state):
        monkeypatch.setattr(module, "monotonic", lambda: now[0])
    monkeypatch.setattr(asyncio, "sleep", lambda delay: delays.append(delay > 0) or sleep(0))
    with turn_state.pausing_for_thread():
        for now[0] in (0, 1, 1, 2):
            await next_turn()
    now[0] = 3
    await next_turn()
    assert delays == [False, True, False, True, False]
