"""The server makes its own backups, shows them, and reports their failures."""

import json
import os
import signal
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
import pytest
from bleepstore.backups.recorded_runs import recorded_runs
from bleepstore_backup.targets.local_record import locked_record

from tests.faults.backups.saved_store import FILES
from tests.faults.backups.scheduled import (
    CREDENTIALS,
    backing_up,
    backup_process,
    run_remedy,
    runs_of,
    section_of,
    seq_of,
    silent_service,
    target_of,
    wait_for_backup,
)
from tests.faults.status.test_disk_problems import can_mount, small_disk
from tests.support.encryption import key_file
from tests.support.status_client import (
    call,
    problems,
    status,
    status_command,
    wait_for_problem,
    wait_until_resolved,
)
from tests.support.waiting import wait_for

BODY = b"written while it runs" * 9000
SCHEDULE = "from bleepstore_backup.targets.schedule import child_run, timing; "


def task_state(server):
    return "".join(str(task) for task in call(server, "GET", "tasks")["tasks"] if task["name"] == "backup")


def validate_status(server):
    from tests.faults.disks.test_disks_in_status import validate

    validate("Status", status(server))


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_server_backs_up_each_change_and_shows_it(store):
    with backing_up(store, buckets=["new"]) as server:
        server.s3.put_object(Bucket="new", Key="k", Body=BODY)
        wait_for_backup(server)
        document = status(server)
        text = status_command(server).stdout
        metrics = httpx.get(f"{server.url}/_bleepstore/metrics", trust_env=False).text
    target = document["protection"]["target"]
    assert target["url"] == store.url
    assert target["failure"] is None
    assert document["problems"] == []
    assert target["newest"]["number"] >= 1
    assert "one copy" in document["protection"]["lack"]
    assert "is on the same disk" in document["protection"]["lack"]
    assert f"{store.url}, every 1 s" in text
    assert f'bleepstore_backup_target_failed{{target="{store.url}"}} 0' in metrics
    assert server.log_lines(f"  backups     {store.url}, every 1 s")
    assert store.objects(store.restore()) == FILES | {"new/k": BODY}


@pytest.mark.full
def test_idle_store_needs_no_process_until_the_target_is_due_for_a_look(store):
    with backing_up(store) as server:
        run = wait_for_backup(server)
        seq = seq_of(server)
        first = target_of(server)["newest"]
        wait_for(lambda: target_of(server)["newest"]["current_at"] > first["current_at"])
        store.target.rename(store.folder / "unmounted")
        problem = wait_for_problem(server, "backup-failed")
        assert seq_of(server) == seq
        assert runs_of(server)[-1].number == run.number
        assert not store.target.exists()
        assert runs_of(server, "failed")[0].began - runs_of(server)[-1].finished >= 10_000
        assert "newest backup" in problem["text"]
        (store.folder / "unmounted").rename(store.target)
        wait_until_resolved(server)


@pytest.mark.full
def test_restart_continues_the_schedule(store):
    with backing_up(store, "1h") as server:
        first = wait_for_backup(server)
        server.bucket("key")
        server.restart()
        wait_for(lambda: "next backup in 5" in task_state(server), lambda: task_state(server))
        assert recorded_runs(store.data) == [first]
        server.restart(backup=section_of(store))
        assert wait_for_backup(server).number == 2


@pytest.mark.full
@pytest.mark.parametrize("fault", ["missing key", "wrong key"])
def test_failure_has_a_remedy_that_runs_as_printed(store, fault):
    store.back_up()
    key = store.key.read_bytes()
    store.key.unlink()
    if fault == "wrong key":
        key_file(store.key)
    for path in store.data.glob("status/backup.*"):
        path.unlink()
    with backing_up(store, "1h", prelude=SCHEDULE + "timing.MIN_RETRY = 900_000") as server:
        problem = wait_for_problem(server, "backup-failed")
        assert ("a different key" if fault == "wrong key" else str(store.key)) in problem["text"]
        assert target_of(server)["failure"]["cause"] in problem["text"]
        store.key.write_bytes(key)
        store.key.chmod(0o600)
        run_remedy(problem)
        assert not problems(server)


@pytest.mark.full
def test_removed_or_changed_target_leaves_no_problem(store):
    unusable = section_of(store) | {"to": f"file://{store.key}/below"}
    with backing_up(store, settings={"backup": unusable}) as server:
        assert "not made a backup" in wait_for_problem(server, "backup-failed")["text"]
        server.restart(backup={})
        assert problems(server) == []
        assert "target" not in status(server)["protection"]
        server.restart(backup=section_of(store))
        wait_for_backup(server)
        assert not problems(server)


@pytest.mark.full
def test_command_at_the_same_time_is_no_failure(store):
    with ExitStack() as command:
        command.enter_context(locked_record(store.data, store.url))
        with backing_up(store) as server:
            child = wait_for(lambda: backup_process(server))
            wait_for(lambda: not is_alive(child))
            assert not recorded_runs(store.data)
            command.close()
            wait_for_backup(server)
            assert not server.log_lines("backup-failed")


@pytest.mark.full
def test_backups_are_overdue_while_a_command_keeps_the_lock(store):
    prelude = "from bleepstore.monitoring import backup_targets; backup_targets.MINUTE = 1000"
    store.back_up()
    with ExitStack() as command:
        command.enter_context(locked_record(store.data, store.url))
        with backing_up(store, prelude=prelude) as server:
            assert "is due every 1 second" in wait_for_problem(server, "backup-overdue")["text"]
            command.close()
            wait_until_resolved(server)


@pytest.mark.full
@pytest.mark.system
@pytest.mark.parametrize("ending", ["stop", "kill", "stop both"])
def test_silent_target_delays_no_client_and_the_run_ends_with_the_server(store, ending):
    with silent_service(store) as service, backing_up(store, environ=CREDENTIALS, forked=False) as server:
        with service.accept()[0]:
            child = backup_process(server)
            assert os.getpriority(os.PRIO_PROCESS, child) > os.getpriority(os.PRIO_PROCESS, 0)
            assert CREDENTIALS["AWS_SECRET_ACCESS_KEY"] not in Path(f"/proc/{child}/cmdline").read_text()
            assert server.read(server.bucket("key"), "key") is not None
            assert "first upload" in status_command(server).stdout
            validate_status(server)
            assert is_alive(child)
            if ending == "stop both":  # as systemd does
                os.kill(child, signal.SIGTERM)
            getattr(server, ending.split()[0])()
            wait_for(lambda: not is_alive(child))
        assert not problems(server.start())


@pytest.mark.system
def test_run_that_hangs_or_is_killed_is_a_failure(store):
    prelude = SCHEDULE + "child_run.HANG_TIMEOUT = 8"
    with silent_service(store) as service, backing_up(store, environ=CREDENTIALS, prelude=prelude) as server:
        assert "no progress for 8 seconds" in wait_for_problem(server, "backup-failed")["text"]
        service.close()

        def is_reported():
            with suppress(ProcessLookupError):
                if child := backup_process(server):
                    os.kill(child, signal.SIGKILL)
            return "signal 9" in problems(server, "backup-failed")[0]["text"]

        wait_for(is_reported)


@pytest.mark.full
def test_slow_copy_of_the_database_lengthens_the_pause_and_status_says_so(store):
    store.back_up()
    (path,) = store.data.glob("status/backup.*.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | {"copy_time": 9000}))
    with backing_up(store) as server:
        shown = status_command(server).stdout
        assert "every 3 min, not 1 s" in shown
        assert "database is slow" in shown
        wait_for(lambda: " minute" in task_state(server), lambda: task_state(server))


def test_findings_of_the_check_are_a_problem_until_the_file_is_back(store):
    store.back_up()
    store.put({"photos/later": BODY})
    store.back_up()
    (first := store.target / "points" / min(path.name for path in store.target.glob("points/0*"))).rename(
        store.folder / "away"
    )
    with backing_up(store) as server:
        problem = wait_for_problem(server, "backup-damaged")
        assert target_of(server)["findings"] in problem["text"]
        assert "found faults" in status_command(server).stdout
        (store.folder / "away").rename(first)
        wait_until_resolved(server)
        run_remedy(problem)
        assert target_of(server)["checked"]


if can_mount():

    @pytest.mark.full
    @pytest.mark.system
    def test_full_target_is_a_problem_and_refuses_no_client(store):
        store.target.rmdir()
        with small_disk(store.target), backing_up(store, buckets=["new"]) as server:
            wait_for_backup(server)
            with suppress(OSError), (store.target / "filler").open("wb", buffering=0) as file:
                while file.write(BODY):
                    pass
            server.s3.put_object(Bucket="new", Key="first", Body=BODY)
            assert "is full" in wait_for_problem(server, "backup-failed")["text"]
            validate_status(server)
            server.s3.put_object(Bucket="new", Key="second", Body=BODY)
            (store.target / "filler").unlink()
            wait_for_backup(server)
            wait_until_resolved(server)
