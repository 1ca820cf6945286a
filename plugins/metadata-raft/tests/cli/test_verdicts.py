"""When ``cluster status``, ``drain`` and ``remove`` let an operator go on. The nodes are simulated."""

import json
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest
from bleepstore import problems
from bleepstore.cli.main import main
from bleepstore_metadata_raft.cli import cluster_client, drain, remove, status
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, NodeStatus

LOG = {"first": 1, "last": 9, "size": 1, "leader": "a", "members": ["a", "b", "c"], "copies": 3}
DRAINING = {"is_requested": True, "is_draining": True, "is_possible": True, "files": 1, "progress": ""}
DRAINED = DRAINING | {"files": 0}
CONFIGURATION = """
metadata: {engine: raft}
cluster: {node_id: a, bind_addr: "127.0.0.1:1", secret: 0123456789abcdef0123456789abcdef}
"""


def node(id: str) -> NodeStatus:
    return NodeStatus(id=id, address=f"{id}:1", in_service=True, version="1.0")


class Cluster:
    """Three healthy nodes, and the client that asks them."""

    def __init__(self) -> None:
        self.nodes = {id: node(id) for id in "abc"}
        self.log = LOG
        self.other_stores = []
        self.problems = {}
        self.last_copies = {"a": 0, "b": 0}
        """The number of files that each node finds only on the leaving node."""
        self.drain_states = [DRAINED]
        self.changes = []
        self.membership = SimpleNamespace(in_service=lambda id: False)

    def change(self, id: str, **fields: object) -> None:
        self.nodes[id] = replace(self.nodes[id], **fields)

    async def status(self, *_: object) -> ClusterStatus:
        return ClusterStatus(nodes=[*self.nodes.values()], log=self.log, other_stores=self.other_stores)

    async def ask(self, member, method, path):
        if method != "GET":
            self.changes.append(f"{method} {path}")
        elif path == "/status":
            return {"catching_up": False}
        elif path == "/problems":
            return problems.NodeStatus(problems=self.problems.get(member.id, ())).to_json()
        elif path == "/drain?wait=1":
            return self.drain_states.pop(0)
        elif path.startswith("/last-copies"):
            return {"files": self.last_copies[member.id], "silent": []}
        return None


@pytest.fixture
def cluster(monkeypatch):
    cluster = Cluster()
    monkeypatch.setattr(cluster_client, "cluster_status", cluster.status)
    monkeypatch.setattr(drain, "POLL_INTERVAL", 0)
    for command in (status, drain, remove):
        monkeypatch.setattr(command, "client_of", lambda _: nullcontext((cluster, [node("a").member])))
    return cluster


@pytest.fixture
def run(cluster, tmp_path):
    """Runs an action of ``bleepstore cluster``, and returns its exit code."""
    file = tmp_path / "node.yaml"
    file.write_text(CONFIGURATION)
    return lambda *words: main(["cluster", *words, "--config", str(file)])


def test_status_of_a_healthy_cluster_exits_with_0(run):
    assert run("status") == 0


def test_status_exits_with_1_if_the_log_does_not_answer(cluster, run):
    cluster.log = None
    assert run("status") == 1


def test_status_exits_with_1_if_one_node_is_out_of_service(cluster, run):
    cluster.change("c", in_service=False)
    assert run("status") == 1


def test_status_names_a_node_that_does_not_answer(cluster, run, capsys):
    cluster.change("c", version="")
    assert run("status", "--json") == 1
    assert [problem["id"] for problem in json.loads(capsys.readouterr().out)["problems"]] == ["node-silent:c"]


def test_status_exits_with_1_for_a_warning_of_the_last_node(cluster, run):
    cluster.problems["c"] = [problems.Problem(kind="too-few-copies", severity="warning", text="", remedy="")]
    assert run("status") == 1


def test_status_exits_with_1_if_a_peer_has_another_store(cluster, run):
    cluster.other_stores = ["d:1"]
    assert run("status") == 1


@pytest.mark.parametrize(
    ("serving", "sync", "log", "spare"),
    [
        ("abc", 2, LOG, 1),
        ("ab", 2, LOG, 0),
        ("abc", 3, LOG, 0),
        ("abc", 1, LOG, 1),
        ("abc", 1, LOG | {"members": ["a", "b"]}, 0),
        ("abc", 1, LOG | {"copies": 0}, 2),
        ("abc", 1, None, 0),
    ],
)
def test_spare_nodes_are_those_that_neither_files_nor_the_log_need(serving, sync, log, spare):
    nodes = [replace(node(id), in_service=id in serving) for id in "abc"]
    assert ClusterStatus(nodes=nodes, log=log).spare(sync) == spare


@pytest.mark.parametrize(
    "earlier",
    [DRAINING, DRAINING | {"files": None}, DRAINED | {"is_draining": False}],
    ids=["one file", "not counted", "not begun"],
)
def test_drain_waits_until_the_node_has_counted_no_files(cluster, run, earlier):
    cluster.drain_states = [earlier, DRAINED]
    assert run("drain", "c") == 0
    assert cluster.drain_states == []


@pytest.mark.parametrize("files", [1, None])
def test_drain_that_does_not_wait_is_not_reported_as_finished(cluster, run, capsys, files):
    cluster.drain_states = [DRAINING | {"files": files}]
    run("drain", "c", "--no-wait", "--json")
    assert json.loads(capsys.readouterr().out)["state"] == "draining"


def test_drain_fails_if_the_node_keeps_its_files(cluster, run):
    """No file of such a node is surplus, so its count is that of an empty node."""
    cluster.drain_states = [DRAINED | {"is_possible": False}]
    assert run("drain", "c") == 2


@pytest.mark.parametrize("other", [{"draining": True}, {"version": ""}], ids=["draining", "silent"])
def test_drain_is_refused_if_too_few_nodes_can_take_the_files(cluster, run, other):
    cluster.change("b", **other)
    assert run("drain", "c") == 2
    assert cluster.changes == []


def test_stopped_node_without_last_copies_is_removed(cluster, run):
    cluster.change("c", version="")
    assert run("remove", "c") == 0
    assert cluster.changes == ["DELETE /members/c"]


def test_running_node_is_not_removed(cluster, run):
    cluster.last_copies["c"] = 0
    assert run("remove", "c", "--force") == 2
    assert cluster.changes == []


def test_node_that_may_have_a_last_copy_is_not_removed(cluster, run):
    cluster.change("c", version="")
    cluster.last_copies = {"a": 1}
    assert run("remove", "c") == 2
    assert cluster.changes == []
