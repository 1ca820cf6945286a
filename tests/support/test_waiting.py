import asyncio

import pytest

from tests.support.waiting import async_wait_for, wait_for


def test_wait_returns_the_first_true_result():
    results = iter([None, 0, "ready", "later"])
    assert wait_for(lambda: next(results)) == "ready"


def test_timeout_describes_the_last_state():
    polls = []
    with pytest.raises(TimeoutError) as raised:
        wait_for(lambda: polls.append(1), lambda: f"{len(polls)} polls", timeout=0.01)
    assert str(raised.value) == f"waited 0.01 s for: {len(polls)} polls"


def test_async_wait_awaits_its_condition_while_other_tasks_run():
    async def scenario():
        task = asyncio.create_task(asyncio.sleep(0.005, "slept"))

        async def result():
            return task.done() and task.result()

        return await async_wait_for(result)

    assert asyncio.run(scenario()) == "slept"


def test_async_timeout_names_the_condition():
    with pytest.raises(TimeoutError, match="for: the leader"):
        asyncio.run(async_wait_for(lambda: False, "the leader", timeout=0.01))
