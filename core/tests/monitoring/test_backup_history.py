"""Which backups have failed or are overdue, and which stores are protected."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore._time_units import HOUR
from bleepstore.backups.recorded_runs import recorded_runs, recording
from bleepstore.metadata import Usage
from bleepstore.monitoring import backup_history
from bleepstore.monitoring.backup_history import BackupHistory, with_backup_problems
from bleepstore.problems import BackupRun, NodeStatus
from bleepstore_admin.protection import protection_of

DAY = 24 * HOUR
NOW = backup_history.now()


def run(days_ago, place="/mnt/b", outcome="complete", *, same_disk=False):
    began = NOW - int(days_ago * DAY)
    return BackupRun(place=place, began=began, finished=began + 1000, outcome=outcome, same_disk=same_disk)


def failed(days_ago, place="/mnt/b"):
    return replace(run(days_ago, place, "failed", same_disk=None), failure="No space left on device")


def ended(days_ago, place="/mnt/b"):
    return run(days_ago, place, "ended", same_disk=None)


def daily(last, place="/mnt/b", **values):
    return [run(last + day, place, **values) for day in range(10)]


def problem_ids(*runs_of_nodes):
    nodes = [NodeStatus(node=str(number), backups=runs) for number, runs in enumerate(runs_of_nodes)]
    return [problem.id for node in with_backup_problems(nodes) for problem in node.problems]


OVERDUE = ["backup-overdue"]
FAILED = ["backup-failed:/mnt/b"]
WORKDAYS = [run(3 + day) for day in range(12) if day % 7 < 5]
DATED = [run(day, f"/mnt/b/{day}") for day in range(2, 40)]
CASES = {
    "daily": (daily(1.2), []),
    "daily, one missed": (daily(1.6), OVERDUE),
    "daily, 400 days ago": (daily(400), OVERDUE),
    "daily, one is running": ([*daily(1.6), run(0.5, outcome="running")], []),
    "daily, one hangs": ([*daily(3), run(2, outcome="running")], OVERDUE),
    "hourly": ([run(2 + hour / 24) for hour in range(100)], OVERDUE),
    "weekend": (WORKDAYS, []),
    "weekly": ([run(day) for day in (8, 15, 22)], []),
    "tries by hand": ([run(50 + minute / 1440) for minute in range(5)], []),
    "irregular": ([run(day) for day in (300, 302, 330, 420)], []),
    "rotated disks": ([run(day, f"/mnt/{day % 2}") for day in range(1, 9)], []),
    "only those on the same disk go on": ([*daily(5), *daily(0, "/srv/b", same_disk=True)], OVERDUE),
    "folders with dates": (DATED, OVERDUE),
    "folders with dates, ended": ([*DATED, ended(1)], []),
    "latest folder ended": ([*DATED, ended(1, "/mnt/b/2")], []),
    "ended": ([*daily(9), failed(8), ended(7)], []),
    "another place ended": ([*daily(3), run(5.5, "/mnt/once"), ended(1, "/mnt/once")], OVERDUE),
    "ended and resumed": ([*daily(40), ended(30), *daily(3)], OVERDUE),
    "failed after 400 days": ([run(400), failed(0)], FAILED),
    "failed at once": ([failed(0)], FAILED),
    "failed, then complete": ([failed(1), run(0)], []),
    "failed, then complete elsewhere": ([run(2), failed(1), run(0, "/mnt/other")], FAILED),
    "mistyped, then complete": ([failed(1, "/mtn/b"), run(0)], []),
    "never complete, next to one that works": (
        [*(failed(day) for day in (1.1, 2.1, 3.1)), *daily(0, "/srv/b", same_disk=True)],
        FAILED,
    ),
    "clock was ahead": ([run(-300), failed(0)], FAILED),
}


@pytest.mark.parametrize(("runs", "expected"), CASES.values(), ids=CASES)
def test_runs_have_the_same_problems_after_old_ones_are_forgotten(runs, expected):
    assert problem_ids(runs) == expected
    kept = set()
    for next_run in sorted(runs, key=lambda one: one.began):
        kept = BackupHistory({*kept, next_run}).needed()
    assert problem_ids([*kept]) == expected
    assert len(kept) <= 25


def test_backup_or_end_on_another_node_ends_the_problems():
    runs = [*daily(2), failed(1)]
    assert sorted(problem_ids(runs, [])) == [*FAILED, *OVERDUE]
    assert problem_ids(runs, [run(0)]) == problem_ids(runs, [ended(0)]) == []


class Metadata:
    def __init__(self, *, replicated):
        self.replicated = replicated

    async def usage(self, owner):
        return Usage(owner=owner, objects=1)


def protection(statuses, *, replicas=3, is_gateway=False):
    services = SimpleNamespace(
        storage=SimpleNamespace(capabilities=SimpleNamespace(shared=is_gateway)),
        metadata=Metadata(replicated=len(statuses) > 1),
        objects=SimpleNamespace(_lists_cloud=False),
        accounts=SimpleNamespace(first=SimpleNamespace(id="root")),
        settings=SimpleNamespace(
            storage=SimpleNamespace(replicas=replicas, backend="aws" if is_gateway else "local")
        ),
    )
    return asyncio.run(protection_of(services, with_backup_problems(statuses)))


def lack(runs, *, nodes=1, replicas=3, is_gateway=False, **node):
    statuses = [NodeStatus(backups=runs, **node), *[NodeStatus(**node)] * (nodes - 1)]
    return protection(statuses, replicas=replicas, is_gateway=is_gateway).lack


def at_service(days_ago, same_disk, file_system="other"):
    return replace(run(days_ago, "s3://offsite/store", same_disk=same_disk), file_system=file_system)


def test_service_protects_only_if_its_address_was_not_of_this_machine():
    assert lack([at_service(1, same_disk=False)]) == ""
    assert "may be on the same disk" in lack([at_service(1, same_disk=None)])


def test_service_in_record_of_earlier_release_does_not_protect():
    assert "may be on the same disk" in lack([at_service(1, same_disk=False, file_system="")])


def test_backups_to_local_service_do_not_become_overdue_by_an_upgrade():
    earlier = [at_service(day, same_disk=False, file_system="") for day in (6, 5, 4)]
    later = [at_service(day, same_disk=None) for day in (3, 2, 1, 0)]
    (node,) = with_backup_problems([NodeStatus(backups=[*earlier, *later])])
    assert not node.problems


@pytest.mark.parametrize(
    ("machines", "zones", "replicas", "is_protected"),
    [
        ("aaa", "   ", 2, False),
        ("aaa", "xyz", 3, False),
        ("aab", "   ", 2, False),
        ("aab", "xxx", 2, False),
        ("aab", "xxy", 2, True),
        ("aab", "   ", 3, True),
        ("abc", "   ", 2, True),
    ],
)
def test_copies_protect_only_if_no_machine_can_hold_all(machines, zones, replicas, is_protected):
    nodes = [
        NodeStatus(node=name, machine=machine, zone=zone.strip(), last_scrub=NOW)
        for name, machine, zone in zip("123", machines, zones, strict=True)
    ]
    result = protection(nodes, replicas=replicas)
    assert (not result.lack) == is_protected
    assert ("share a machine" not in result.copies_text) == is_protected


@pytest.mark.parametrize(("machines", "is_protected"), [("aaa", False), ("aab", True)])
def test_nodes_of_gateway_protect_only_on_several_machines(machines, is_protected):
    nodes = [NodeStatus(node=name, machine=machine) for name, machine in zip("123", machines, strict=True)]
    assert (not protection(nodes, is_gateway=True).lack) == is_protected


def test_protection_needs_checked_copies_or_a_recent_backup_on_another_disk():
    assert lack([]) == lack([], nodes=3, replicas=1)
    assert "one copy" in lack([])
    assert lack([]).endswith("no backup")
    assert "metadata" not in lack([])
    assert "metadata has one copy" in lack([], is_gateway=True)
    assert lack([], is_gateway=True).endswith("no backup")
    assert "on the same disk" in lack([run(0, same_disk=True)])
    assert "older than 35 days" in lack([run(400)])
    assert "have ended" in lack([run(2), ended(1)])
    assert "no backup is known" in lack([], last_backup=NOW)  # made by release 0.4
    assert "no complete check" in lack([], nodes=3)
    assert lack([run(30), run(0, "/srv/b", same_disk=True)]) == lack([], nodes=3, last_scrub=NOW) == ""


def test_record_without_outcome_is_a_failure_once_its_lock_is_gone(tmp_path):
    with recording(tmp_path, BackupRun(place="/mnt/b", began=NOW)):
        assert [one.outcome for one in recorded_runs(tmp_path)] == ["running"]
        (path,) = (tmp_path / "status").iterdir()
        unfinished = path.read_bytes()
    assert [one.outcome for one in recorded_runs(tmp_path)] == ["complete"]
    path.write_bytes(unfinished)
    assert [(one.outcome, "killed" in one.failure) for one in recorded_runs(tmp_path)] == [("failed", True)]


@pytest.mark.parametrize("content", [b"", b"[]", b"7", b"\xff", b'{"place": "/b", "began": "today"}'])
def test_damaged_record_is_ignored(tmp_path, content):
    (tmp_path / "status").mkdir()
    (tmp_path / "status/backup.1.a.json").write_bytes(content)
    assert recorded_runs(tmp_path) == []
