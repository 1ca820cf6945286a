"""The way back from an undo that was run again, because it had not finished."""

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from bleepstore.admin.api import PREFIX
from bleepstore.metadata import MetadataUnavailable
from bleepstore_features.undo.snapshot_undo import SnapshotUndo
from bleepstore_features.undo.undo import Undo

from .test_admin_calls import Client, next_moment, serving

pytestmark = pytest.mark.anyio
KEYS = ("a/1", "a/2", "b/1")


@pytest.fixture
async def client(tmp_path: Any) -> AsyncIterator[Client]:
    async with serving(tmp_path) as client:
        yield client


async def write(client: Client, bucket: str, text: str, keys: tuple[str, ...] = KEYS) -> None:
    for key in keys:
        await client.s3("PUT", f"/{bucket}/{key}", text)


async def contents(client: Client, bucket: str = "plain") -> list[str]:
    return [await client.s3("GET", f"/{bucket}/{key}") for key in KEYS]


async def change_after_snapshot(client: Client, bucket: str = "plain") -> Any:
    """Returns a time at which the bucket was as in the snapshot monday."""
    await client.send("PUT", f"/{bucket}")
    await write(client, bucket, "old")
    await client.s3("POST", f"{PREFIX}/buckets/{bucket}/snapshots", '{"name": "monday"}')
    moment = next_moment()
    await write(client, bucket, "new")
    next_moment()
    return moment


@contextmanager
def failing_at(key: str) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for kind in (Undo, SnapshotUndo):

            async def change(undo: Undo, changed: Any, original: Any = kind._change) -> None:
                if changed.key == key:
                    raise MetadataUnavailable
                await original(undo, changed)

            patch.setattr(kind, "_change", change)
        yield
    next_moment()


@pytest.mark.parametrize(("first", "second"), [("", ""), ("a/", ""), ("", "a/")])
async def test_later_runs_name_and_use_the_snapshot_of_the_first(
    client: Client, first: str, second: str
) -> None:
    await change_after_snapshot(client)
    with failing_at("a/2"):
        stopped = [(await client.restore(prefix=first)).json() for _ in range(2)]
    done = (await client.restore(prefix=second)).json()
    assert await contents(client) == ["old"] * 3
    assert done["between_runs"] is None
    assert {reply["kept_as"] for reply in (*stopped, done)} == {*(await client.snapshots())[1:]}
    await client.restore(done["kept_as"])
    assert await contents(client) == ["new"] * 3
    assert (await client.restore()).json()["kept_as"] != done["kept_as"]


async def test_writes_between_the_runs_are_kept_in_a_second_snapshot(client: Client) -> None:
    await change_after_snapshot(client)
    with failing_at("a/2"):
        first = (await client.restore()).json()
    await write(client, "plain", "between", ("b/1",))
    done = (await client.restore()).json()
    assert await contents(client) == ["old"] * 3
    assert done["kept_as"] == first["kept_as"]
    await client.restore(done["between_runs"])
    assert await contents(client) == ["old", "new", "between"]


@pytest.mark.parametrize("step", ["go back", "remove", "other prefix"])
async def test_run_that_continues_no_other_takes_its_own_snapshot(client: Client, step: str) -> None:
    await change_after_snapshot(client)
    with failing_at("a/2"):
        kept = (await client.restore(prefix="a/")).json()["kept_as"]
    version = (await client.send("GET", f"{PREFIX}/buckets/plain/snapshots/{kept}")).json()["version"]
    if step == "go back":
        await client.restore(kept)
    elif step == "remove":
        await client.s3("DELETE", f"{PREFIX}/buckets/plain/snapshots/{kept}")
    done = (await client.restore(prefix="b/" if step == "other prefix" else "a/")).json()
    taken = (await client.send("GET", f"{PREFIX}/buckets/plain/snapshots/{done['kept_as']}")).json()
    assert taken["version"] != version
    assert done["between_runs"] is None
    if step == "other prefix":
        assert (await client.restore(prefix="a/")).json()["kept_as"] == kept


@pytest.mark.parametrize("goal", ["snapshot", "time"])
async def test_second_run_with_versioning_names_the_time_of_the_first(client: Client, goal: str) -> None:
    moment = await change_after_snapshot(client, "lake")

    async def run() -> Any:
        return (await (client.undo(moment) if goal == "time" else client.restore(bucket="lake"))).json()

    with failing_at("a/2"):
        first = await run()
    done = await run()
    assert first["before"] == done["before"] < done["between_runs"]
    await client.undo(done["before"])
    assert await contents(client, "lake") == ["new"] * 3
