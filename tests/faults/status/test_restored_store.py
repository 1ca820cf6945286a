"""After a restore, jobs wait, sequencers jump ahead, and due rules and needed files are named."""

import json
import shutil
import sqlite3
from contextlib import closing

import pytest

from tests.faults.durability.event_consumer import Consumer
from tests.faults.salvage.database_damage import change
from tests.support.accounts import FIRST, SECOND
from tests.support.commands import run
from tests.support.emulators.aws import BUCKET, KEYS, bleepstore, settings
from tests.support.encryption import key_file, upload_in_parts
from tests.support.jobs import ACCOUNT, DELETION, TAGGING, deleting, generated, job_server
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.status_client import (
    problems,
    status,
    status_command,
    wait_for_problem,
    wait_until_resolved,
)
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

NAMES = ["a", "b", "c"]
STOPPED = {
    "Ready": "from bleepstore_features.jobs import runner as m; m.Runner.statuses = ('none',)",
    "New": "from bleepstore_features.jobs import preparation as m; m.Preparer.statuses = ('none',)",
}
"""Code that keeps new jobs in a status."""


@pytest.fixture(scope="module")
def code(tmp_path_factory):
    return environment_of(LAST_RELEASE, tmp_path_factory.mktemp("code"))


@pytest.fixture
def new_server(tmp_path):
    servers = []

    def new_server(name, **sections):
        servers.append(job_server(tmp_path / name, **sections))
        return servers[-1]

    yield new_server
    for server in servers:
        server.kill()


def back_up(server):
    """Back up without the configuration of the server, like the systemd unit of the manual."""
    return run("backup", server.directory / "data", server.directory / "backup")


def restore(old, new):
    return new.run("restore", then=[old.directory / "backup"])


def command(server, *words, account=FIRST, status=0):
    keys = {
        "BLEEPSTORE_AUTH_ACCESS_KEY": account.access_key,
        "BLEEPSTORE_AUTH_SECRET_KEY": account.secret_key,
    }
    return run(*words, "--endpoint", server.url, environ=keys, status=status)


def count(server, bucket):
    return server.s3.list_objects_v2(Bucket=bucket)["KeyCount"]


def backup_with_deletion(server, state):
    server.prelude = STOPPED[state]
    bucket = server.start().bucket(*NAMES)
    job = server.jobs.create(DELETION, generated(bucket), control=deleting(server.jobs.control_client()))
    assert server.jobs.wait(job, state)["Status"] == state
    back_up(server)
    return bucket, job


@pytest.mark.parametrize(("state", "action"), [("Ready", "cancel"), ("Ready", "confirm"), ("New", "confirm")])
def test_restored_job_waits_until_it_is_confirmed_or_cancelled(new_server, state, action):
    old = new_server("old")
    new = new_server("new", workers=2)
    bucket, job = backup_with_deletion(old, state)
    assert f"  {job}: S3DeleteObject, objects " in restore(old, new)
    assert new.start().jobs.wait(job, "Suspended")["Status"] == "Suspended"
    problem = wait_for_problem(new, "restored-jobs")
    assert job in problem["text"]
    assert f"batch {action} {job}" in problem["remedy"]
    assert "Confirm or cancel the job" in command(new, "batch", "show", job)
    command(new, "batch", action, job, account=SECOND, status=2)
    assert count(new, bucket) == 3
    command(new, "batch", action, job)
    assert count(new, bucket) == (3 if action == "cancel" else 0)
    wait_until_resolved(new)


def test_job_that_waits_for_its_first_confirmation_is_not_a_problem(new_server):
    server = new_server("old").start()
    job = server.jobs.create(DELETION, generated(server.bucket("a")), ConfirmationRequired=True)
    assert server.jobs.wait(job, "Suspended")["Status"] == "Suspended"
    assert problems(server) == []


@pytest.mark.ci
@pytest.mark.parametrize("state", ["Ready", "New"])
def test_last_release_opens_a_restored_store_and_waits_for_the_confirmation(new_server, code, state):
    old = new_server("old")
    new = new_server("new")
    bucket, job = backup_with_deletion(old, state)
    restore(old, new)
    new.code = code
    assert new.start().jobs.wait(job, "Suspended")["Status"] == "Suspended"
    assert count(new, bucket) == 3
    new.jobs.control.update_job_status(AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Ready")
    assert new.jobs.wait(job)["Status"] == "Complete"
    assert count(new, bucket) == 0


def test_sequencers_and_versions_rise_across_two_restores_of_one_backup(new_server):
    with closing(Consumer()) as consumer:
        targets = {"targets": {"all": {"type": "webhook", "url": consumer.url}}}
        old = new_server("old", notifications=targets).start()
        bucket = old.bucket("key", versions=True)
        rule = {"QueueArn": "arn:bleepstore:sqs::all:webhook", "Events": ["s3:ObjectCreated:*"]}
        old.s3.put_bucket_notification_configuration(
            Bucket=bucket, NotificationConfiguration={"QueueConfigurations": [rule]}
        )
        back_up(old)
        for name in ("old", "first", "second"):
            server = old if name == "old" else new_server(name, notifications=targets)
            if server is not old:
                restore(old, server)
                if name == "first":  # as after a billion writes in a replicated bucket
                    change(
                        server.directory / "data" / "metadata.db", "UPDATE state SET seq = seq + (1 << 46)"
                    )
                server.start()
            for number in range(10):
                reply = server.s3.put_object(Bucket=bucket, Key="key", Body=f"{name} {number}".encode())
            last = "key", reply["ETag"].strip('"')
            wait_for(lambda last=last: last in consumer.arrived())
            versions = server.s3.list_object_versions(Bucket=bucket)["Versions"]
            assert len(versions) == 11
            assert versions[0]["VersionId"] == reply["VersionId"]
            assert server.stop() == 0
        assert len(consumer.order["key"]) == 30
        assert consumer.order["key"] == sorted(consumer.order["key"])


def test_restored_store_takes_new_buckets_uploads_and_jobs(new_server):
    """The new ids are sequence numbers, which need more than 32 bits after a restore."""
    old = new_server("old").start()
    new = new_server("new", workers=2)
    back_up(old)
    restore(old, new)
    bucket = new.start().bucket("a", versions=True)
    upload_in_parts(new, bucket, "parts", [bytes(100_000)], "s3")
    assert new.jobs.outcomes(TAGGING, generated(bucket)) == {"a": "", "parts": ""}
    assert new.read(bucket, "parts") == bytes(100_000)
    assert new.tags(bucket, "a") == {"seen": "yes"}
    assert "clean" in new.run("scrub")


def test_due_rules_are_named_and_the_setting_pauses_them_after_the_confirmation(new_server):
    old = new_server("old", lifecycle={"paused": True})
    new = new_server("new")
    bucket = old.start().bucket("logs/1", "logs/2", "kept")
    rules = [
        {
            "ID": "past",
            "Status": "Enabled",
            "Filter": {"Prefix": "logs/"},
            "Expiration": {"Date": "2020-01-01"},
        },
        {"ID": "later", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 30}},
    ]
    old.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    back_up(old)
    output = restore(old, new)
    assert f"  {bucket}, rule past: expire 2\n" in output
    assert f"  {bucket}/, rule later: objects after 30 days\n" in output
    new.environ = {"BLEEPSTORE_LIFECYCLE_PAUSED": "true"}
    wait_for_problem(new.start(), "lifecycle-paused")
    command(new, "admin", "confirm-clock")
    assert "paused by the lifecycle.paused setting" in command(new, "admin", "tasks")
    assert "past" in command(new, "lifecycle", bucket)
    assert count(new, bucket) == 3
    new.environ = {}
    wait_until_resolved(new.restart())
    wait_for(lambda: count(new, bucket) == 1)


def test_backup_and_restore_name_the_files_that_are_not_in_the_backup(new_server, tmp_path):
    root_key = key_file(tmp_path / "root.key")
    token = tmp_path / "token"
    token.write_text("a-secret-token-of-the-metrics\n")
    token.chmod(0o600)
    old = new_server("old", encryption={"root_key_file": str(root_key)})
    new = new_server("new")
    old.environ = {"BLEEPSTORE_METRICS_TOKEN_FILE": str(token)}
    bucket = old.start().bucket("key")
    assert "data.key" not in back_up(old)
    command(old, "user", "add", "alice")
    named = [
        f"  configuration: {old.directory / 'bleepstore.yaml'}\n",
        f"  encryption.root_key_file: {root_key}\n",
        f"  BLEEPSTORE_METRICS_TOKEN_FILE: {token}",
        f"  auth.key_file: {old.directory / 'data.key'}",
    ]
    output = back_up(old)
    assert [line for line in named if line not in output] == []
    notes = (old.directory / "backup" / "notes.json").read_text()
    assert "a-secret-token" not in notes
    assert "configuration" in json.loads(notes)["needed_files"]
    token.unlink()
    output = restore(old, new)
    assert [line for line in named if line not in output] == []
    assert f"{token} (not found on this machine)" in output
    assert f"until you copy it to {new.directory / 'data.key'}" in output
    shutil.copy(old.directory / "data.key", new.directory / "data.key")
    new.settings = old.settings
    assert new.start().read(bucket, "key") == b"key"
    assert problems(new) == []


def test_gateway_has_a_backup_of_its_metadata(new_server, tmp_path):
    with bleepstore(tmp_path / "cloud") as cloud:
        cloud.client().create_bucket(Bucket=BUCKET)
        storage = {"backend": "aws", "aws": settings(cloud, "bleepstore", bucket=BUCKET, region="us-east-1")}
        old, new, third = (new_server(name, storage=storage) for name in ("old", "new", "third"))
        old.environ = new.environ = third.environ = KEYS
        old.prelude = STOPPED["Ready"]
        folder = old.directory / "backup"
        bucket = old.start().bucket(*NAMES)
        job = old.jobs.create(DELETION, generated(bucket), control=deleting(old.jobs.control_client()))
        old.jobs.wait(job, "Ready")
        assert status(old)["last_backup"] is None
        assert "metadata of a gateway" in old.run("backup", then=[folder])
        assert status(old)["last_backup"] is not None
        assert "on the same disk, metadata only" in status_command(old).stdout
        old.s3.put_object(Bucket=bucket, Key="newer", Body=b"newer")
        assert old.stop() == 0

        assert "pass its configuration" in run("restore", tmp_path / "local", folder, status=2)
        new.launch()
        assert new.process.wait(120) == 2
        assert [*new.directory.glob("data/metadata.db*")] == []
        assert "will rescan" in restore(old, new)
        assert new.start().jobs.describe(job)["Status"] == "Suspended"
        assert count(new, bucket) == 4

        (copy := tmp_path / "copy").mkdir()
        with closing(sqlite3.connect(old.directory / "data" / "metadata.db")) as database:
            database.execute("VACUUM INTO ?", (str(copy / "metadata.db"),))
        assert job in third.run("restore", then=[copy])
