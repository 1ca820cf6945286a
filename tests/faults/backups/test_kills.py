"""Runs are killed at each step while clients write. All listed backups restore, and the next run succeeds."""

import shutil
import signal

import pytest

from tests.faults.backups.busy_store import BusyStore
from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.target_kinds import kinds
from tests.support.commands import run_command
from tests.support.encryption import MIB, encrypting_server
from tests.support.forking import CHOSEN, fork, shared_warm
from tests.support.shell import environment

each_kind = pytest.mark.parametrize("service", kinds(), indirect=True)


def written(side, name):
    return [rf"{side} (PUT|POST) .*\b{name}"]


def deleted(side, name):
    return [rf"{side} DELETE \S*/{name}/(?!\.)"]


FIRST_RUN = {
    "after the marker": written("after", "bleepstore/store"),
    "after the owner": written("after", "owner/store"),
    "before the base": written("before", "bases/"),
    "after the base": written("after", "bases/"),
    "before the point": written("before", "points/"),
    "after the point": written("after", "points/"),
}
LATER_RUNS = {
    "before a blob": written("before", "blobs/"),
    "after a blob": written("after", "blobs/"),
    "in the copy": [r"sqlite3.connect .*copy\.db"],
    "in the compression": [r"open .*copy\.packed"],
    "after a base": written("after", "bases/"),
    "before the point": written("before", "points/"),
    "after the point": written("after", "points/"),
    "before the record": [*written("after", "points/"), r"after DELETE .*copy\."],
    "before the status": [*written("after", "points/"), r"before PUT .*/data/"],
    "before the expiry": deleted("before", "points"),
    "in the expiry": deleted("after", "points"),
    "after the pruning of a base": deleted("after", "bases"),
    "in the pruning of blobs": deleted("after", "blobs"),
}
IN_A_LARGE_BLOB = [r"after PUT .*(partNumber=|comp=block&|upload_id=)|before PUT /\S*/blobs/\S*$"]


class Trial:
    """Each run is a day later than the last one, so it has backups to expire and files to prune."""

    def __init__(self, service, busy):
        self.service = service
        self.busy = busy
        self.day = 0
        self.promises = {}
        self.store = service.receive(SavedStore(busy.server.directory))

    def run(self, step=()):
        """Returns whether the run was killed."""
        store = self.store
        server = self.busy.server
        self.day = self.day + 1
        server.settings = {**server.settings, "backup": {"key_file": str(store.key), "keep": "1d"}}
        old = [*self.service.files(store.url)]
        promise = self.busy.promise()
        prelude = (
            f"from tests.faults.backups import killed_run as k\nk.travel({self.day}, {old})\nk.arm({step})\n"
        )
        words = ("backup", store.data, store.url, "--config", server.configure())
        with self.busy.writing():
            done = run_command(*words, env=environment() | store.environ, prelude=prelude, warm=shared_warm())
        assert done.returncode in (0, -signal.SIGKILL), done.stdout + done.stderr
        points = [name for name in self.service.files(store.url) if name[:8] == "points/0"]
        self.promises = {int(name[7:]): self.promises.get(int(name[7:]), promise) for name in points}
        return done.returncode != 0

    def kill(self, name, step):
        """Several runs may be needed, because only some begin a base or have one to prune."""
        print(name)
        assert any(self.run(step) for _ in range(12)), f"no run had the step: {name}"
        self.restore_all()
        assert not self.run()

    def restore_all(self):
        listed = self.store.json("backups", "list")["backups"]
        assert [(one["number"], one["notes"]) for one in listed] == [(n, []) for n in sorted(self.promises)]
        for number, promise in self.promises.items():
            server = encrypting_server(self.store.folder / "restored")
            self.store.run("restore", server.data, self.store.url, "--number", number)
            try:
                self.busy.check(server.start(), promise)
            finally:
                server.kill()
            shutil.rmtree(server.directory)


@pytest.fixture
def busy(tmp_path, service):
    """The process that forks the commands imports the SDK once."""
    sdk = CHOSEN.get({"bleepstore": "aws", "minio": "aws"}.get(service.kind, service.kind), ())
    fork(tmp_path / "version", ["--version"], {}, "", imported=sdk).wait()
    server = encrypting_server(tmp_path / "store").start()
    try:
        yield BusyStore(server)
    finally:
        server.kill()


@each_kind
def test_first_run_is_killed_at_each_step(service, busy):
    for name, step in FIRST_RUN.items():
        trial = Trial(service, busy)
        trial.kill(name, step)
    trial.restore_all()


@each_kind
def test_later_runs_are_killed_at_each_step(service, busy):
    trial = Trial(service, busy)
    trial.run()
    for name, step in LATER_RUNS.items():
        busy.add_user()
        trial.kill(name, step)
    busy.add_version(20 * MIB)
    trial.kill("in a large blob", IN_A_LARGE_BLOB)
    trial.restore_all()
    trial.store.run("backups", "check")


@pytest.mark.parametrize("service", kinds("folder", ci=("folder",)), indirect=True)
def test_run_that_is_killed_after_its_point_does_not_lock_the_store_out(service, busy):
    Trial(service, busy).kill("after the point", written("after", "points/"))
