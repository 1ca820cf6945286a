"""A server with ``backup.at``. The tests of ``Timing`` have the calendar."""

from datetime import UTC, datetime, timedelta

import pytest

from tests.faults.backups.scheduled import backing_up, runs_of, target_of, wait_for_backup
from tests.faults.backups.test_schedule import validate_status
from tests.support.status_client import problems, status_command
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full


def test_first_backup_is_made_at_once_and_a_restart_waits_for_the_local_time(store):
    due = datetime.now(UTC).replace(second=0, microsecond=0) + timedelta(hours=5)
    store.section["at"] = at = f"{due + timedelta(hours=9):%H:%M}"

    def next_run():
        text = target_of(server)["next_run"]
        return text and datetime.fromisoformat(text)

    with backing_up(store, "1d", environ={"TZ": "JST-9"}, forked=False) as server:
        wait_for_backup(server)
        wait_for(lambda: next_run() == due, "the next run")
        runs = runs_of(server)
        server.stop()
        server.start()
        wait_for(lambda: next_run() == due, "the next run after the restart")
        assert runs_of(server) == runs
        assert not [problem for problem in problems(server) if problem["kind"].startswith("backup")]
        validate_status(server)
        output = " ".join(status_command(server).stdout.split())
        assert f"every day at {at} (server time)" in output
        assert "next run" in output
