"""The pacer, with a clock that moves only while a test works or the pacer sleeps."""

import asyncio
import os

import pytest
from bleepstore.exchange import SharedState
from bleepstore.interprocess import shared_memory
from bleepstore.pacer import MAX_DELAY, MIN_DELAY, SHARE, Pacer
from bleepstore.shares import ACCOUNT

pytestmark = pytest.mark.anyio


class Server:
    def __init__(self, load: float) -> None:
        """``load`` is the request time per second. The server has run for a second."""
        self.now = 0.0
        self.load = load
        self.pacer = Pacer(memoryview(bytearray(8)).cast("d"), lambda: self.now, self.sleep)
        self.advance(1)

    def advance(self, seconds: float) -> None:
        self.now += seconds
        self.pacer.request_time[0] += seconds * self.load

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(0)
        self.advance(seconds)

    async def delay_after(self, seconds: float) -> float:
        """Work for ``seconds``, and return how long the pacer sleeps afterwards."""
        await self.pacer.pace()
        self.advance(seconds)
        begun = self.now
        await self.pacer.pace()
        return self.now - begun


@pytest.mark.parametrize("load", [0, 0.08])
async def test_work_without_clients_or_with_a_polling_one_is_not_delayed(load):
    server = Server(load)
    assert await server.delay_after(0.01) == 0
    assert server.pacer.scale == 1


@pytest.mark.parametrize(
    ("load", "work_seconds", "expected_delay"),
    [
        pytest.param(0.2, 0.01, 0.015, id="light load"),
        pytest.param(0.3, 0.01, 0.03, id="full load"),
        pytest.param(500, 0.01, 0.03, id="overload"),
        pytest.param(500, 0, MIN_DELAY, id="no work"),
        pytest.param(500, 60, MAX_DELAY, id="long work"),
    ],
)
async def test_delay_grows_with_load_and_work_within_its_bounds(load, work_seconds, expected_delay):
    delay = await Server(load).delay_after(work_seconds)
    assert delay == pytest.approx(expected_delay)


@pytest.mark.parametrize(("load", "is_due"), [(0, False), (1, True)])
async def test_pieces_are_shorter_under_load(load, is_due):
    server = Server(load)
    await server.pacer.pace()
    assert not server.pacer.is_due
    server.advance(0.002)
    assert server.pacer.is_due == is_due


async def test_full_speed_returns_after_the_clients_have_left():
    server = Server(1)
    assert server.pacer.scale == SHARE
    server.load = 0
    server.advance(0.3)
    assert await server.delay_after(0.01) == 0


async def test_processes_of_a_server_share_the_time_of_requests(services_of, monkeypatch):
    file = shared_memory.create_file()
    monkeypatch.setenv(shared_memory.VARIABLE, str(file))
    worker = Pacer.of(services_of(shared=SharedState()))
    writer = Pacer.of(services_of(shared=SharedState()))
    os.close(file)

    worker.request_time[0] += 2

    assert writer is not worker
    assert writer.request_time[0] == 2


async def test_accounts_take_turns_within_one_share():
    server = Server(1)
    pieces = []
    await server.pacer.pace()
    begun = server.now

    async def work(account: str) -> None:
        ACCOUNT.set(account)
        while len(pieces) < 400:
            await server.pacer.pace()
            server.advance(0.001)
            pieces.append(account)

    accounts = ["many tasks"] * 7 + ["one task"]
    await asyncio.gather(*map(work, accounts))

    work_seconds = len(pieces) * 0.001
    elapsed = server.now - begun
    assert work_seconds / elapsed == pytest.approx(SHARE, rel=0.05)
    assert pieces.count("one task") > 120
