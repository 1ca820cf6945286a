"""The background scrub checks each slice once in the configured days, and is complete only after all."""

import asyncio
import logging
from dataclasses import replace
from itertools import pairwise
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest
from bleepstore._time_units import DAY
from bleepstore.plugin import Context
from bleepstore.problems import MORE, Problem
from bleepstore.settings import Settings, StorageSettings, UpkeepSettings
from bleepstore_testing.memory_backends.memory_native import NativeMemoryBackend
from bleepstore_upkeep.plugin import plugin
from bleepstore_upkeep.scrubbing import background_scrub
from bleepstore_upkeep.scrubbing.scrub import Scrub, SliceResult
from bleepstore_upkeep.scrubbing.scrub_progress import RECORD, ScrubProgress

from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.anyio, pytest.mark.ci]
TURN = DAY // 256
"""The time for a slice if a round takes a day."""
START = 1000 * DAY


class Over(Exception):
    """Ends the endless task."""


class Check(NamedTuple):
    """The check of one slice, which has the blobs whose names end with this byte."""

    ending: int
    time: int


class Server:
    """Runs the task with a clock of its own. The record is written only at the end of each run."""

    def __init__(self, services, folder, monkeypatch) -> None:
        self.now = START
        self.folder = folder
        self.completed = list[int]()
        self.services = replace(services, clock=lambda: self.now, directory=folder)
        self._monkeypatch = monkeypatch
        monkeypatch.setattr(background_scrub, "asyncio", SimpleNamespace(sleep=self._sleep, to_thread=_call))
        monkeypatch.setattr(services.storage, "scrubbed", self._scrubbed)

    async def _sleep(self, seconds: float) -> None:
        self.now += round(seconds * 1000)

    async def _scrubbed(self) -> None:
        self.completed.append(self.now)

    async def run(self, slices: int, *, takes: int = 0, without_disk=(), damaged=()) -> list[Check]:
        """Start the task, let it check ``slices`` slices, and stop it."""
        checks: list[Check] = []
        save = ScrubProgress.save

        async def check(_: Any, endings: range) -> SliceResult:
            (ending,) = endings
            checks.append(Check(ending, self.now))
            self.now += takes
            return SliceResult(ending not in without_disk, ending in damaged)

        def save_last(progress: ScrubProgress, directory) -> None:
            if len(checks) == slices:
                save(progress, directory)
                raise Over

        with self._monkeypatch.context() as patch, pytest.raises(Over):  # noqa: PT012 - the patches end first
            patch.setattr(Scrub, "slice", check)
            patch.setattr(ScrubProgress, "save", save_last)
            await background_scrub.scrub_periodically(self.services, 1)
        return checks


async def _call(function, *arguments):
    return function(*arguments)


@pytest.fixture
def server(services, tmp_path, monkeypatch) -> Server:
    return Server(services, tmp_path, monkeypatch)


async def test_round_continues_after_restart_and_is_complete_after_all_slices(server):
    checks = await server.run(200) + await server.run(55)
    assert server.completed == []

    checks += await server.run(1)
    assert checks == [Check(ending, START + (ending + 1) * TURN) for ending in range(256)]
    assert server.completed == [START + DAY]

    await server.run(255)
    assert len(server.completed) == 1


async def test_round_that_begins_at_the_last_slice_is_not_complete_there(server):
    ScrubProgress(began=START, scheduled=START, worked=START, next_slice=255).save(server.folder)
    await server.run(255)
    assert server.completed == []
    await server.run(1)
    assert len(server.completed) == 1


async def test_slices_of_a_downtime_are_made_up_for(server):
    await server.run(10)
    server.now += 5 * TURN
    now = server.now

    checks = await server.run(6)

    assert [check.ending for check in checks] == [10, 11, 12, 13, 14, 15]
    assert [check.time for check in checks] == [now, now, now, now, now, now + TURN]


async def test_slices_before_a_long_downtime_do_not_count(server):
    await server.run(250)
    server.now += 400 * DAY
    now = server.now

    checks = await server.run(257)

    assert server.completed == [now]
    assert checks[0] == Check(250, now)
    assert checks[-2:] == [Check(249, now), Check(250, now + TURN)]


async def test_slice_without_a_disk_counts_after_its_next_check(server):
    await server.run(256 + 7, without_disk={7})
    assert server.completed == []
    await server.run(1)
    assert len(server.completed) == 1


async def test_slow_slices_follow_without_pause_and_complete_their_round(server):
    checks = await server.run(256, takes=TURN * 5)
    intervals = {later.time - earlier.time for earlier, later in pairwise(checks)}
    assert intervals == {TURN * 5}
    assert len(server.completed) == 1


async def test_clock_that_was_ahead_delays_nothing(server):
    await server.run(1)
    server.now = START - 400 * DAY
    (check,) = await server.run(1)
    assert check == Check(1, START - 400 * DAY + TURN)


@pytest.mark.parametrize("content", [b"", b"[]", b'{"began": 1e999}', b"\xff"])
async def test_damaged_record_begins_a_new_round(server, content):
    await server.run(3)
    (server.folder / RECORD).write_bytes(content)
    (check,) = await server.run(1)
    assert check.ending == 0


def test_record_that_cannot_be_written_is_no_error(tmp_path):
    (tmp_path / "status").touch()
    ScrubProgress.load(tmp_path, START).save(tmp_path)


async def test_unlisted_damage_ends_only_after_a_whole_round_without_damage(server):
    state = '["", "bucket", "key", null, null, null]'
    more = Problem(kind="damaged-object", subject=MORE, severity="critical", text="", remedy="", state=state)
    server.services.problems.record(replace(more, since=START))

    await server.run(100, damaged={5})
    await server.run(156)
    assert server.services.problems.recorded()

    await server.run(256)
    assert not server.services.problems.recorded()


async def test_round_with_damaged_metadata_is_not_complete(server, monkeypatch):
    async def find_damage():
        return ["row 5 is missing from an index"]

    monkeypatch.setattr(server.services.metadata, "find_damage", find_damage)
    await server.run(257)
    assert server.completed == []


@pytest.mark.full
async def test_findings_and_rounds_are_logged(server, storage, store, bucket, caplog, monkeypatch):
    caplog.set_level(logging.INFO, "bleepstore.scrub")
    await store.put(bucket, "lost", blob="0" * 30 + "ff")
    storage.memory.blobs["a" * 32] = b"x"

    def stop_after_round(*_: Any) -> None:
        if server.completed:
            raise Over

    monkeypatch.setattr(ScrubProgress, "save", stop_after_round)
    with pytest.raises(Over):
        await background_scrub.scrub_periodically(server.services, 1)

    stranger, missing, summary = caplog.messages
    assert stranger.startswith(f"stranger {'a' * 32}:")
    assert missing.startswith(f"missing {'0' * 30}ff of bucket/lost:")
    assert "is complete" in summary
    assert "0 blobs" in summary
    assert "0 inline objects" in summary
    assert summary.endswith(": 1 missing, 1 stranger")
    assert storage.memory.aside == {}


def scrub_task(backend: str = "local", days: int | None = None):
    upkeep = UpkeepSettings() if days is None else UpkeepSettings(scrub_days=days)
    sources = {} if days is None else {"upkeep.scrub_days": "bleepstore.yaml:2"}
    settings = Settings(upkeep=upkeep, storage=StorageSettings(backend=backend), sources=sources)
    context = Context(settings=settings, section=None, log=logging.getLogger("test"), clock=lambda: 0)
    tasks = plugin.bleepstore_background_tasks(context=context)
    return next((task for task in tasks if task.name == "scrub"), None)


@pytest.mark.parametrize(
    ("backend", "days", "runs"),
    [("local", None, True), ("local", 0, False), ("aws", None, False), ("other", 30, True)],
)
def test_scrub_runs_by_default_only_for_local_storage(backend, days, runs):
    assert (scrub_task(backend, days) is not None) is runs


async def test_task_ends_for_a_backend_that_cannot_be_scrubbed(services_of):
    task = scrub_task("aws", days=30)
    async with asyncio.timeout(PATIENCE):
        result = await task.run(services_of(storage=NativeMemoryBackend()))
    assert result is None


@pytest.mark.parametrize(("is_new", "seconds"), [(True, 30 * TURN / 1000), (False, 60)])
async def test_task_waits_before_it_loads_anything(services, monkeypatch, is_new, seconds):
    async def sleep(delay: float) -> None:
        raise Over(delay)

    services.metadata.fresh = is_new
    with monkeypatch.context() as patch, pytest.raises(Over) as raised:  # noqa: PT012 - the patches end first
        patch.setattr(asyncio, "sleep", sleep)
        await scrub_task().run(services)
    assert raised.value.args == (seconds,)
