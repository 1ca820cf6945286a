"""The problems of the backups that a server makes at a URL."""

from dataclasses import replace

import pytest
from bleepstore.backups.recorded_runs import record_failure, recorded_runs, recording
from bleepstore.monitoring.backup_history import now, with_backup_problems
from bleepstore.monitoring.backup_runs import KILLED
from bleepstore.monitoring.backup_targets import cause_of
from bleepstore.monitoring.printed_commands import PrintedCommands
from bleepstore.monitoring.shared_status import JUDGED
from bleepstore.problems import BackupRun, BackupSchedule, NodeStatus, Problem
from bleepstore.settings import Settings

URL = "s3://offsite/store"
MINUTE = 60_000
DAY = 1440
COMMAND = f"bleepstore backup /data {URL} --key-file /key"
OVERDUE, FAILED, DAMAGED = ([f"backup-{kind}:{URL}"] for kind in ("overdue", "failed", "damaged"))


def ago(minutes):
    return now() - int(minutes * MINUTE)


def run(minutes_ago, **values):
    began = ago(minutes_ago)
    usual = {"place": URL, "every": 15 * MINUTE, "outcome": "complete", "number": 7, "finished": began + 1000}
    return BackupRun(began=began, newest=began, command=COMMAND, same_disk=False, **usual | values)


def failed(minutes_ago, **values):
    return run(minutes_ago, **{"outcome": "failed", "failure": f"{URL}: is down", "number": 0} | values)


def running(minutes_ago):
    return run(minutes_ago, outcome="running", number=0, finished=0)


def node(*runs, name="", started=9 * DAY, confirmed=9 * DAY, place=URL, mark=None):
    schedule = BackupSchedule(
        place=place,
        every=15 * MINUTE,
        started=ago(started),
        confirmed=ago(confirmed),
        command=COMMAND,
        mark=mark,
    )
    return NodeStatus(node=name, backups=runs, backup_schedule=schedule if place else None)


def problems(*nodes):
    return [problem for status in with_backup_problems(nodes) for problem in status.problems]


CASES = {
    "in time": (lambda: node(run(20)), []),
    "late": (lambda: node(run(25)), OVERDUE),
    "late, made with a clock that was ahead": (lambda: node(replace(run(25), newest=ago(-DAY))), OVERDUE),
    "unchanged store": (lambda: node(run(59), confirmed=10), []),
    "large database": (lambda: node(run(25, copy_time=MINUTE)), []),
    "late, one is running": (lambda: node(run(60), running(45)), []),
    "late, one runs for hours": (lambda: node(run(200), running(185)), OVERDUE),
    "server has just started": (lambda: node(run(DAY), started=0.5), []),
    "never succeeded": (lambda: node(started=2), OVERDUE),
    "first upload takes days": (lambda: node(running(3 * DAY)), []),
    "failed": (lambda: node(run(DAY), failed(1)), FAILED),
    "failed, then complete": (lambda: node(failed(2), run(1)), []),
    "failed, then a folder": (lambda: node(failed(2), run(1, place="/b", every=0, number=0)), FAILED),
    "killed with the server": (lambda: node(run(5), failed(1, failure=KILLED, finished=0)), []),
    "findings": (lambda: node(run(1, findings="1 file was missing.")), DAMAGED),
    "findings, then none": (lambda: node(run(2, findings="1 file was missing."), run(1)), []),
    "setting removed": (lambda: node(run(9, findings="Lost."), failed(1), place=""), []),
    "setting changed": (lambda: node(failed(9), run(1, place="gs://new"), place="gs://new"), []),
    "setting removed, daily": (lambda: node(*(run(day * DAY) for day in range(3, 9)), place=""), []),
    "command failed": (lambda: node(failed(1, every=0), place=""), FAILED),
}


@pytest.mark.parametrize("case", CASES)
def test_problems_follow_from_schedule_and_runs(case):
    status, expected = CASES[case]
    assert [problem.id for problem in problems(status())] == expected


def test_remedies_have_the_arguments_of_the_backup():
    for status in (node(failed(1)), node(run(25)), node(failed(1, every=0), place="")):
        assert f"`{COMMAND}`" in problems(status)[0].remedy
    check = COMMAND.replace(" backup ", " backups check ")
    assert f"`{check}`" in problems(CASES["findings"][0]())[0].remedy


def test_resent_files_are_a_problem():
    (problem,) = problems(node(run(1, resent="Sent 2 bad files again.")))
    assert problem.kind == "backup-resent"
    assert problem.text.endswith("again.")


def test_restore_and_salvage_get_the_url_of_the_last_backup():
    commands = PrintedCommands.of(Settings(), [run(2, place="/b", number=0), run(1)])
    assert f"{URL} --missing --key-file /key`" in commands.complete(
        "`bleepstore restore DIR BACKUP --missing`"
    )
    assert "--backup s3://offsite/store --key-file /key`" in commands.complete(
        "`bleepstore salvage DIR NEW --backup BACKUP`"
    )


def test_backup_of_another_node_ends_a_failure():
    assert not problems(node(failed(2), name="a"), node(run(1), name="b"))


def test_overdue_backup_names_the_nodes_without_the_section():
    (problem,) = problems(node(name="a"), node(name="old", place=""))
    assert "change old." in problem.remedy


def test_node_that_takes_over_has_time_for_its_first_run():
    silence = Problem(kind="node-silent", severity="warning", text="", remedy="", since=ago(0.5))
    assert problems(node(name="a"), NodeStatus(node="b", answers=False, problems=[silence])) == [silence]


def test_problem_that_a_node_repeats_in_its_status_is_listed_once():
    status = node(failed(1))
    repeated = [replace(problem, state=JUDGED) for problem in problems(status)]
    assert problems(replace(status, problems=repeated)) == problems(status)


def test_folder_that_another_node_does_not_see_is_a_problem():
    first = node(run(1), name="a", mark="1")
    assert not problems(first, node(name="b", mark="1"))
    assert [problem.kind for problem in problems(first, node(name="b", mark=""))] == ["backup-not-shared"]


def test_records_of_frequent_runs_do_not_pile_up(tmp_path):
    for minutes in range(12, 0, -1):
        with recording(tmp_path, run(minutes * DAY / 4, outcome="running")):
            pass
    for minutes in range(-1, -7, -1):
        record_failure(tmp_path, failed(minutes))
    assert [one.outcome for one in recorded_runs(tmp_path)] == ["complete", "failed", "failed"]


def test_run_of_a_server_that_is_interrupted_is_no_failure(tmp_path):
    with pytest.raises(KeyboardInterrupt), recording(tmp_path, running(1)):
        raise KeyboardInterrupt
    assert not problems(node(run(2), *recorded_runs(tmp_path)))


def test_cause_of_a_failure_keeps_a_subject():
    assert cause_of(failed(1)) == "the target is down"
    assert cause_of(failed(1, failure=f"{URL}: access denied.")) == "access denied"
