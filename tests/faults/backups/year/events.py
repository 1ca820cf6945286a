"""What happens to a store in a year. Each event begins in the night, and lasts until its cause has ended."""

from __future__ import annotations

import contextlib
import os
import random
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.storage import OutOfSpace, Unavailable
from bleepstore_backup.targets.files import TargetFiles

from tests.faults.backups.aging_store import HOUR, change
from tests.faults.backups.year import operator
from tests.faults.backups.year.promises import DAY
from tests.faults.backups.year.watched_store import KILLED, WatchedStore

USUAL_OBJECTS = 30
BLOB = 66_000
KILLS = (
    [r"after PUT .*/blobs/"],
    [r"sqlite3.connect .*copy\.db"],
    [r"before PUT .*/points/"],
    [r"after PUT .*/points/"],
    [r"after DELETE \S*/points/\d"],
    [r"after DELETE \S*/blobs/(?!\.)"],
)
"""Steps of ``killed_run``. Not each run has the last two."""


class Events:
    def __init__(self, store: WatchedStore, chance: random.Random) -> None:
        self.store = store
        self.chance = chance
        self._writes = 0
        self.days = self.green_days = 0
        """The days that have ended, and those of them on which ``status`` was always green."""
        self._first_of_day = 0

    def next_day(self) -> None:
        store = self.store
        self.days += 1
        self.green_days += all(store.was_green[self._first_of_day :])
        self._first_of_day = len(store.was_green)
        store.now = (store.now // DAY + 1) * DAY + HOUR

    def write(self, name: str = "", size: int = 0) -> str:
        """All objects differ in their sizes, which gives the files of blobs an order without chance."""
        self._writes += 1
        name = name or f"photos/{self._writes}"
        size = size or self.chance.choice((10, 10, BLOB))
        self.store.write(name, self.chance.randbytes(size + self._writes))
        return name

    def some(self, count: int) -> list[str]:
        return self.chance.sample(sorted(self.store.contents), min(count, len(self.store.contents)))

    def work(self) -> None:
        """Write, replace, copy and delete a few objects."""
        store = self.store
        chance = self.chance
        for _ in range(max(1, (USUAL_OBJECTS - len(store.contents)) // 2)):
            self.write()
        if chance.random() < 0.3:
            self.write(*self.some(1))
        if chance.random() < 0.2:
            store.copy(*self.some(1), f"photos/copy-{self._writes}")
        store.erase(self.some(max(0, len(store.contents) - USUAL_OBJECTS + 1) // 2))

    def back_up(self, hours: int = 0) -> None:
        self.store.now += hours * HOUR
        self.store.make_backup()

    def work_and_back_up(self, hours: int = 0) -> None:
        self.work()
        self.back_up(hours)

    # The clients and the operator

    def usual_day(self) -> None:
        self.work_and_back_up()

    def idle_day(self) -> None:
        self.back_up()

    def many_new_objects_are_deleted(self) -> None:
        """They are just over a tenth of the objects, and have hardly any bytes."""
        names = [self.write(size=10) for _ in range(len(self.store.contents) // 9 + 1)]
        self.back_up()
        self.store.erase(names)
        self.back_up(2)

    def large_new_object_is_replaced(self) -> None:
        """It has just over a tenth of the bytes."""
        name = self.write(size=sum(map(len, self.store.contents.values())) // 9 + 1)
        self.back_up()
        self.write(name, 10)
        self.back_up(2)

    def most_objects_are_deleted(self) -> None:
        self.work_and_back_up()
        self.store.erase(self.some(self.chance.choice((USUAL_OBJECTS // 2, 1000))))
        self.back_up(2)

    def backup_is_removed(self) -> None:
        number = self.chance.choice(self.store.promises.kept()).number
        self.store.run("backups", "remove", number, "--yes")
        self.store.promises.give_up([number])
        self.work_and_back_up()

    # The machine of the store

    def clock_jumps(self) -> None:
        """It is wrong for two days."""
        self.store.skew = self.chance.choice((-300, -3, 2, 300)) * DAY
        self.work_and_back_up()
        self.next_day()
        self.chance.choice((self.usual_day, self.many_new_objects_are_deleted))()
        self.next_day()
        self.store.skew = 0
        self.work_and_back_up()

    def run_is_killed(self) -> None:
        self.write(size=BLOB)
        if self.store.make_backup(kill_at=self.chance.choice(KILLS)) != KILLED:
            self.next_day()
            self.write(size=BLOB)
            assert self.store.make_backup(kill_at=self.chance.choice(KILLS[:-2])) == KILLED
        self.work_and_back_up(1)

    def store_is_rolled_back_and_takes_over(self) -> None:
        self._roll_back()
        operator.take_over(self.store)

    def store_is_rolled_back_and_restored(self) -> None:
        self._roll_back()
        restored = operator.restore_newer_data(self.store)
        self.store.replace_data(restored, self.store.promises.backups[-1].objects)
        operator.take_over(self.store)

    def _roll_back(self) -> None:
        """One small object is lost, so only the take-over keeps its backup."""
        store = self.store
        snapshot = self.store.folder / "snapshot"
        contents = dict(self.store.contents)
        store.server.stop()
        shutil.copytree(store.data, snapshot)
        store.server.start()
        self.write(size=10)
        self.back_up()
        store.replace_data(snapshot, contents)

    def earlier_backup_is_restored(self) -> None:
        store = self.store
        backup = self.chance.choice(self.store.promises.kept())
        self.work_and_back_up()
        if backup.number not in store.promises.reasons:
            backup = store.promises.backups[-1]
        store.replace_data(store.restore("--number", backup.number), backup.objects)
        operator.take_over(store)

    # The target

    def target_is_not_mounted(self) -> None:
        away = self.store.target.rename(self.store.folder / "away")
        self.store.target.mkdir()
        self.work_and_back_up()
        assert self.store.problems()
        away.replace(self.store.target)

    def target_refuses_writes(self) -> None:
        """It is full, or stops to answer, after some files."""
        fault = self.chance.choice((OutOfSpace, Unavailable))
        left = self.chance.randrange(2)

        def refuse(files: TargetFiles, name: str) -> None:
            nonlocal left
            if (left := left - 1) < 0:
                with files.failures():
                    raise fault(name)

        self.write(size=BLOB)
        with _around_writes(before=refuse):
            self.back_up()
        assert self.store.problems()

    def target_cuts_each_blob(self) -> None:
        def cut(_: TargetFiles, name: str) -> None:
            if name.startswith("blobs/"):
                os.truncate(self.store.target / name, 1000)

        self.write(size=BLOB)
        with _around_writes(after=cut):
            self.back_up()

    def rule_removes_old_blobs(self) -> None:
        """The check of the day is over, and the next backup needs no new blob."""
        self.work_and_back_up()
        for path in self._blobs():
            if path.stat().st_mtime * 1000 < self.store.now - DAY:
                path.unlink()
        self.write(size=10)
        self.back_up(2)

    def file_is_lost_or_cut(self) -> None:
        path = self._needed_file()
        path.unlink() if self.chance.random() < 0.5 else os.truncate(path, path.stat().st_size // 2)
        self.work_and_back_up()

    def bit_is_flipped(self) -> None:
        """Only a check that reads all files must notice that at once."""
        change(self._needed_file())
        self.store.section["check_share"] = "100%"
        self.work_and_back_up()
        del self.store.section["check_share"]

    def target_is_rolled_back(self) -> None:
        store = self.store
        snapshot = shutil.copytree(store.target, store.folder / "snapshot")
        self.work_and_back_up()
        shutil.rmtree(store.target)
        snapshot.rename(store.target)
        self.next_day()
        self.work_and_back_up()

    def stray_file_has_the_last_number(self) -> None:
        self._stray_file("points/9999999999", b"no backup")

    def stray_file_is_a_copy_of_a_backup(self) -> None:
        newest = self.store.promises.backups[-1].number
        self._stray_file(
            f"points/{newest + self.chance.choice((1, 50)):010}", self.store.point(newest).read_bytes()
        )

    def empty_mark_hides_a_lost_backup(self) -> None:
        number = self.store.promises.kept()[-2:][0].number
        self.store.point(number).unlink()
        self._stray_file(f"removed/{number:010}", b"")

    def _stray_file(self, name: str, content: bytes) -> None:
        (path := self.store.target / name).parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        self.work_and_back_up()

    def _blobs(self) -> list[Path]:
        return sorted(self.store.files("blobs"), key=lambda path: path.stat().st_size)

    def _needed_file(self) -> Path:
        """The point, the base or a blob of a backup that is kept."""
        used = self.store.used_files[self.chance.choice(self.store.promises.kept()).number]
        folder = self.chance.choice(sorted({name.partition("/")[0] for name in used} - {"owner"}))
        paths = (self.store.target / name for name in used if name.startswith(folder))
        return self.chance.choice(sorted(paths, key=lambda path: path.stat().st_size))


@contextlib.contextmanager
def _around_writes(before: Any = None, after: Any = None) -> Iterator[None]:
    write = TargetFiles.write
    write_batch = TargetFiles.write_batch

    async def changed(files: TargetFiles, name: str, *values: Any, **more: Any) -> bool:
        if before:
            before(files, name)
        is_written = await write(files, name, *values, **more)
        if after:
            after(files, name)
        return is_written

    async def changed_batch(files: TargetFiles, folder: str, contents: Any) -> Any:
        for name in contents if before else ():
            before(files, f"{folder}/{name}")
        written = await write_batch(files, folder, contents)
        for name in written if after else ():
            after(files, f"{folder}/{name}")
        return written

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(TargetFiles, "write", changed)
        patch.setattr(TargetFiles, "write_batch", changed_batch)
        yield


INCIDENTS = (
    Events.idle_day,
    Events.many_new_objects_are_deleted,
    Events.large_new_object_is_replaced,
    Events.most_objects_are_deleted,
    Events.backup_is_removed,
    Events.clock_jumps,
    Events.run_is_killed,
    Events.store_is_rolled_back_and_takes_over,
    Events.store_is_rolled_back_and_restored,
    Events.earlier_backup_is_restored,
    Events.target_is_not_mounted,
    Events.target_refuses_writes,
    Events.target_cuts_each_blob,
    Events.rule_removes_old_blobs,
    Events.file_is_lost_or_cut,
    Events.bit_is_flipped,
    Events.target_is_rolled_back,
    Events.stray_file_has_the_last_number,
    Events.stray_file_is_a_copy_of_a_backup,
    Events.empty_mark_hides_a_lost_backup,
)
