"""The task that delivers notifications, in the process of the test and with short pauses."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from bleepstore.upkeep.event_delivery import delivery as event_delivery
from bleepstore_features.notifications import delivery
from bleepstore_features.notifications.delivery import TargetSink

from tests.support.waiting import async_wait_for


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(delivery, "DELAYS", (0.001, 0.01))
    monkeypatch.setattr(delivery, "REFUSED_DELAYS", (0.001, 0.01))
    monkeypatch.setattr(delivery, "SUSPECT_DELAYS", (0.001, 0.01))
    monkeypatch.setattr(delivery, "POLL_INTERVAL", 0.01)
    monkeypatch.setattr(delivery, "SHORTEST_ROUND", 0)
    monkeypatch.setattr(delivery, "WAKE_INTERVAL", 0.05)


@asynccontextmanager
async def delivering(services: Any, *targets: Any) -> AsyncIterator[None]:
    task = asyncio.create_task(event_delivery([TargetSink(one) for one in targets]).run(services))
    try:
        yield
    finally:
        task.cancel()
        await asyncio.wait((task,))
    assert task.cancelled() or task.exception() is None


async def waiting(services: Any, name: str = "notifications.jobs") -> int:
    """How many events wait for a target. -1: it has no cursor."""
    found = {one.sink: one.events for one in await services.metadata.event_backlogs()}
    return found.get(name, -1)


async def wait_for_empty_backlog(services: Any) -> None:

    async def is_drained() -> bool:
        return not await waiting(services)

    await async_wait_for(is_drained)


def logged(caplog: Any) -> list[str]:
    return [record.getMessage() for record in caplog.records if record.name == "bleepstore.notify"]
