"""Finding a part costs the same for each number, and a damaged row never gives a wrong offset."""

import asyncio
import contextlib
import sqlite3
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from bleepstore.metadata import MetadataDamaged
from bleepstore.metadata.commands import Content
from bleepstore_testing.kits.metadata.native_layout_tests import begin, completion, published, reserve

from core.tests.sqlite.engine_store import store_of

pytestmark = [pytest.mark.anyio, pytest.mark.ci]

PARTS = 320
NUMBERS = range(1, PARTS + 1)


def offset_of(number: int) -> int:
    """Each part has its number as its size."""
    return sum(range(number))


async def new_list(engine: Any, *, is_native: bool = True) -> int:
    """Complete an upload, and return the id of its list of parts."""
    store = store_of(engine)
    bucket = await store.make_bucket()
    if not is_native:
        record = await store.new_multipart(bucket, "k", {store.new_blob(): number for number in NUMBERS})
        return record.segments
    upload = await begin(store, bucket)
    await asyncio.gather(*(store.part(upload, number, size=1) for number in NUMBERS))
    await engine.part(upload.segments, PARTS)  # the sizes of an unfinished upload must not be cached
    await asyncio.gather(*(store.part(upload, number, size=number) for number in NUMBERS))
    size = sum(NUMBERS)
    command = replace(completion(store, upload, 2 * PARTS, *NUMBERS), size=size, content=Content(size=size))
    await reserve(store, command)
    await engine.apply(published(command, "token"))
    return upload.segments


@pytest.mark.parametrize("is_native", [True, False])
async def test_late_parts_cost_as_much_as_early_ones(start_engine: Any, is_native: bool) -> None:
    engine = await start_engine()
    segments = await new_list(engine, is_native=is_native)
    steps: list[int] = []

    def count_step() -> None:
        steps[-1] += 1

    await engine._reader.long(lambda database: database.set_progress_handler(count_step, 20))
    for number in NUMBERS:
        steps.append(0)
        start, part = await engine.part(segments, number)
        assert start == offset_of(number)
        assert part.size == number
        if not is_native:
            await engine.segments(segments, start=start, length=part.size)

    early_steps = sum(steps[: PARTS // 2])
    late_steps = sum(steps[PARTS // 2 :])
    assert late_steps < 1.3 * early_steps


@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE parts SET size = size + 1 WHERE number = 40",
        "UPDATE parts SET number = 1000 WHERE number = 40",
        "DELETE FROM parts WHERE number = 40",
    ],
)
async def test_damaged_part_gives_an_error_or_the_right_offset(
    start_engine: Any, tmp_path: Path, damage: str
) -> None:
    warm = await start_engine()
    cold = await start_engine()
    segments = await new_list(warm)
    await warm.part(segments, PARTS)
    with contextlib.closing(sqlite3.connect(tmp_path / "metadata.db")) as database, database:
        database.execute(damage)

    for number in (PARTS, 40, 41, 65, PARTS):
        with pytest.raises(MetadataDamaged):
            await cold.part(segments, number)
        with contextlib.suppress(MetadataDamaged):
            start, _ = await warm.part(segments, number)
            assert start == offset_of(number)

    start, _ = await cold.part(segments, 39)
    assert start == offset_of(39)
