"""The commands that call a running server, and the features that use files or processes of the server."""

import gzip
import os
import subprocess
import urllib.request

import pytest
from bleepstore.cli.main import main
from bleepstore.interprocess import system

from tests.modes.windows.store import COMMAND, CTRL_C, Store, press, run
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.usefixtures("one_plugin_search")
KEY = "zażółć/猫 é.txt"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    settings = {"BLEEPSTORE_BUCKET_LOGGING_INTERVAL": "1s"}
    with Store(tmp_path_factory.mktemp("clients") / "my dąta") as store:
        store.start("--bucket", "photos", env={**os.environ, **settings})
        store.s3.put_object(Bucket="photos", Key=KEY, Body=b"a\r\nb\n")
        store.at = ("--endpoint", store.ready["endpoint"])
        yield store


@pytest.fixture
def call(server, capsys):
    """Runs a command in this process, and returns its output."""

    def call(*words):
        code = main([*words, *server.at])
        output, errors = capsys.readouterr()
        assert code == 0, output + errors
        return output

    return call


def start_trace(server):
    """The process is Python itself, not the launcher of a virtual environment, and it gets Ctrl-C."""
    options = {
        **system.own_python(),
        "creationflags": 0,
        "stdout": subprocess.PIPE,
        "stderr": subprocess.PIPE,
    }
    trace = subprocess.Popen([*COMMAND, "trace", *server.at], **options)
    assert b"waiting for requests" in trace.stderr.readline()
    return trace


def test_commands_work(server, call):
    server.s3.create_bucket(Bucket="notes")
    server.s3.put_object(Bucket="notes", Key=KEY, Body=b"text")
    assert "photos" in call("admin", "usage")
    call("snapshot", "add", "notes", "monday")
    call("fork", "notes@monday", "trial")
    call("mv", f"s3://notes/{KEY}", "s3://notes/renamed")
    call("undo", "notes", "--snapshot", "monday")
    call("batch", "tag", "s3://trial/", "--add", "year=2026", "--yes")
    with urllib.request.urlopen(call("presign", f"s3://notes/{KEY}").strip()) as reply:
        assert reply.read() == b"text"


def test_time_before_1970_reaches_the_server(server, capsys):
    assert main(["undo", "photos", "--at", "1960-01-01T00:00", "--dry-run", *server.at]) == 2
    assert "Versioning is not enabled" in capsys.readouterr().err


def test_the_only_disk_is_listed(server, capsys):
    assert main(["disks", str(server.directory)]) == 0
    assert "objects" in capsys.readouterr().out


def test_redirected_output_is_utf8(server):
    def find(encoding):
        variables = {**os.environ, "PYTHONIOENCODING": encoding}
        return subprocess.check_output([*COMMAND, "find", "photos", *server.at], env=variables)

    assert find("").endswith(f"{KEY}\n".encode())
    assert "zażółć".encode("cp1250") in find("cp1250")


def test_new_keys_are_lines_for_powershell(call, monkeypatch):
    monkeypatch.delenv("MSYSTEM", raising=False)
    assert "\n$env:AWS_ACCESS_KEY_ID='" in call("user", "add", "kim", "--rights", "read-only:photos")
    monkeypatch.setenv("MSYSTEM", "MINGW64")
    assert "\nexport AWS_ACCESS_KEY_ID=" in call("user", "key", "kim")


def test_question_without_input_names_its_option(server, call):
    call("snapshot", "add", "photos", "asked")
    words = ("snapshot", "remove", "photos", "asked", *server.at)
    assert "--yes" in run(*words, code=2, input=None, stdin=subprocess.DEVNULL).stderr


def test_ctrl_c_stops_trace(server):
    with start_trace(server) as trace:
        press(CTRL_C, trace.pid)
        assert trace.wait(5) == 130
        assert not trace.stderr.read()


def test_closed_pipe_ends_commands_without_an_error(server):
    find = [*COMMAND, "find", "photos", *server.at]
    with (
        start_trace(server) as trace,
        subprocess.Popen(find, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as finding,
    ):
        for process in (finding, trace):
            process.stdout.close()
            assert process.wait(PATIENCE) == 0
            assert process.stderr.read() == b""


def test_lock_can_end_after_the_year_3000(server, call):
    """The calendar of Windows ends there, so boto3 cannot send this date."""
    server.s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    server.s3.put_object(Bucket="locked", Key="a")
    call("batch", "retention", "s3://locked", "--mode", "GOVERNANCE", "--until", "9999-12-30T00:00Z", "--yes")
    with urllib.request.urlopen(call("presign", "s3://locked/a").strip()) as reply:
        assert reply.headers["x-amz-object-lock-retain-until-date"].startswith("9999-12-30T00:00:00")


def bodies(s3, bucket, ending=""):
    keys = (entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket).get("Contents", ()))
    return [s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys if key.endswith(ending)]


def test_inventory_is_written(server, call):
    server.s3.create_bucket(Bucket="reports")
    configuration = {
        "Id": "all",
        "IsEnabled": False,
        "IncludedObjectVersions": "Current",
        "Schedule": {"Frequency": "Daily"},
        "Destination": {"S3BucketDestination": {"Bucket": "arn:aws:s3:::reports", "Format": "CSV"}},
    }
    server.s3.put_bucket_inventory_configuration(
        Bucket="photos", Id="all", InventoryConfiguration=configuration
    )
    call("admin", "inventory", "run", "photos", "all")
    assert gzip.decompress(bodies(server.s3, "reports", ".csv.gz")[0]).startswith(b'"photos","za%C5%BC')
    assert not [*server.directory.glob("inventory*")]


def test_access_log_is_delivered(server):
    s3 = server.s3
    for name in ("logged", "logs"):
        s3.create_bucket(Bucket=name)
    target = {"TargetBucket": "logs", "TargetPrefix": ""}
    s3.put_bucket_logging(Bucket="logged", BucketLoggingStatus={"LoggingEnabled": target})
    wait_for(lambda: s3.list_objects_v2(Bucket="logged") and len(bodies(s3, "logs")) > 1)


def test_import_and_export_work_with_a_server(server, call, store, monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", server.ready["access_key"])
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", server.ready["secret_key"])
    server.s3.create_bucket(Bucket="returned")
    call("import", str(store.directory), "s3://photos")
    call("export", str(store.directory), "s3://returned")
    assert bodies(server.s3, "returned") == [b"a\r\nb\n"]
