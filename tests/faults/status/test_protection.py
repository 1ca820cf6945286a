"""``status`` says what protects the store, and reports backups that have failed or are overdue."""

import json
import shlex
import shutil
import time
from dataclasses import asdict, replace

import httpx
import pytest
from bleepstore.backups.recorded_runs import recorded_runs

from tests.faults.backups.saved_store import SavedStore
from tests.faults.backups.scheduled import CREDENTIALS
from tests.support.accounts import SECOND
from tests.support.commands import run, run_command
from tests.support.server import ServerProcess
from tests.support.status_client import problems, status, status_command

DAY = 86_400_000


@pytest.fixture
def server(tmp_path):
    server = ServerProcess(tmp_path / "server")
    try:
        client = server.start().client()
        client.create_bucket(Bucket="bucket")
        client.put_object(Bucket="bucket", Key="key", Body=b"x" * 100_000)
        yield server
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def follow(problem, position):
    """Run a command of a remedy as it is printed."""
    return run(*shlex.split(problem["remedy"].split("`")[1::2][position])[1:])


def rewrite_record(server, *days_ago, **changes):
    """Replace the record by copies of its last run at these times."""
    last = recorded_runs(server.data)[-1]
    for path in (*server.data.glob("status/backup.*"), server.data / "objects/backed-up"):
        path.unlink(missing_ok=True)
    for days in days_ago:
        began = int(1000 * time.time()) - days * DAY
        document = asdict(replace(last, began=began, finished=began, **changes))
        (server.data / f"status/backup.{began}.0.json").write_text(json.dumps(document))


def test_backup_to_service_on_this_machine_does_not_protect(server, tmp_path):
    service = ServerProcess(tmp_path / "service", buckets=["offsite"])
    try:
        environ = {**CREDENTIALS, "AWS_ENDPOINT_URL": service.start().url, "AWS_DEFAULT_REGION": "us-east-1"}
        printed = SavedStore(server.directory, "s3://offsite/store", environ=environ).back_up()
    finally:
        service.kill()
    assert "may be on the same" in printed
    shown = status_command(server).stdout
    assert "may be on the same" in shown.splitlines()[0]
    assert "another disk" not in shown
    assert status(server)["protected"] is False
    metrics = httpx.get(f"{server.url}/_bleepstore/metrics").text
    assert "bleepstore_protected 0" in metrics
    assert 'disk="other"' not in metrics

    rewrite_record(server, 1, same_disk=False)  # as if the service had had the address of another machine
    shown = status_command(server).stdout
    assert shown.startswith("The store is safe")
    assert "another disk" not in shown


def test_missing_backup_is_mentioned_only_while_there_is_data(server):
    server.s3.delete_object(Bucket="bucket", Key="key")
    verdict = status_command(server).stdout.splitlines()[0]
    assert "no problems" in verdict
    assert "no data" in verdict
    assert "backup" not in verdict
    assert status(server)["protected"] is False

    server.client(SECOND).create_bucket(Bucket="second")
    server.client(SECOND).put_object(Bucket="second", Key="key")
    assert "one copy and no backup" in status_command(server).stdout


def test_failed_backup_is_a_problem_until_its_remedy_has_run(server, tmp_path):
    folder = tmp_path / "my backup"
    (folder / "lost+found").mkdir(parents=True)
    assert "is on the same disk" in run("backup", server.data, folder)
    shown = status_command(server)
    assert shown.returncode == 0
    verdict = shown.stdout.splitlines()[0]
    assert "no problems" in verdict
    assert "one copy" in verdict
    assert "is on the same" in verdict
    assert f"ago), in {folder}, on the same disk\n" in shown.stdout
    assert "\nlast complete check" in shown.stdout

    (folder / "notes.json.new").mkdir()
    run("backup", server.data, folder, status=2)
    (problem,) = problems(server)
    assert problem["id"] == f"backup-failed:{folder}"
    assert "notes.json.new" in problem["text"]
    (folder / "notes.json.new").rmdir()
    follow(problem, 0)
    document = status(server)
    assert document["safe"] is True
    assert document["protected"] is False
    assert document["protection"]["backup"]["place"] == str(folder)


@pytest.mark.full
def test_overdue_backup_is_a_problem_until_backups_have_ended(server, tmp_path):
    run("backup", server.data, tmp_path / "backup")
    rewrite_record(server, 3, 2, 1, same_disk=False)
    assert status_command(server).stdout.startswith("The store is safe")
    run("backup", server.data, tmp_path / "backup")
    rewrite_record(server, 4, 3, 2, same_disk=False)
    (problem,) = problems(server)
    assert problem["kind"] == "backup-overdue"
    assert str(tmp_path / "backup") in run("backup", server.data, "mistyped", "--ended", status=2)
    follow(problem, 1)
    document = status(server)
    assert document["safe"] is True
    assert document["protected"] is False
    assert document["protection"]["backup"]["ended"]


@pytest.mark.full
@pytest.mark.parametrize(
    "address", ["me@nas:/backups", "https://nas/backups", "sftp://me:hidden@nas/backups"]
)
def test_backup_to_an_address_creates_nothing_and_is_a_problem(server, tmp_path, address):
    (cwd := tmp_path / "cwd").mkdir()
    done = run_command("backup", server.data, address, cwd=cwd)
    assert done.returncode == 2
    assert "is an address" in done.stderr
    assert [*cwd.iterdir()] == []
    (problem,) = problems(server)
    assert "hidden" not in str(problem)
    follow(problem, 0)
    assert not problems(server)


@pytest.mark.full
def test_backups_of_an_earlier_store_in_the_directory_do_not_protect(server, tmp_path):
    run("backup", server.data, tmp_path / "backup")
    rewrite_record(server, 1, same_disk=False, store="another")
    lack = status(server)["protection"]["lack"]
    assert "one copy" in lack
    assert "no backup" in lack


@pytest.mark.full
def test_copy_of_a_backup_without_empty_folders_and_attributes_can_be_restored(server, tmp_path):
    """The refusal of an address recommends ``aws s3 sync``, which copies only the content of files."""
    run("backup", server.data, tmp_path / "backup")
    for path in filter(lambda path: path.is_file(), (tmp_path / "backup").rglob("*")):
        copy = tmp_path / "copy" / path.relative_to(tmp_path / "backup")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, copy)
    assert "1 object" in run("restore", tmp_path / "new", tmp_path / "copy", "--verify")
