"""Checks, repairs and deletions at each kind of target, and by a server."""

import pytest

from tests.faults.backups.aging_store import blob_of, change
from tests.faults.backups.saved_store import FILES
from tests.faults.backups.scheduled import backing_up, runs_of, target_of, wait_for_backup
from tests.faults.backups.target_kinds import kinds
from tests.support.commands import run_command
from tests.support.shell import environment
from tests.support.status_client import wait_for_problem, wait_until_resolved
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full
NO_GRACE = """
from bleepstore_backup.targets.upkeep import pruning_policy
pruning_policy.GRACE = -60_000
"""


@pytest.mark.parametrize("service", kinds(), indirect=True)
def test_changed_file_is_sent_again_and_unused_ones_are_deleted(service, store):
    def blobs():
        return [name for name in service.files(store.url) if name.startswith("blobs/")]

    service.receive(store).back_up()
    (blob,) = blobs()
    service.put(store.url, blob, service.files(store.url)[blob][:-1] + b"xx")
    assert f"photos/large: {blob} was modified" in store.run("backups", "check", store.data, status=1)
    assert "Sent 1 bad file again" in store.back_up()
    store.run("backups", "check")
    service.put(store.url, f"blobs/00/{'0' * 32}", b"of a killed run")
    store.put({"photos/new": blob_of(1)})
    store.back_up()
    assert len(blobs()) == 3
    store.run("backups", "remove", 1, "--yes")
    store.put({"photos/note": b""})
    words = ("backup", store.data, "--config", store.configure())
    done = run_command(*words, env=environment() | store.environ, prelude=NO_GRACE)
    assert done.returncode == 0, done.stdout + done.stderr
    assert len(blobs()) == 2, done.stdout + done.stderr
    assert [row["number"] for row in store.json("backups")["backups"]] == [2, 3]
    assert store.objects(store.restore("--number", 2)) == FILES | {"photos/new": blob_of(1)}


def test_status_shows_the_findings_of_a_check_until_the_server_has_mended_them(store):
    with backing_up(store, "1h") as server:
        wait_for_backup(server)
        assert target_of(server)["checked"]
        change(next(store.target.glob("blobs/??/*")))
        store.run("backups", "check", store.data, status=1)
        assert "Backup 1 has 1 fault" in wait_for_problem(server, "backup-damaged")["text"]
    with backing_up(store) as server:
        wait_for(lambda: not runs_of(server)[-1].findings, "a run that mends the file")
        wait_until_resolved(server, "backup-damaged")
    store.run("backups", "check")
