"""Nodes ask each other whether a process is alive."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator
from time import monotonic
from types import SimpleNamespace
from typing import Any

import pytest
from bleepstore.problems import Problems
from bleepstore.settings import Settings
from bleepstore.testing.memory import MemoryBackend
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.files.tasks import serve
from bleepstore_metadata_raft.network import remote_processes
from bleepstore_metadata_raft.settings import ClusterSettings

from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio


@contextlib.asynccontextmanager
async def node(folder: Any, log: Any) -> AsyncIterator[RaftEngine]:
    """A node that answers internal HTTP during the block. Its engine continues after that."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{probe.getsockname()[1]}"
    cluster = ClusterSettings(bind_addr=address)
    engine = RaftEngine(folder / "metadata.db", cluster)
    engine._log = log
    await engine.start()
    settings = Settings(sections={"cluster": cluster})
    services: Any = SimpleNamespace(
        metadata=engine, storage=MemoryBackend(), settings=settings, problems=Problems(), shared={}
    )
    serving = asyncio.create_task(serve(services))
    try:
        yield engine
    finally:
        serving.cancel()
        await asyncio.wait((serving,))
        await engine.stop()


async def test_liveness_of_processes_is_asked_from_their_nodes(tmp_path, memory_log, monkeypatch):
    async with node(tmp_path / "one", memory_log) as one:
        async with node(tmp_path / "two", memory_log) as two:
            await one.current()
            assert await one.is_alive(one.holder)
            async with asyncio.timeout(60):

                async def both_are_alive() -> bool:
                    return await two.is_alive(one.holder) and await one.is_alive(two.holder)

                await async_wait_for(both_are_alive)
                address = two.holder.partition("/")[0]
                one._processes._silent.clear()

                async def earlier_process_is_dead() -> bool:
                    return not await one.is_alive(f"{address}/1-0123")

                await async_wait_for(earlier_process_is_dead)  # wait until its server listens
            assert not await one.is_alive("127.0.0.1:1/1-0123")  # not a member
        assert await one.is_alive(two.holder)  # it may only have lost contact
        monkeypatch.setattr(remote_processes, "SILENCE", 0.0)
        assert not await one.is_alive(two.holder)


async def test_silence_of_an_earlier_outage_does_not_count(tmp_path, memory_log):
    """Otherwise writes would not wait for those that the node has just sent to a cloud."""
    async with node(tmp_path / "one", memory_log) as one:
        async with node(tmp_path / "two", memory_log) as two:
            address = two.membership.me.address
            one._processes._silent[address] = monotonic() - 2 * remote_processes.SILENCE
            async with node(tmp_path / "three", memory_log):  # the members change while it is in service
                await one.current()
        await async_wait_for(lambda: one.membership.has_left(two.membership.me.id))
        assert await one.is_alive(two.holder)
