"""In a cluster, one node makes the backups."""

import re
import shutil

import pytest
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.printed import printed
from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import runs_of, section_of, seq_of, target_of
from tests.support.cluster.cluster_nodes import running
from tests.support.commands import run
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.status_client import call, problems, status, wait_for_problem
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

OWN_FOLDER = "\nimport os, tempfile; os.chdir(tempfile.mkdtemp(dir=%r)); os.mkdir('target')"


def node_with_backup(nodes):
    """Wait until a backup has all changes so far. Returns the node that has made it."""
    seq = max(map(seq_of, nodes))
    return wait_for(
        lambda: next((node for node in nodes if any(run.seq >= seq for run in runs_of(node))), None),
        lambda: [recorded_runs(node.data) for node in nodes],
    )


@pytest.mark.ci
def test_one_node_saves_the_files_of_all_and_another_takes_over(tmp_path):
    store = SavedStore(tmp_path / "store")
    objects = {f"photos/{number}": bytes([number]) * 100_000 for number in range(12)}
    with running(tmp_path, None, backup=section_of(store)) as nodes:
        nodes[0].s3.create_bucket(Bucket="photos")
        for number, (name, body) in enumerate(objects.items()):
            nodes[number % 3].s3.put_object(Bucket="photos", Key=name.partition("/")[2], Body=body)
        first = node_with_backup(nodes)
        for node in nodes:
            assert target_of(node)["newest"]["number"]
            assert not [problem for problem in problems(node) if problem["kind"].startswith("backup")]
        assert len(first.files()) < len(objects)
        others = [node for node in nodes if node is not first]
        first.kill()

        def write():
            try:
                return others[0].s3.put_object(Bucket="photos", Key="later", Body=b"later")
            except others[0].s3.exceptions.ClientError:
                return None

        wait_for(write)
        number = runs_of(node_with_backup(others))[-1].number
        assert all(target_of(node)["newest"]["number"] >= number for node in others)
    assert store.objects(store.restore()) == objects | {"photos/later": b"later"}


def test_folder_that_each_node_has_for_itself_is_a_problem(tmp_path):
    store = SavedStore(tmp_path / "store", url="file:///proc/self/cwd/target")
    with running(tmp_path, None, backup=section_of(store, "1h"), prelude=OWN_FOLDER % str(tmp_path)) as nodes:
        assert "is a different folder on" in wait_for_problem(nodes[2], "backup-not-shared")["text"]


def test_node_of_the_last_release_shows_backups_and_failures(tmp_path):
    store = SavedStore(tmp_path / "store")
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    objects = {f"photos/{number}": bytes([number]) * 100_000 for number in range(6)}
    with running(tmp_path, None, codes=[code] * 3) as nodes:
        *new, old = sorted(
            nodes, key=lambda node: call(node, "GET", "server")["node"]
        )  # the first has the task
        old.s3.create_bucket(Bucket="photos")
        for name, body in objects.items():
            old.s3.put_object(Bucket="photos", Key=name.partition("/")[2], Body=body)
        for node in new:
            node.code = {}
            node.restart(backup=section_of(store))
        node_with_backup(new)
        assert status(old)["last_backup"] is not None
        store.target.rename(store.folder / "unmounted")
        assert store.url in wait_for_problem(old, "backup-failed")["text"]
        assert len(problems(new[0], "backup-failed")) == 1
    (store.folder / "unmounted").rename(store.target)
    assert store.objects(store.restore()) == objects


def test_status_and_restore_give_the_steps_for_a_lost_cluster(tmp_path):
    store = SavedStore(tmp_path / "store")
    with running(tmp_path, None, backup=section_of(store)) as nodes:
        nodes[0].s3.create_bucket(Bucket="photos")
        nodes[0].s3.put_object(Bucket="photos", Key="cat", Body=b"cat")
        node_with_backup(nodes)
    for node in nodes:
        shutil.rmtree(node.data)
    with running(tmp_path, None, backup=section_of(store)) as nodes:
        remedy = wait_for_problem(nodes[0], "backup-failed")["remedy"]
    assert "stop all nodes" in remedy
    assert "data_dir" not in remedy
    assert "cluster.dsn" not in remedy

    for node in nodes:
        shutil.rmtree(node.data)
    output = run(*printed(remedy, "restore"))
    assert "Start this node" in output
    assert re.search("bleepstore serve .* --config FILE", output)
    assert "Start the server:" not in output

    with running(tmp_path, None, backup=section_of(store)) as nodes:
        assert nodes[1].read("photos", "cat") == b"cat"
        remedy = wait_for_problem(nodes[0], "backup-failed")["remedy"]
        assert "bleepstore restore" not in remedy
        run(*printed(remedy, "--take-over"))
