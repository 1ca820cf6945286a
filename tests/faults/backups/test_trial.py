"""``restore --trial`` with real servers: the trial changes nothing outside, and an ordinary restore does."""

import json
import shutil

import pytest
from bleepstore.terminal import format_time
from botocore.exceptions import ClientError

from tests.faults.durability.event_consumer import Consumer
from tests.modes.folders.folder_server import write
from tests.support.accounts import FIRST
from tests.support.alerts import FAST, alert_receiver
from tests.support.commands import run
from tests.support.emulators.aws import BUCKET, KEYS, settings
from tests.support.encryption import key_file
from tests.support.replication import put_rules, rule, target, versioned_bucket, wait_until_sent
from tests.support.server import ServerProcess
from tests.support.status_client import call, confirm_restore, status, status_command
from tests.support.waiting import wait_for

KINDS = ["url", "folder"]
PAST = {"ID": "old", "Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01"}}
SENDERS = {"replication", "lifecycle", "backup", "alerts", "heartbeat"}
"""The names of the tasks that send or expire."""


@pytest.fixture
def new_server(tmp_path):
    servers = []

    def new_server(name, **sections):
        servers.append(ServerProcess(tmp_path / name, settings=sections))
        return servers[-1]

    yield new_server
    for server in servers:
        server.kill()


def back_up(server, kind):
    """Returns the arguments with which ``restore`` finds the backup."""
    words = [server.directory / "backup"]
    if kind == "url":
        words[0].mkdir()
        words = [words[0].as_uri(), "--key-file", key_file(server.directory / "backup.key")]
    server.run("backup", then=words)
    return words


def ask(server, *words, status):
    keys = {"BLEEPSTORE_AUTH_ACCESS_KEY": FIRST.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": FIRST.secret_key}
    return run(*words, "--endpoint", server.url, environ=keys, status=status)


def started_trial(server):
    """Returns when all tasks have begun, and the first round of garbage has ended."""

    def tasks():
        return {task["name"]: task["text"] for task in call(server, "GET", "tasks")["tasks"]}

    server.start()
    wait_for(
        lambda: all("last round" in tasks().get(name, "") for name in ("garbage", "abandoned", "uploads"))
    )
    assert SENDERS.isdisjoint(tasks())
    assert status(server)["trial"] is True
    assert status(server)["problems"] == []
    assert server.log_lines("is a test restore")
    wait_for(lambda: server.log_lines("  trial  "))
    return server


def expire_all(server, bucket):
    server.s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [PAST]})


def refused(request, **arguments):
    with pytest.raises(ClientError, match="is a test restore"):
        request(**arguments)


def state_of(folder):
    return {path: (path.stat().st_ino, path.stat().st_ctime_ns) for path in (folder, *folder.rglob("*"))}


@pytest.mark.parametrize("kind", KINDS)
def test_deletes_in_a_trial_do_not_reach_the_replica(new_server, kind):
    replica = new_server("replica").start()
    copies = versioned_bucket(replica.s3)
    sections = {"replication": {"targets": {"far": target(replica.url, copies)}}}
    original, trial, real = (new_server(name, **sections) for name in ("original", "trial", "real"))
    bucket = original.start().bucket("a", "b", versions=True)
    put_rules(original.s3, bucket, rule("far"))
    wait_until_sent(original, bucket)
    backup = back_up(original, kind)

    output = trial.run("restore", then=[*backup, "--trial"])
    assert "marked as a test restore" in output
    assert "--take-over" not in output
    started_trial(trial).s3.delete_object(Bucket=bucket, Key="a")
    refused(lambda: put_rules(trial.s3, bucket, rule("far")))
    assert trial.keys(bucket) == ["b"]

    output = real.run("restore", then=backup)
    assert f"  {bucket} to the target far\n" in output
    assert "--trial" in output
    confirm_restore(real.start())
    real.s3.delete_object(Bucket=bucket, Key="b")
    wait_for(lambda: "b" not in replica.keys(copies))
    assert "trial" not in status(real)
    assert replica.keys(copies) == ["a"]


def test_commands_that_are_printed_for_a_trial_do_not_reach_its_original(new_server):
    original = new_server("original").start()
    trial = new_server("trial")
    bucket = original.bucket("a", versions=True)
    ask(original, "user", "add", "alice", status=0)
    original.s3.delete_object(Bucket=bucket, Key="a")
    backup = back_up(original, "url")
    output = trial.run("restore", then=[*backup, "--trial"])
    assert "user remove" not in output
    assert "--port 0" in output
    find = ("backups", "find", f"s3://{bucket}/a", trial.data, *backup)
    assert "--endpoint URL-OF-THE-TRIAL`" in run(*find, status=1)
    assert f"--endpoint {trial.start().url}`" in run(*find, status=1)


@pytest.mark.parametrize("kind", KINDS)
def test_old_rule_of_a_trial_deletes_no_file_of_the_served_folder(new_server, tmp_path, kind):
    share = tmp_path / "share"
    names = [f"{number:02}" for number in range(20)]
    for name in names:
        write(share / "docs" / name)
    storage = {"backend": "files", "files": {"path": str(share)}}
    original = new_server("original", storage=storage, lifecycle={"paused": True}).start()
    trial = new_server("trial", storage=storage)
    real = new_server("real", storage=storage)
    wait_for(lambda: original.s3.list_buckets()["Buckets"] and original.keys("docs") == names)
    expire_all(original, "docs")
    upload = {"Bucket": "docs", "Key": "big"}
    upload["UploadId"] = original.s3.create_multipart_upload(**upload)["UploadId"]
    original.s3.upload_part(**upload, PartNumber=1, Body=b"part")
    backup = back_up(original, kind)
    before = state_of(share)

    trial.run("restore", then=[*backup, "--trial"])
    assert "real files" not in started_trial(trial).log_tail()
    assert trial.keys("docs") == names
    assert trial.read("docs", "07") == b"content"
    refused(trial.s3.put_object, Bucket="docs", Key="new", Body=b"new")
    refused(trial.s3.delete_object, Bucket="docs", Key="07")
    refused(trial.s3.abort_multipart_upload, **upload)
    refused(trial.s3.create_bucket, Bucket="other")
    write(tmp_path / "tree" / "docs" / "new")
    assert "is a test restore" in run("import", trial.data, tmp_path / "tree", status=2)
    run("rescan", trial.data, "--fix")
    assert state_of(share) == before

    original.stop()
    output = real.run("restore", then=backup)
    date = format_time("2020-01-01T00:00Z")
    effects = output.partition("real files")[2]
    assert f"\n  docs/, rule old: objects from {date} on\n" in effects
    confirm_restore(real.start())
    wait_for(lambda: not any((share / "docs" / name).exists() for name in names))


def test_trial_of_a_gateway_sends_only_reads_to_the_cloud(new_server, tmp_path):
    cloud = new_server("cloud", server={"access_log": "all"}).start()
    cloud.s3.create_bucket(Bucket=BUCKET)
    storage = {"backend": "aws", "aws": settings(cloud, "bleepstore", bucket=BUCKET, region="us-east-1")}
    original = new_server("original", storage=storage, lifecycle={"paused": True})
    trial = new_server("trial", storage=storage)
    original.environ = trial.environ = KEYS
    bucket = original.start().bucket("a", "b")
    expire_all(original, bucket)
    upload = {"Bucket": bucket, "Key": "big"}
    upload["UploadId"] = original.s3.create_multipart_upload(**upload)["UploadId"]
    original.s3.upload_part(**upload, PartNumber=1, Body=b"part")
    backup = back_up(original, "url")
    original.s3.put_object(Bucket=bucket, Key="newer", Body=b"newer")
    original.stop()
    cloud.next_port = cloud.port
    cloud.restart()

    trial.run("restore", then=[*backup, "--trial"])
    # The listing waits for the rescan, which is reported as a problem until it has finished.
    assert trial.start().keys(bucket) == ["a", "b", "newer"]
    trial.stop()
    started_trial(trial)
    assert trial.read(bucket, "a") == b"a"
    refused(trial.s3.put_object, Bucket=bucket, Key="new", Body=b"new")
    refused(trial.s3.delete_object, Bucket=bucket, Key="a")
    refused(trial.s3.copy_object, Bucket=bucket, Key="c", CopySource=f"{bucket}/a")
    refused(trial.s3.upload_part, **upload, PartNumber=2, Body=b"part")
    refused(trial.s3.create_multipart_upload, Bucket=bucket, Key="other")
    trial.s3.abort_multipart_upload(**upload)
    assert "is a test restore" in trial.run(
        "import", then=[write(tmp_path / "t" / "b" / "f").parents[1]], status=2
    )
    trial.stop()
    cloud.stop()
    assert cloud.log_lines("GetObject")
    assert [
        word for word in ("Put", "Delete", "Abort", "Create", "UploadPart") if cloud.log_lines(word)
    ] == []


def test_trial_sends_no_events_alerts_or_backups(new_server, tmp_path, request):
    consumer = Consumer()
    place = tmp_path / "target"
    request.addfinalizer(consumer.close)
    place.mkdir()
    sections = {"notifications": {"targets": {"hook": {"type": "webhook", "url": consumer.url}}}}
    original = new_server("original", lifecycle={"paused": True}, **sections)
    bucket = original.start().bucket()
    queue = {"QueueArn": "arn:bleepstore:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*"]}
    rules = {"Bucket": bucket, "NotificationConfiguration": {"QueueConfigurations": [queue]}}
    original.s3.put_bucket_notification_configuration(**rules)
    original.restart(notifications={}).s3.put_object(Bucket=bucket, Key="waiting", Body=b"1")
    expire_all(original, bucket)
    assert original.rows("SELECT count(*) FROM events") == [(1,)]
    backup = {"to": place.as_uri(), "key_file": str(key_file(tmp_path / "backup.key"))}
    original.run("backup", then=[backup["to"], "--key-file", backup["key_file"]])
    before = state_of(place)
    with alert_receiver() as receiver:
        trial = new_server("trial", **sections, backup=backup, alerts=receiver.settings())
        trial.prelude = FAST
        trial.run("restore", then=[backup["to"], "--trial"])
        started_trial(trial).s3.put_object(Bucket=bucket, Key="new", Body=b"2")
        assert "test restore" in status_command(trial).stdout.splitlines()[0]
        refused(trial.s3.put_bucket_notification_configuration, **rules)
        assert "is a test restore" in ask(trial, "events", "test", "hook", status=1)
        assert "is a test restore" in ask(trial, "alerts", "test", status=2)
        for words in ([], ["--take-over"], [tmp_path / "plain"]):
            assert "is a test restore" in trial.run("backup", then=words, status=2)
        assert "is a test restore" in trial.run("backups", "remove", then=["1", "--yes"], status=2)
        assert trial.keys(bucket) == ["new", "waiting"]
        assert trial.rows("SELECT * FROM events") == []
        assert trial.stop() == 0
        assert receiver.messages == []
        assert receiver.heartbeats == []
    assert consumer.arrived() == set()
    assert state_of(place) == before


def test_trial_refuses_a_cluster_and_the_objects_of_its_original(new_server, tmp_path):
    original = new_server("original")
    trial = new_server("trial")
    bucket = original.start().bucket()
    original.s3.put_object(Bucket=bucket, Key="large", Body=bytes(100_000))
    backup = back_up(original, "folder")
    original.stop()
    objects = original.data / "objects"
    config = tmp_path / "mixed.yaml"
    places = {"storage": {"local": {"root_dir": str(objects)}}}
    config.write_text(json.dumps(places | {"metadata": {"sqlite": {"path": f"{trial.data}/metadata.db"}}}))
    assert "must not use" in run("restore", *backup, "--trial", "--config", config, status=2)
    trial.settings = places
    trial.run("restore", then=[*backup, "--trial"])
    before = state_of(objects)  # the restore has added hard links to the files
    for words in (["serve", "--port", "0"], ["scrub"], ["disks", "list"], ["restore", *backup, "--missing"]):
        assert "must not use" in run(*words, "--config", config, status=2)
    trial.start().s3.delete_object(Bucket=bucket, Key="large")
    trial.stop()
    assert state_of(objects) == before

    trial.settings = {"metadata": {"engine": "raft"}, "cluster": {"bind_addr": "127.0.0.1:9001"}}
    assert "cannot join a cluster" in trial.run("serve", then=["--port", "0"], status=2)
    shutil.move(original.data / "metadata.db", tmp_path)
    assert "real store" in original.run("restore", then=[*backup, "--trial"], status=2)
