"""The admin calls list, make and search backups, and get files back. Their rights are in ``access/iam``."""

import os
import signal

import jsonschema
import pytest
import yaml
from bleepstore_backup.targets.local_record import locked_record

from tests.access.iam.guarded_scene import admin_call
from tests.faults.backups import held_command
from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import backing_up, backup_process, section_of, wait_for_backup
from tests.support.cluster.cluster_nodes import running
from tests.support.repository import ROOT
from tests.support.status_client import call
from tests.support.waiting import wait_for

ODD_KEY = "--overwrite \0 file:///tmp ?#%41"


def ended(server, name):
    """Wait for the end of the last ``search``, ``copy`` or ``run``."""

    def job():
        last = call(server, "GET", "backups", "run" if name == "run" else "files")[name]
        return last["finished"] and last

    return wait_for(job, server.log_tail)


def listed(server):
    return wait_for(lambda: (job := call(server, "GET", "backups")["listing"])["finished"] and job)


def finish(server, name, **content):
    path = ("run",) if name == "run" else ("files", name)
    call(server, "POST", "backups", *path, **({"content": content} if content else {}))
    return ended(server, name)


def lose_and_get_back(server, writer):
    """``writer``: the server that gets the requests of S3. Returns the jobs."""
    writer.s3.create_bucket(Bucket="papers")
    writer.s3.put_object(Bucket="papers", Key=ODD_KEY, Body=b"tax" * 50_000)
    run = finish(server, "run")
    assert run["result"]["complete"], run
    writer.s3.delete_object(Bucket="papers", Key=ODD_KEY)
    search = finish(server, "search", bucket="papers", prefix="-")
    (state,) = search["result"]["states"]
    assert state["key"] == ODD_KEY
    assert state["size"] == 150_000
    assert state["in_store"] is False
    copy = finish(server, "copy", bucket="papers", key=ODD_KEY, number=state["number"])
    assert copy["result"]["complete"] is True
    assert copy["result"]["restored"] == 1
    assert writer.read("papers", ODD_KEY) == b"tax" * 50_000
    return run, search, copy


def test_deleted_object_is_found_and_copied_back_with_several_workers(tmp_path):
    (temporary := tmp_path / "tmp").mkdir()
    with backing_up(SavedStore(tmp_path), "1h", workers=2, environ={"TMPDIR": str(temporary)}) as server:
        wait_for_backup(server)
        lose_and_get_back(server, server)
        assert [*temporary.glob("bleepstore-*")] == []


@pytest.mark.full
def test_requested_backup_waits_for_a_run_in_progress(tmp_path):
    store = SavedStore(tmp_path)
    with backing_up(store, "1h") as server:
        wait_for_backup(server)
        wait_for(lambda: not backup_process(server))
        with locked_record(store.data, store.url):
            call(server, "POST", "backups", "run")
            wait_for(lambda: backup_process(server))
            wait_for(lambda: not backup_process(server))
        assert ended(server, "run")["state"] == "done"


def test_replies_fit_the_schema_and_nothing_is_replaced_without_overwrite(tmp_path):
    with backing_up(SavedStore(tmp_path), "1h") as server:
        wait_for_backup(server)
        jobs = [*lose_and_get_back(server, server)]
        server.s3.put_object(Bucket="papers", Key=ODD_KEY, Body=b"newer")
        jobs.append(refused := finish(server, "copy", bucket="papers", key=ODD_KEY))
        assert [finding["kind"] for finding in refused["result"]["findings"]] == ["exists"]
        assert refused["result"]["complete"] is False
        assert server.read("papers", ODD_KEY) == b"newer"
        jobs.append(listing := listed(server))
        assert [backup["number"] for backup in listing["result"]["backups"]] == [2, 1]
        assert call(server, "GET", "backups")["listing"]["id"] == listing["id"]
    components = yaml.safe_load((ROOT / "schemas/admin-api.openapi.yaml").read_text())["components"]
    for job in jobs:
        jsonschema.validate(job, {"$ref": "#/components/schemas/BackupJob", "components": components})


@pytest.mark.full
@pytest.mark.system
def test_each_node_of_a_cluster_backs_up_and_gets_files_back(tmp_path):
    with running(tmp_path, None, backup=section_of(SavedStore(tmp_path / "store"), "1h")) as nodes:
        wait_for(lambda: call(nodes[0], "GET", "status")["last_backup"])
        other = next(node for node in nodes if not [*node.data.glob("status/backup.*")])
        lose_and_get_back(other, next(node for node in nodes if node is not other))


@pytest.mark.full
def test_failed_child_has_its_reason(tmp_path):
    store = SavedStore(tmp_path)
    with backing_up(store, "1h") as server:
        wait_for_backup(server)
        store.target.rename(tmp_path / "unmounted")
        listing = listed(server)
        for job in (listing, finish(server, "search", bucket="photos"), finish(server, "run")):
            assert job["state"] == "failed"
            assert job["result"] is None
            assert str(store.target) in job["failure"]


@pytest.fixture
def held(tmp_path):
    """A server whose search has written a temporary file, and does not end."""
    (temporary := tmp_path / "tmp").mkdir()
    environ = {"TMPDIR": str(temporary), "PYTHONPATH": str(ROOT)}
    with backing_up(SavedStore(tmp_path), "1h", prelude=held_command.PRELUDE, environ=environ) as server:
        wait_for_backup(server)
        call(server, "POST", "backups", "files", "search", content={"bucket": "photos"})
        wait_for(lambda: call(server, "GET", "backups", "files")["search"]["progress"])
        assert len([*temporary.rglob("decrypted*")]) == 1
        yield server


def has_no_temporary_files(server):
    return not [*server.directory.glob("tmp/bleepstore-*")]


def test_search_excludes_other_jobs_and_its_cancellation_leaves_nothing(held):
    for path, content in (("search", {"bucket": "other"}), ("copy", {"bucket": "photos", "key": ""})):
        assert admin_call(held, "POST", f"/backups/files/{path}", content)[0] == 409
    call(held, "DELETE", "backups", "files")
    assert ended(held, "search")["state"] == "cancelled"
    assert backup_process(held) is None
    assert has_no_temporary_files(held) is True
    for content in (
        {"bucket": "--to=s3:"},
        {"bucket": "a/b"},
        {"bucket": None},
        {"key": None},
        {"key": "\ud800"},
        {"key": "ü" * 513},
        {"number": "1"},
        {"number": True},
        {"overwrite": "false"},
        {"url": "file:///tmp"},
    ):
        request = {"bucket": "photos", "key": "a"} | content
        assert admin_call(held, "POST", "/backups/files/copy", request)[0] == 400, content


@pytest.mark.full
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=lambda number: number.name)
def test_end_of_the_server_leaves_no_temporary_file(held, number):
    os.kill(held.process.pid, number)
    held.process.wait()
    wait_for(lambda: has_no_temporary_files(held))


@pytest.mark.full
def test_killed_child_is_a_failure_and_leaves_no_temporary_file(held):
    wait_for(lambda: call(held, "GET", "status")["protection"]["target"]["next_run"])
    os.kill(backup_process(held), signal.SIGKILL)
    assert "killed by signal 9" in ended(held, "search")["failure"]
    assert has_no_temporary_files(held)
