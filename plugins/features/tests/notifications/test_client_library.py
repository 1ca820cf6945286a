"""The time limit for calls of a broker's library."""

import asyncio
import contextlib

import pytest
from bleepstore.settings import Duration
from bleepstore_features.notifications import client_library
from bleepstore_features.notifications.client_library import answer_within

pytestmark = pytest.mark.anyio
HOUR = Duration(3_600_000)


@pytest.fixture(autouse=True)
def poll_at_each_step(monkeypatch):
    monkeypatch.setattr(client_library, "POLL_INTERVAL", 0)


async def test_timeout_inside_of_the_library_does_not_end_the_call():
    is_finished = False
    async with answer_within(HOUR):
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(asyncio.Future(), 0.001)
        await asyncio.sleep(0.001)
        is_finished = True
    assert is_finished


async def test_library_that_ignores_a_cancellation_is_stopped():
    async def call():
        async with answer_within(HOUR):
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Future()
            await asyncio.Future()

    task = asyncio.create_task(call())
    await asyncio.sleep(0)
    task.cancel()
    await asyncio.wait([task], timeout=30)
    assert task.cancelled()
