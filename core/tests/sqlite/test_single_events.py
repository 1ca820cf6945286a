"""Reading and dropping events that are not the next ones of a sink."""

import pytest
from bleepstore.metadata.commands import FollowEvents, MoveCursor
from bleepstore.metadata.event_commands import DropEvents

from core.tests.sqlite.engine_store import store_of

pytestmark = pytest.mark.anyio


async def test_later_events_skip_the_cursor_and_dropped_events(start_engine):
    engine = await start_engine()
    store = store_of(engine)
    even = await store.make_bucket("even")
    odd = await store.make_bucket("odd")
    await store.apply(FollowEvents, sinks=("slow", "sink"))
    seqs = []
    for number in range(6):
        committed = await store.put(odd if number % 2 else even, str(number))
        seqs.append(committed.seq)

    await store.apply(MoveCursor, sink="sink", seq=seqs[0])
    await store.apply(DropEvents, seqs=(seqs[3], 10**9))

    async def later_keys(sink, *, after, limit):
        return [event.key for event in await engine.later_events(sink, after, limit)]

    assert await later_keys("sink", after=0, limit=10) == ["1", "2", "4", "5"]
    assert await later_keys("sink", after=seqs[1], limit=2) == ["2", "4"]
    assert await later_keys("unknown", after=seqs[1], limit=2) == []
    assert await engine.event_counts() == {"even": 3, "odd": 2}
