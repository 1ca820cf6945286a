"""Actions of ``bleepstore cluster`` that need running nodes."""

import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from bleepstore.cli.main import main
from bleepstore.terminal import CommandFailed
from bleepstore_metadata_raft.cli import cluster_client, export, remove
from bleepstore_metadata_raft.cli.status import describe
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, NodeStatus

from tests.modes.cluster.faults import are_whole
from tests.support.cluster.cluster_commands import cluster
from tests.support.cluster.cluster_nodes import Node, client, running
from tests.support.ports import free_port
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

BODIES = {"small": b"small", **{f"large-{number}": os.urandom(100_000 + number) for number in range(10)}}


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Longer timeouts for elections on a slow machine."""
    for module in cluster_client, remove:
        monkeypatch.setattr(module, "SERVICE_TIMEOUT", PATIENCE)


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    """Three nodes. The first one was a single server with :data:`BODIES`."""
    folder = tmp_path_factory.mktemp("nodes")
    server = ServerProcess(folder / "node-1", forked=False).start()
    s3 = client(server)
    s3.create_bucket(Bucket="bucket")
    for key, body in BODIES.items():
        s3.put_object(Bucket="bucket", Key=key, Body=body)
    assert server.stop() == 0
    with running(folder, None) as started:
        yield started


def read_all(server: ServerProcess) -> dict[str, bytes]:
    s3 = client(server)
    return {key: s3.get_object(Bucket="bucket", Key=key)["Body"].read() for key in BODIES}


@pytest.mark.system
def test_server_with_its_data_becomes_a_cluster(nodes: list[Node]) -> None:
    """The others copy its metadata over HTTP, because the log lacks the old writes, and read its files."""
    for node in nodes:
        assert read_all(node) == BODIES


@pytest.mark.system
def test_single_server_serves_exported_cluster(nodes: list[Node], tmp_path: Path) -> None:
    single = ServerProcess(tmp_path / "single", forked=False)
    code, text = cluster(nodes[1], "export", str(single.directory / "data"), "--json")
    assert code == 0, text
    assert json.loads(text)["directory"] == str(single.directory / "data")
    single.start()
    try:
        assert read_all(single) == BODIES
        client(single).put_object(Bucket="bucket", Key="small", Body=b"newer")
    finally:
        assert single.stop() == 0
    command = (sys.executable, "-m", "bleepstore", "scrub", str(single.directory / "data"))
    scrub = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path, check=False)
    assert scrub.returncode == 0, scrub.stdout + scrub.stderr
    code, text = cluster(nodes[1], "export", str(single.directory / "data"))
    assert code == 2, text
    assert "a store already exists" in text, text


def interrupt_export(node: Node, directory: Path) -> None:
    def fail(*_: object) -> None:
        raise CommandFailed("interrupted")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(export, "_move_into_place", fail)
        assert "interrupted" in cluster(node, "export", str(directory))[1]


@pytest.mark.system
def test_interrupted_export_can_be_repeated(nodes: list[Node], tmp_path: Path) -> None:
    interrupt_export(nodes[1], tmp_path / "data")
    code, text = cluster(nodes[1], "export", str(tmp_path / "data"))
    assert code == 0, text


@pytest.mark.system
def test_export_keeps_a_store_that_was_used_after_an_interruption(nodes: list[Node], tmp_path: Path) -> None:
    interrupt_export(nodes[1], tmp_path / "data")
    (tmp_path / "tree/notes").mkdir(parents=True)
    (tmp_path / "tree/notes/today").write_text("new")
    assert main(["import", str(tmp_path / "data"), str(tmp_path / "tree")]) == 0
    code, text = cluster(nodes[1], "export", str(tmp_path / "data"))
    assert code == 2, text
    assert "a store already exists" in text, text


@pytest.mark.system
def test_export_keeps_a_folder_of_the_user_named_incoming(nodes: list[Node], tmp_path: Path) -> None:
    letter = tmp_path / "incoming/letter.txt"
    letter.parent.mkdir()
    letter.write_text("letter")
    code, text = cluster(nodes[1], "export", str(tmp_path))
    assert letter.read_text() == "letter"
    assert code == 2, text
    assert str(letter) in text, text


def blobs(nodes: list[Node]) -> dict[str, list[Path]]:
    """The files of all nodes by name."""
    found: dict[str, list[Path]] = {}
    for node in nodes:
        for path in (node.directory / "data/objects/blobs").glob("??/*"):
            found.setdefault(path.name, []).append(path)
    return found


@pytest.mark.full
@pytest.mark.system
def test_backup_scrub_and_export_next_to_a_node_read_other_nodes_and_report_lost_files(
    nodes: list[Node], tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    node = nodes[1]

    def run(name: str, *arguments: Path | str) -> int:
        line = [name, node.directory / "data", *arguments, "--config", node.configure()]
        return main([str(word) for word in line])

    before = set(blobs(nodes))
    client(node).put_object(Bucket="bucket", Key="lost", Body=os.urandom(100_000))
    client(node).put_object(Bucket="bucket", Key="elsewhere", Body=os.urandom(100_000))
    assert run("backup", tmp_path / "backup") == run("scrub") == run("export", tmp_path / "out") == 0
    assert {path.name for path in (tmp_path / "out/bucket").iterdir()} >= {*BODIES, "lost", "elsewhere"}
    assert main(["scrub", str(tmp_path / "backup"), "--config", str(node.configure())]) == 0
    assert main(["restore", str(tmp_path / "single/data"), str(tmp_path / "backup"), "--verify"]) == 0
    single = ServerProcess(tmp_path / "single", forked=False).start()
    assert read_all(single) == BODIES
    assert single.stop() == 0
    one, other = set(blobs(nodes)) - before
    for path in blobs(nodes)[one]:
        path.unlink()
    for path in blobs(nodes)[other]:
        if path.is_relative_to(node.directory):
            path.unlink()
    capfd.readouterr()
    assert run("backup", tmp_path / "second") == run("scrub") == run("export", tmp_path / "more") == 1
    assert capfd.readouterr().out.count(one) == 3
    assert (
        run("backup", tmp_path / "second", "--ended") == 0
    )  # the next tests need a cluster without problems
    for key in ("lost", "elsewhere"):
        client(node).delete_object(Bucket="bucket", Key=key)


@pytest.mark.full
@pytest.mark.system
def test_dead_node_is_shown_and_removed(nodes: list[Node]) -> None:
    first, second, third = nodes
    wait_for(lambda: cluster(first, "status")[0] == 0, "cluster in service")
    code, text = cluster(first, "remove", "nobody")
    assert code == 2, text
    assert "nobody: is not a member" in text, text
    names = {
        node["address"]: node["id"] for node in json.loads(cluster(first, "status", "--json")[1])["nodes"]
    }
    assert len(names) == 3
    (name,) = (name for address, name in names.items() if address == third.settings["cluster"]["bind_addr"])
    code, text = cluster(first, "remove", name)
    assert code == 2, text
    assert "stop it first" in text, text
    third.kill()
    code, text = cluster(second, "status")
    assert code == 1, text
    assert "does not answer" in text, text
    assert cluster(second, "remove", name) == (0, f"{name}: removed\n{cluster_client.NO_SPARE}\n")
    wait_for(lambda: cluster(first, "status")[0] == 0, "cluster of two nodes")
    text = cluster(first, "status")[1]
    assert name not in text, text
    assert cluster_client.NO_SPARE in text, text
    for _ in range(2):  # a service manager restarts it
        error = failed_start(third)
        assert "was removed" in error
        assert "`bleepstore cluster join " in error
    code, text = cluster(third, "join", str(third.directory / "data"))
    serve = f"bleepstore serve {third.directory / 'data'} --config "
    assert code == 0, text
    assert text.startswith(f"{name}: can join; "), text
    assert serve in text, text
    third.start()
    wait_for(lambda: are_whole(nodes), "removed node as a member again")
    text = cluster(first, "status")[1]
    assert name in text, text
    assert cluster_client.NO_SPARE not in text, text
    assert read_all(third) == BODIES


def failed_start(node: Node) -> str:
    """The output of a node that ends at its start."""
    node.launch()
    assert node.process is not None
    assert node.process.wait(PATIENCE) not in (0, None)
    return node.log.read_text()


@pytest.mark.full
@pytest.mark.system
def test_node_with_another_secret_ends_and_reports_it(nodes: list[Node]) -> None:
    node = nodes[2]
    settings: Any = node.settings["cluster"]
    secret = settings["secret"]
    assert node.stop() == 0
    settings["secret"] = "another"
    try:
        assert "cluster.secret: differs" in failed_start(node)
    finally:
        settings["secret"] = secret
        node.start()


@pytest.mark.full
@pytest.mark.system
def test_copied_disk_of_a_running_node_is_refused(nodes: list[Node], tmp_path: Path) -> None:
    node = nodes[2]
    node.signal(signal.SIGSTOP)  # it would rename and delete files during the copy
    try:
        shutil.copytree(node.data, tmp_path / "copy" / "data", ignore=shutil.ignore_patterns("*-socket"))
    finally:
        node.signal(signal.SIGCONT)
    settings: Any = node.settings["cluster"]
    address = settings["bind_addr"].replace(".3:", ".4:")
    cluster_settings = {**settings, "bind_addr": address}
    copy = Node(tmp_path / "copy", address.partition(":")[0], None, {"cluster": cluster_settings}, {}, None)
    error = failed_start(copy)
    assert f"running at {settings['bind_addr']}" in error
    assert "a copy of" in error
    wait_for(lambda: are_whole(nodes), "all nodes in service")


@pytest.mark.parametrize(
    ("cluster", "error"),
    [
        ({"bind_addr": "127.0.0.1:PORT"}, "no cluster node responds"),
        ({"peers": ["127.0.0.1:PORT"]}, "no cluster node responds"),
        ({"peers": ["127.0.0.1"]}, "cluster.peers"),
    ],
)
def test_status_without_any_answer_is_an_error(tmp_path, capsys, cluster, error):
    settings = json.dumps({"metadata": {"engine": "raft"}, "cluster": cluster})
    (tmp_path / "bleepstore.yaml").write_text(settings.replace("PORT", str(free_port())))
    assert main(["cluster", "status", "--config", str(tmp_path / "bleepstore.yaml")]) == 2
    text = capsys.readouterr().err
    assert error in text
    assert text.count("\n") == 1


def _status(*, in_service: bool) -> ClusterStatus:
    living = NodeStatus(id="living", address="a:1", in_service=in_service, version="1.0")
    return ClusterStatus(nodes=(living, NodeStatus(id="dead", address="b:1", in_service=True)), log=None)


@pytest.mark.anyio
async def test_command_waits_for_a_node_in_service_during_an_election(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    statuses = [_status(in_service=False), _status(in_service=False), _status(in_service=True)]

    async def cluster_status(*_: object) -> ClusterStatus:
        return statuses.pop(0)

    monkeypatch.setattr(cluster_client, "cluster_status", cluster_status)
    monkeypatch.setattr(cluster_client, "POLL_INTERVAL", 0)
    status = await cluster_client.status_in_service(None, ())
    assert [member.id for member in status.serving] == ["living"]
    assert statuses == []


@pytest.mark.anyio
async def test_command_names_silent_nodes_if_none_enters_service(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def cluster_status(*_: object) -> ClusterStatus:
        return _status(in_service=False)

    monkeypatch.setattr(cluster_client, "cluster_status", cluster_status)
    monkeypatch.setattr(cluster_client, "SERVICE_TIMEOUT", 0)
    with pytest.raises(CommandFailed, match=r"no node .* not responding: b:1"):
        await cluster_client.status_in_service(None, ())


def test_status_shows_faults_of_nodes() -> None:
    nodes = (
        NodeStatus(id="a", address="a:1", in_service=True, version="1.0", applied=12, zone="x", share=0.5),
        NodeStatus(
            id="b", address="b:1", in_service=False, version="1.0", applied=2, refusal="the disk is gone"
        ),
        NodeStatus(id="c", address="c:1", in_service=True),
    )
    log = {"first": 1, "last": 12, "size": 2_500_000, "leader": "a", "members": ["b", "a"]}
    assert describe(ClusterStatus(nodes=nodes, log=log)) == [
        "NODE  ADDRESS  STATE            BEHIND      VERSION  WEIGHT  ZONE  SHARE",
        "a     a:1      in service       0 entries   1.0      1       x     50.0%",
        "b     b:1      out of service   10 entries  1.0      1       -     -",
        "c     c:1      does not answer                       1       -     -",
        "b: the disk is gone",
        "log: 2.5 MB, entries 1 to 12, kept by a, b, led by a",
    ]


def test_status_names_postgres_if_it_keeps_the_log_and_does_not_answer() -> None:
    nodes = [NodeStatus(id="a", address="a:1", in_service=False, version="1.0")]

    *_, log_line = describe(ClusterStatus(nodes=nodes, log=None), uses_postgres=True)

    assert "PostgreSQL" in log_line
    assert "cluster.dsn" in log_line


def test_cluster_status_of_single_server_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["cluster", "status"]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert line.startswith("bleepstore: metadata.engine: is sqlite")
    assert "needs raft" in line
    assert "--config" in line
