"""A store with a running server, whose promises are compared with its target after each run."""

from __future__ import annotations

import contextlib
import functools
import json
import os
import shutil
import signal
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest
from bleepstore.backups.recorded_runs import recorded_runs, with_backup_problems
from bleepstore.cli import main, options
from bleepstore.problems import BackupSchedule, NodeStatus, Problem
from bleepstore_backup.targets.files import TargetFiles

from tests.faults.backups.aging_store import AgingStore
from tests.faults.backups.saved_store import FILES, files_in
from tests.faults.backups.year.promises import DAY, Backup, Promises
from tests.faults.backups.year.simulated_time import use_clock
from tests.support.commands import run_command
from tests.support.forking import shared_warm
from tests.support.server import ServerProcess

MINUTE = 60_000
KILLED = "killed"


class BrokenPromise(AssertionError):
    """``status`` is green, but a backup that the manual promises cannot be restored."""


class WatchedStore(AgingStore):
    def __init__(self, folder: Path, keep_days: int, monkeypatch: pytest.MonkeyPatch) -> None:
        super().__init__(folder, section={"keep": f"{keep_days}d"})
        self.server = ServerProcess(folder, settings={"metadata": {"durability": "relaxed"}})
        self.contents = dict(FILES)
        self.promises = Promises(keep_days)
        self.used_files: dict[int, dict[str, object]] = {}
        """The state of the files that the restore of each backup has read."""
        self.was_green: list[bool] = []
        """The verdict of ``status`` after each run."""
        self._listed_with_newest: list[Path] = []
        use_clock(self, monkeypatch.setattr)
        _prepare_commands_once(monkeypatch)

    def write(self, name: str, content: bytes) -> None:
        bucket, _, key = name.partition("/")
        self.server.s3.put_object(Bucket=bucket, Key=key, Body=content)
        self.contents[name] = content

    def copy(self, source: str, name: str) -> None:
        bucket, _, key = name.partition("/")
        self.server.s3.copy_object(Bucket=bucket, Key=key, CopySource=source)
        self.contents[name] = self.contents[source]

    def erase(self, names: Iterable[str]) -> None:
        for name in names:
            bucket, _, key = name.partition("/")
            self.server.s3.delete_object(Bucket=bucket, Key=key)
            del self.contents[name]

    def replace_data(self, directory: Path, contents: Mapping[str, bytes]) -> None:
        """Continue with another data directory, which has these objects."""
        self.server.kill()
        shutil.rmtree(self.data)
        directory.rename(self.data)
        self.contents = dict(contents)
        self.server.start()

    def problems(self) -> Sequence[Problem]:
        """The problems of backups in ``status``, for a server that makes one each day."""
        schedule = BackupSchedule(place=self.url, every=DAY, started=0, command="bleepstore backup")
        node = NodeStatus(backups=recorded_runs(self.data), backup_schedule=schedule)
        return with_backup_problems([node])[0].problems

    def make_backup(self, words: Sequence[object] = (), kill_at: Sequence[str] = ()) -> str:
        """Run ``backup``, or these words, and test all promises. Returns the output."""
        words = words or ("backup", self.data, self.url, "--config", self.configure())
        before = self.numbers()
        self.now = self.now + MINUTE
        output = self._killed(words, kill_at) if kill_at else "".join(self.command(*words, status=None))
        self._set_times()
        moment = {"objects": dict(self.contents), "time": self.now, "skew": self.skew}
        for number in sorted({*self.numbers()} - {*before}):
            self.promises.add(Backup(number=number, takes_over="--take-over" in words, **moment))
        problems = self.problems()
        print(" ", output.partition("\n")[0], *(f"\n  ! {one.text} {one.remedy}" for one in problems))
        self.was_green.append(not problems)
        if not problems and output != KILLED:
            self._test_promises()
        return output

    def _killed(self, words: Sequence[object], step: Sequence[str]) -> str:
        prelude = (
            f"from tests.faults.backups.year.simulated_time import stop_clock\n"
            f"from tests.faults.backups.killed_run import arm\n"
            f"stop_clock({self.now}, {self.skew})\narm({step})\n"
        )
        done = run_command(*words, prelude=prelude, warm=shared_warm())
        assert "Traceback" not in done.stderr, done.stderr
        return KILLED if done.returncode == -signal.SIGKILL else done.stdout + done.stderr

    def _set_times(self) -> None:
        now = self.now * 1_000_000
        for folder, _, names in os.walk(self.target):
            for path in (Path(folder, name) for name in names):
                if path.stat().st_mtime_ns > now:
                    os.utime(path, ns=(now, now))

    def _test_promises(self) -> None:
        *earlier, newest = self.promises.kept()
        if newest.objects != self.contents:
            raise BrokenPromise(f"the newest backup, {newest.number}, lacks the state of the store")
        if self._listed_with_newest != (listed := self.files("points")) or self.has_changed(newest):
            self.test_restore(newest)
            self._listed_with_newest = listed
        for backup in filter(self.has_changed, earlier):
            self.test_restore(backup, "--number", backup.number)

    def has_changed(self, backup: Backup) -> bool:
        used = self.used_files.get(backup.number)
        return used is None or used != self._states(used)

    def lacking_files(self) -> list[int]:
        """The numbers of the listed backups that were restored, and have lost a file since."""
        listed = self.used_files.keys() & self.numbers()
        return [number for number in listed if None in self._states(self.used_files[number]).values()]

    def _states(self, names: Iterable[str]) -> dict[str, object]:
        """Each write changes the ctime of a file."""
        states = dict.fromkeys(names)
        for name in states:
            with contextlib.suppress(FileNotFoundError):
                states[name] = (self.target / name).stat().st_ctime_ns
        return states

    def test_restore(self, backup: Backup, *choice: object) -> None:
        """Raises BrokenPromise."""
        new = self.folder / "tested"
        read = TargetFiles.read
        names = set[str]()
        read_batch = TargetFiles.read_batch
        new.mkdir()

        def noted_batch(files: TargetFiles, limits: Any) -> Any:
            names.update(limits)
            return read_batch(files, limits)

        def noted(files: TargetFiles, name: str, *more: Any) -> Any:
            names.add(name)
            return read(files, name, *more)

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(TargetFiles, "read", noted)
            patch.setattr(TargetFiles, "read_batch", noted_batch)
            words = ("restore", new / "data", self.url, *choice, "--config", self.configure(), "--json")
            output, errors = self.command(*words, status=None)
        reason = self.promises.reasons.get(backup.number, "it is listed")
        promise = f"backup {backup.number} must restore, because {reason}"
        result = json.loads(output or "{}")
        if (result.get("number"), result.get("intact")) != (backup.number, True):
            raise BrokenPromise(f"{promise}, but the restore took {result.get('number')}: {errors}")
        self.command("export", new / "data", new / "files", status=None)
        if {name: data for name, data in files_in(new / "files").items() if "/" in name} != backup.objects:
            raise BrokenPromise(f"{promise}, but it has other objects")
        self.used_files[backup.number] = self._states(names)
        shutil.rmtree(new)


def _prepare_commands_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Finding the plugins and building the parser would take half of the time of each command."""
    plugins = options.discover(lenient=True)
    parser_of = functools.cache(main.parser_of)
    monkeypatch.setattr(options, "discover", lambda *_, **__: plugins)
    monkeypatch.setattr(main, "parser_of", lambda words: parser_of((*words[: 1 + (words[0] == "backups")],)))
