"""Reading and dropping events that are not the next ones of a sink."""

import pytest
from bleepstore.metadata.commands import FollowEvents, MoveCursor
from bleepstore.metadata.event_commands import DropEvents
from bleepstore.sqlite.engine import SqliteEngine
from bleepstore.testing.metadata import Store

pytestmark = pytest.mark.anyio


async def test_later_events_skip_the_cursor_and_dropped_events(tmp_path):
    store = Store(lambda: SqliteEngine(tmp_path / "metadata.db", durable=False, token="one"))
    await store.open()
    try:
        buckets = [await store.make_bucket(name) for name in ("even", "odd")]
        await store.apply(FollowEvents, sinks=("slow", "sink"))
        seqs = [(await store.put(buckets[n % 2], f"{n}")).seq for n in range(6)]
        await store.apply(MoveCursor, sink="sink", seq=seqs[0])
        await store.apply(DropEvents, seqs=(seqs[3], 10**9))

        async def keys(sink, after, limit):
            return "".join(event.key for event in await store.engine.later_events(sink, after, limit))

        assert await keys("sink", 0, 10) == "1245"
        assert await keys("sink", seqs[1], 2) == "24"
        assert await keys("stranger", seqs[1], 2) == ""
        assert await store.engine.event_counts() == {"even": 3, "odd": 2}
    finally:
        await store.close()
