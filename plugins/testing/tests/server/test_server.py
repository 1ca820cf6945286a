"""The S3 server for tests of other projects, and the fixtures that pytest gets with it."""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import boto3
import pytest
from bleepstore import pytest_plugin
from bleepstore.testing import Server

from tests.support.waiting import PATIENCE, wait_for

s3_server = pytest_plugin.s3_server
s3_client = pytest_plugin.s3_client
s3_bucket = pytest_plugin.s3_bucket
bleepstore_settings = pytest_plugin.bleepstore_settings
s3_events = pytest_plugin.s3_events


def names(client) -> list[str]:
    return [bucket["Name"] for bucket in client.list_buckets()["Buckets"]]


def test_each_test_has_an_empty_bucket_that_goes_with_all_it_holds(s3_server, s3_bucket, s3_client):
    assert names(s3_client) == [s3_bucket]
    keys = ("a/b", "ö &<+%2F", "../x", "a\x01b", "//")
    for key in keys:
        s3_client.put_object(Bucket=s3_bucket, Key=key, Body=b"x")
    s3_client.put_object(Bucket=s3_bucket, Key="large", Body=bytes(200_000))
    assert s3_client.get_object(Bucket=s3_bucket, Key="large")["Body"].read() == bytes(200_000)
    s3_client.create_multipart_upload(Bucket=s3_bucket, Key="unfinished")
    rule = {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": f"arn:aws:s3:::{s3_bucket}*"}
    policy = {"Version": "2012-10-17", "Statement": [rule]}
    s3_client.put_bucket_policy(Bucket=s3_bucket, Policy=json.dumps(policy))
    s3_server.delete_bucket(s3_bucket)
    assert names(s3_client) == []
    s3_server.delete_bucket(s3_bucket)  # as the fixture does now


def test_events_of_the_bucket_are_collected(s3_server, s3_bucket, s3_client, s3_events):
    s3_client.put_object(Bucket=s3_bucket, Key="a b", Body=b"x")
    s3_client.delete_object(Bucket=s3_bucket, Key="a b")
    assert [event["eventName"] for event in s3_events] == ["ObjectCreated:Put", "ObjectRemoved:Delete"]
    created = s3_events.wait("s3:ObjectCreated:*", key="a b", timeout=PATIENCE)
    assert created["s3"]["object"]["size"] == 1
    assert created["requestParameters"]["sourceIPAddress"] == "127.0.0.1"
    assert "QueueConfigurations" not in s3_client.get_bucket_notification_configuration(Bucket=s3_bucket)


def test_waiting_for_an_event_ends_when_it_happens(s3_bucket, s3_client, s3_events):
    timer = threading.Timer(
        0.1, s3_client.put_object, kwargs={"Bucket": s3_bucket, "Key": "late", "Body": b""}
    )
    timer.start()
    assert s3_events.wait(key="late", timeout=PATIENCE)["eventName"] == "ObjectCreated:Put"
    timer.join()
    with pytest.raises(TimeoutError, match=r"no event ObjectRemoved in 0 s; .* ObjectCreated:Put late"):
        s3_events.wait("ObjectRemoved", timeout=0)


def keys_of(events):
    return [event["s3"]["object"]["key"] for event in events]


def test_watchers_of_several_buckets_lose_no_event(s3_server, s3_client, s3_bucket, request):
    s3_server.create_bucket("other")
    other = s3_server.events("other")
    s3_client.put_object(Bucket="other", Key="early")
    own = request.getfixturevalue("s3_events")
    s3_client.put_object(Bucket=s3_bucket, Key="own")
    s3_client.put_object(Bucket="other", Key="late")
    assert keys_of(own.of("other")) == ["late"]
    assert keys_of(other) == keys_of(s3_server.events("other")) == ["early", "late"]
    assert keys_of(own) == ["own"]


def test_recreated_bucket_has_no_old_events(s3_server, s3_client, s3_bucket, s3_events):
    s3_client.put_object(Bucket=s3_bucket, Key="read")
    assert keys_of(s3_events) == ["read"]
    s3_client.put_object(Bucket=s3_bucket, Key="unread")
    s3_server.delete_bucket(s3_bucket)
    with pytest.raises(RuntimeError, match="does not exist"):
        s3_server.events(s3_bucket)
    s3_server.create_bucket(s3_bucket)
    recreated = s3_server.events(s3_bucket)
    s3_client.put_object(Bucket=s3_bucket, Key="new")
    assert keys_of(recreated) == keys_of(s3_events) == ["new"]


def test_events_continue_without_rules_and_despite_a_deny(s3_client, s3_bucket, s3_events):
    s3_client.put_bucket_notification_configuration(Bucket=s3_bucket, NotificationConfiguration={})
    s3_client.put_object(Bucket=s3_bucket, Key="k")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": f"arn:aws:s3:::{s3_bucket}*"}
    s3_client.put_bucket_policy(Bucket=s3_bucket, Policy=json.dumps({"Statement": [deny]}))
    assert keys_of(s3_events) == ["k"]


def test_wait_ends_although_the_clock_is_frozen(s3_events, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(time, "monotonic", lambda: 1.0)
        with pytest.raises(TimeoutError, match=r"in 0\.05 s"):
            s3_events.wait(timeout=0.05)


@pytest.mark.parametrize("mode", ["GOVERNANCE", "COMPLIANCE"])
def test_bucket_is_deleted_with_its_versions_and_locks(s3_server, s3_client, mode):
    s3_client.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    retention = {"Mode": mode, "Years": 10}
    rule = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": retention}}
    s3_client.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=rule)
    for key in ("a", "a", "b"):
        s3_client.put_object(Bucket="locked", Key=key, Body=b"x", ObjectLockLegalHoldStatus="ON")
    s3_client.delete_object(Bucket="locked", Key="a")
    s3_client.create_multipart_upload(Bucket="locked", Key="unfinished")
    s3_server.delete_bucket("locked")
    assert "locked" not in names(s3_client)
    s3_server.create_bucket("locked")
    s3_server.reset()
    assert names(s3_client) == []


@pytest.mark.full
def test_server_takes_the_settings_of_a_configuration_file():
    """The settings include the server's keys, and a day of lifecycle rules that ends at once."""
    settings = {
        "lifecycle": {"day": "1s"},
        "storage": {"cold_classes": "accept"},
        "auth": {"access_key": "mine", "secret_key": "my-secret"},
        "server": {"region": "eu-west-1"},
    }
    with Server(settings) as server, server.environment():
        assert server.access_key == "mine"
        assert server.region == "eu-west-1"
        client = boto3.session.Session().client("s3")
        server.create_bucket("short")
        assert client.get_bucket_location(Bucket="short")["LocationConstraint"] == "eu-west-1"
        client.put_object(Bucket="short", Key="k", Body=b"x", StorageClass="GLACIER")
        assert client.head_object(Bucket="short", Key="k")["StorageClass"] == "GLACIER"
        rule = {"ID": "r", "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
        client.put_bucket_lifecycle_configuration(Bucket="short", LifecycleConfiguration={"Rules": [rule]})
        wait_for(lambda: not client.list_objects_v2(Bucket="short")["KeyCount"])


@pytest.mark.full
def test_server_without_settings_answers_select(s3_bucket, s3_client):
    s3_client.put_object(Bucket=s3_bucket, Key="a.csv", Body=b"1,2\n")
    reply = s3_client.select_object_content(
        Bucket=s3_bucket,
        Key="a.csv",
        Expression="SELECT s._2 FROM S3Object s",
        ExpressionType="SQL",
        InputSerialization={"CSV": {}},
        OutputSerialization={"CSV": {}},
    )
    assert [event["Records"]["Payload"] for event in reply["Payload"] if "Records" in event] == [b"2\n"]


@pytest.mark.full
def test_wrong_setting_is_reported(capfd):
    with (
        pytest.raises(RuntimeError, match="see its message on standard error"),
        Server({"server": {"prt": 1}}),
    ):
        pass
    assert "server.prt: unknown key, did you mean server.port" in capfd.readouterr().err


def test_clients_find_the_server_by_its_environment(s3_server, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "of somebody's shell")
    monkeypatch.delenv("AWS_ENDPOINT_URL", raising=False)
    with s3_server.environment() as environment:
        client = boto3.session.Session().client("s3")
        client.create_bucket(Bucket="reports")
        assert environment.items() <= os.environ.items()
    assert os.environ["AWS_SESSION_TOKEN"] == "of somebody's shell"
    assert "AWS_ENDPOINT_URL" not in os.environ
    s3_server.create_bucket("others")
    assert names(client) == ["others", "reports"]
    s3_server.reset()
    assert names(client) == []


def test_dead_server_raises_runtime_error():
    with Server() as server:
        server._process.kill()
        server._process.wait()
        with pytest.raises(RuntimeError, match="does not answer"):
            server.create_bucket("photos")


def test_refused_request_says_why(s3_server):
    with pytest.raises(RuntimeError, match="InvalidBucketName"):
        s3_server.create_bucket("No_Bucket")


def test_tests_import_nothing_of_the_server():
    imports = "import bleepstore.testing, bleepstore.client.blocking"
    program = f"{imports}, sys; print('bleepstore.exchange' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout == "False\n"


def test_server_that_cannot_start_is_an_error(monkeypatch):
    monkeypatch.setattr(sys, "executable", "false")
    with pytest.raises(RuntimeError, match="could not start"), Server():
        pass


def test_server_and_its_data_go_when_the_tests_are_killed(tmp_path):
    program = (
        "import time\nfrom bleepstore.testing import Server\n"
        "with Server() as server:\n    print(server._process.pid, flush=True)\n    time.sleep(1000)\n"
    )
    environ = {**os.environ, "TMPDIR": str(tmp_path)}
    tests = subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, env=environ)
    pid = int(tests.stdout.readline())
    assert list(tmp_path.iterdir())
    tests.send_signal(signal.SIGKILL)
    tests.communicate()
    wait_for(lambda: not list(tmp_path.iterdir()) and (not Path(f"/proc/{pid}").exists()))


TESTS = """
import sys

import boto3
import pytest

@pytest.mark.parametrize("number", range(2))
def test_server(s3_server, s3_bucket, s3_fork, worker_id, number):
    s3 = boto3.client("s3", "us-east-1", endpoint_url=s3_server.endpoint,
        aws_access_key_id=s3_server.access_key, aws_secret_access_key=s3_server.secret_key)
    s3.put_object(Bucket=s3_bucket, Key=worker_id)
    fork = s3_fork(s3_bucket)
    s3.delete_object(Bucket=s3_bucket, Key=worker_id)
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=fork)["Contents"]] == [worker_id]
    print(f"{worker_id} {s3_server.endpoint}")

def test_client(monkeypatch, request):
    monkeypatch.setitem(sys.modules, "boto3", None)
    request.getfixturevalue("s3_client")
"""


@pytest.mark.full
def test_each_process_of_xdist_has_its_own_server(tmp_path):
    (tmp_path / "test_it.py").write_text(TESTS)
    options = ("-p", "bleepstore.pytest_plugin", "-p", "no:cacheprovider", "-W", "error", "-rP", "-n", "2")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, "--dist", "each"],
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    servers = {line for line in done.stdout.splitlines() if line.startswith("gw")}
    assert len(servers) == len({line.split()[1] for line in servers}) == 2, done.stdout
    assert "the s3_client fixture needs boto3: pip install boto3" in done.stdout
    assert "2 failed, 4 passed" in done.stdout


def test_plugin_imports_no_library_and_no_server_in_projects_that_do_not_use_it():
    program = (
        "import sys, pytest\nbefore = set(sys.modules)\nimport bleepstore.pytest_plugin\n"
        "print(*sorted(set(sys.modules) - before))"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    packages = {
        "bleepstore": "pytest_plugin",
        "bleepstore_testing": "",
        "bleepstore_testing.fixtures": "pytest_plugin settings_fixtures",
        "bleepstore_testing.server": "_real_files faults recorded_requests rehearsing server",
    }
    modules = [f"{package}.{name}" for package, names in packages.items() for name in names.split()]
    assert set(done.stdout.split()) - {"mmap"} == {*packages, *modules}
