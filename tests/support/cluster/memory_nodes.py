"""Nodes that run in one process and share the fixture ``memory_log``."""

from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
from bleepstore.sqlite import schema
from bleepstore.testing.metadata import Store
from bleepstore_metadata_raft.engine import RaftEngine
from bleepstore_metadata_raft.membership.clock_check import clock
from bleepstore_metadata_raft.settings import ClusterSettings

from tests.support.waiting import async_wait_for

LEVEL = schema.FEATURE_LEVEL


class Node(RaftEngine):
    """A node with a log in memory."""

    def __init__(self, folder: Path, log: Any, *, feature_level: int = LEVEL, **settings: Any) -> None:
        cluster = ClusterSettings(bind_addr=f"{folder.name}:1", **settings)
        super().__init__(folder / "metadata.db", cluster)
        self._log = log
        self.feature_level = feature_level


@pytest.fixture
async def nodes(tmp_path: Path, memory_log: Any) -> AsyncIterator[Callable[..., Any]]:
    started: dict[str, Store] = {}

    async def start(name: str, **settings: Any) -> Store:
        store = started[name] = Store(lambda: Node(tmp_path / name, memory_log, **settings))
        store._ids = len(started) << 32
        await store.open()
        return store

    yield start
    for store in started.values():
        await store.close()


def records(store: Store) -> int:
    """The number of garbage records."""
    (count,) = store.engine._writing.execute("SELECT count(*) FROM garbage").fetchone()
    return count


class Copying:
    """Lets nodes copy databases from each other without HTTP."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, source: Callable[[], Store]) -> None:
        self.count = 0

        async def fetch(engine: Node, *, wait: bool) -> Path:
            target = engine._beside("copy-fetched")
            await async_wait_for(lambda: source().engine._writer.service.is_serving(clock()))
            with target.open("wb") as file:
                async for piece in source().engine.copy():
                    file.write(piece)
            self.count += 1
            return target

        monkeypatch.setattr(Node, "_fetch", fetch)
