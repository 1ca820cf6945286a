"""What a node reports before an operator stops the next one, for given counts of its files."""

import json
from collections import Counter
from time import monotonic
from types import SimpleNamespace

import pytest
from bleepstore.problems import NodeStatus, Problem
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.files.member_requests import MemberRequests
from bleepstore_metadata_raft.files.reports import file_gate
from bleepstore_metadata_raft.files.reports.copy_problems import copy_problems
from bleepstore_metadata_raft.files.reports.file_gate import FAULT_WAIT, SILENT_NODE_WAIT, gate_state
from bleepstore_metadata_raft.files.reports.silent_nodes import HEALED, _with_healing_state
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.membership.members import Member
from bleepstore_metadata_raft.status import log_gate
from bleepstore_metadata_raft.status.log_gate import LogGate
from bleepstore_metadata_raft.status.other_nodes import OtherMembers, silent

pytestmark = pytest.mark.anyio
MEMBERS = [Member(id, f"{id}:1") for id in "abc"]
MEMBERSHIP = SimpleNamespace(me=MEMBERS[0], members=MEMBERS, others=MEMBERS[1:], in_service=lambda id: True)
PROGRESS = SimpleNamespace(describe=lambda now: "")


def returning(value):
    async def call(*_):
        if isinstance(value, Exception):
            raise value
        return value

    return call


def schedule_with(**changes):
    """The repairs of a node that has all its files, with other values in the schedule or in its count."""
    count = SimpleNamespace(missing=0, lost=0, unreachable=0, too_few=0, passed_over=0, surplus=0, fault="")
    copies = SimpleNamespace(
        replicas=2,
        is_leaving=True,
        notes=SimpleNamespace(owed=Counter),
        sharing=SimpleNamespace(members=()),
        free_space=SimpleNamespace(fits=returning(True)),
    )
    schedule = SimpleNamespace(
        backend=SimpleNamespace(copies=copies, membership=MEMBERSHIP),
        repair=SimpleNamespace(count=count, fetched=0),
        healing=SimpleNamespace(dead=(), healed_writes=Counter()),
        settle=returning(None),
        fetching=PROGRESS,
        draining=PROGRESS,
        is_current=True,
        is_idle=True,
        is_draining=False,
        began_empty=False,
        outdated_counts=0,
        stalled_since=None,
        missing_disks=(),
        too_few=0,
    )
    for name, value in changes.items():
        setattr(schedule if hasattr(schedule, name) else count, name, value)
    return schedule


@pytest.mark.parametrize(
    ("changes", "state"),
    [
        ({}, "complete"),
        ({"is_current": False}, "counting"),
        ({"missing": 1}, "fetching"),
        ({"missing": 1, "fault": "timeout"}, "fetching"),
        ({"missing": 1, "unreachable": 1}, "fetching"),
        ({"missing": 1, "lost": 1}, "incomplete"),
        ({"too_few": 1}, "incomplete"),
    ],
    ids=str,
)
async def test_files_are_complete_only_if_a_current_count_lacks_none(changes, state):
    assert await gate_state(schedule_with(**changes)) == state


@pytest.mark.parametrize(
    ("changes", "limit"), [({"fault": "timeout"}, FAULT_WAIT), ({"unreachable": 1}, SILENT_NODE_WAIT)]
)
async def test_stalled_fetch_ends_as_incomplete(changes, limit, monkeypatch):
    schedule = schedule_with(missing=1, stalled_since=0, **changes)
    monkeypatch.setattr(file_gate, "monotonic", lambda: limit - 1)
    assert await gate_state(schedule) == "fetching"
    monkeypatch.setattr(file_gate, "monotonic", lambda: limit)
    assert await gate_state(schedule) == "incomplete"


async def test_node_that_began_empty_waits_while_any_other_node_fetches():
    async def ask(member, *_):
        return "fetching" if member.id == "c" else "complete"

    schedule = schedule_with(began_empty=True)
    schedule.backend.client = SimpleNamespace(ask=ask)
    assert await gate_state(schedule) == "fetching"


async def test_files_are_not_complete_while_the_repair_task_does_not_answer():
    client = SimpleNamespace(membership=MEMBERSHIP, ask=returning(Unavailable("a")))
    assert await OtherMembers(client).own_files() == "counting"


@pytest.mark.parametrize(
    ("status", "is_open"),
    [
        (SimpleNamespace(members=["a", "b", "c"], copies=3), True),
        (SimpleNamespace(members=["a", "b"], copies=3), False),
        (LogUnavailable("election"), False),
    ],
    ids=["all copies", "one is missing", "no answer"],
)
async def test_new_node_waits_for_all_copies_of_the_log(monkeypatch, status, is_open):
    gate = LogGate(SimpleNamespace(status=returning(status)), MEMBERSHIP)
    started = monotonic()
    monkeypatch.setattr(log_gate, "monotonic", lambda: started + 60)
    assert await gate.is_open() is is_open


@pytest.mark.parametrize(
    ("away", "status", "is_open"),
    [
        ("c", SimpleNamespace(members=["a", "b"], copies=3), True),
        ("c", SimpleNamespace(members=["b", "c"], copies=3), False),
        ("c", LogUnavailable("election"), False),
        ("a", SimpleNamespace(members=["a", "b"], copies=3), False),
    ],
    ids=["another node is down", "another node stalls", "no answer", "this node stalls"],
)
async def test_new_node_waits_for_its_own_copy_while_a_node_is_out_of_service(away, status, is_open):
    membership = SimpleNamespace(**vars(MEMBERSHIP) | {"in_service": lambda id: id != away})
    gate = LogGate(SimpleNamespace(status=returning(status)), membership)
    assert await gate.is_open() is is_open


@pytest.mark.parametrize(("current", "is_open"), [("abcd", True), ("abc", False)])
async def test_node_that_is_down_excuses_only_one_missing_copy_of_the_log(current, is_open):
    five = [Member(id, f"{id}:1") for id in "abcde"]
    membership = SimpleNamespace(me=five[0], members=five, others=five[1:], in_service=lambda id: id != "e")
    status = SimpleNamespace(members=list(current), copies=5)
    gate = LogGate(SimpleNamespace(status=returning(status)), membership)
    assert await gate.is_open() is is_open


@pytest.mark.parametrize(
    ("changes", "kinds"),
    [
        ({}, []),
        ({"is_current": False}, ["copies-uncounted"]),
        ({"too_few": 1}, ["too-few-copies"]),
        ({"missing": 1}, ["files-moving"]),
        ({"is_draining": True, "surplus": 1}, ["node-draining"]),
    ],
    ids=str,
)
async def test_one_file_or_an_outdated_count_is_a_problem(changes, kinds):
    assert [problem.kind for problem in await copy_problems(schedule_with(**changes))] == kinds


@pytest.mark.parametrize(("left", "kinds"), [(0, []), (1, ["files-healing"]), (None, ["files-healing"])])
async def test_healing_is_a_problem_until_no_file_is_left(monkeypatch, left, kinds):
    monkeypatch.setattr("bleepstore_metadata_raft.files.reports.copy_problems.older_members", lambda _: [])
    healing = SimpleNamespace(
        dead={"c"}, left=left, obstacles=None, progress=PROGRESS, healed_writes=Counter()
    )
    assert [problem.kind for problem in await copy_problems(schedule_with(healing=healing))] == kinds


@pytest.mark.parametrize(("is_current", "files"), [(True, 0), (False, None)])
async def test_draining_node_reports_no_outdated_count(tmp_path, is_current, files):
    requests = MemberRequests(schedule_with(is_draining=True, is_current=is_current), None, tmp_path)
    answer = await requests.routes["GET", "/drain"](SimpleNamespace(query={}))
    assert json.loads(answer)["files"] == files


def is_called_healed(others: list[NodeStatus], healed: dict[str, list[str]]) -> bool:
    """Whether the problem of the silent node c says that its copies are replaced."""
    *_, dead = _with_healing_state([*others, silent(MEMBERS[2])], (), healed)
    return HEALED in dead.problems[0].text


def test_healing_is_complete_only_after_every_node_has_finished():
    others = [NodeStatus(node="a"), NodeStatus(node="b")]
    assert is_called_healed(others, {"a": ["c"], "b": ["c"]})
    assert not is_called_healed(others, {"a": ["c"]})
    assert not is_called_healed([], {})


@pytest.mark.parametrize("kind", ["files-healing", "healing-stopped", "too-few-copies", "files-without-copy"])
def test_healing_is_not_complete_while_a_node_lacks_copies(kind):
    problem = Problem(kind=kind, severity="warning", text="", remedy="")
    others = [NodeStatus(node="a"), NodeStatus(node="b", problems=[problem])]
    assert not is_called_healed(others, {"a": ["c"], "b": ["c"]})

    # Only the problem of the silent node gets the state of healing.
    *answering, _ = _with_healing_state([*others, silent(MEMBERS[2])], (), {})
    assert answering == others
