"""The history of requests in shared memory."""

import asyncio
from types import SimpleNamespace

import pytest
from bleepstore._time_units import MINUTE
from bleepstore.interprocess.shared_memory import SharedMemory
from bleepstore_admin.metrics.counters import RequestCounters
from bleepstore_admin.metrics.request_history import MINUTES, RequestHistory, keep_history

from tests.support.waiting import async_wait_for

NOW = 30_000_000
"""A minute that begins a quarter of an hour."""
NOTHING = [0] * 5


@pytest.fixture
def memory():
    memory = SharedMemory()
    yield memory
    memory.close()


@pytest.fixture
def counters(memory):
    counters = RequestCounters(memory)
    yield counters
    counters.close()


@pytest.fixture
def history(memory, counters):
    return RequestHistory(memory, counters)


def count(counters, *statuses):
    """Requests that receive 10 bytes and send 100."""
    counters([(0, "", status, "", "GetObject", *[""] * 5, 10, 100, 0.1, True, "") for status in statuses])


def test_requests_are_counted_in_their_minutes_with_both_kinds_of_errors(history, counters):
    count(counters, 200, 304, 404, 403, 503)
    history.sample(NOW - 2)
    history.sample(NOW - 1)
    count(counters, 200)
    assert history.steps(NOW, 1, 3) == {
        NOW - 2: [5, 2, 1, 50, 500],
        NOW - 1: NOTHING,
        NOW: [1, 0, 0, 10, 100],
    }


def test_step_has_the_sum_of_its_minutes(history, counters):
    for minute in (NOW - 16, NOW - 15, NOW - 1, NOW - 1, NOW):
        count(counters, 200)
        history.sample(minute)
    assert {minute: row[0] for minute, row in history.steps(NOW + 3, 15, 2).items()} == {NOW - 15: 3, NOW: 1}


def test_next_process_continues_the_history(history, memory, counters):
    count(counters, 200)
    history.sample(NOW - 1)
    count(counters, 200, 200)
    successor = RequestHistory(memory, counters)
    successor.sample(NOW)
    assert [row[0] for row in successor.steps(NOW, 1, 2).values()] == [1, 2]


def test_row_of_the_day_before_is_not_counted(history, counters):
    count(counters, 500)
    history.sample(NOW - MINUTES)
    assert history.steps(NOW, 1, 1) == {NOW: NOTHING}
    count(counters, 200)
    history.sample(NOW)
    assert history.steps(NOW, 1, 1) == {NOW: [1, 0, 0, 10, 100]}


@pytest.mark.anyio
async def test_task_takes_a_sample_at_the_end_of_the_minute(history, memory, counters):
    shared = {SharedMemory: memory, RequestCounters: counters}
    count(counters, 200)
    task = asyncio.create_task(keep_history(SimpleNamespace(shared=shared, clock=lambda: NOW * MINUTE - 5)))
    try:
        await async_wait_for(lambda: history.steps(NOW, 1, 2)[NOW - 1] != NOTHING)
    finally:
        task.cancel()
    assert history.steps(NOW, 1, 1) == {NOW: NOTHING}
