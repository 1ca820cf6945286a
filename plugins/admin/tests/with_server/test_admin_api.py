"""The admin API of a server with two processes, its permissions, and its client on the command line."""

import json
from datetime import datetime

import pytest
from bleepstore.cli.main import main
from bleepstore.terminal import format_time
from botocore.exceptions import ClientError

from tests.support.emulators.faulty_http import closed_port
from tests.support.iam_policies import allow
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire


@pytest.fixture
def admin(server, capsys, monkeypatch):
    """``admin(ACTION, ...)``: what ``bleepstore admin`` prints."""
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)

    def admin(*arguments: str) -> str:
        assert main(("admin", *arguments)) == 0
        return capsys.readouterr().out

    return admin


def test_server_command_lists_all_processes(admin):
    found = json.loads(admin("server", "--json"))
    assert len({process["pid"] for process in found["processes"]}) == 2
    text = admin("server")
    assert found["version"] in text
    assert all(str(process["pid"]) in text for process in found["processes"])


def test_users_may_make_the_calls_that_their_policies_allow(server, new_user):
    path = "/_bleepstore/v1/server"
    for statement, status in (
        (allow("bleepstore:Get*"), 200),
        (allow("bleepstore:GetUsage"), 403),
        (allow("s3:*"), 403),
    ):
        wire = Wire(server, new_user(statement))
        assert wire.ask("GET", path, b"").status == status


def test_wrong_address_is_reported_in_one_line(admin, monkeypatch, capsys):
    with closed_port() as port:
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{port}")
        assert main(("admin", "server")) == 2
    assert capsys.readouterr().err.count("\n") == 1


def test_unfinished_uploads_are_listed_and_aborted(admin, s3, bucket):
    upload = s3.create_multipart_upload(Bucket=bucket, Key="dir/\x1b[31m \u00e9")["UploadId"]
    s3.upload_part(Bucket=bucket, Key="dir/\x1b[31m \u00e9", UploadId=upload, PartNumber=1, Body=b"12345")
    (found,) = json.loads(admin("uploads", bucket, "--json"))["uploads"]
    assert found["id"] == upload
    assert found["parts"] == 1
    assert found["bytes"] == 5
    assert "\x1b" not in admin("uploads")
    assert upload in admin("uploads", bucket, "--abort", upload)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_quota_command_accepts_units_and_keeps_other_quotas(admin, bucket):
    admin("quota", bucket, "--size", "1KiB")
    found = json.loads(admin("quota", bucket, "--objects", "5", "--json"))
    assert found["max_bytes"] == 1024
    assert found["max_objects"] == 5
    assert "1.0 KiB, 5 objects" in admin("usage")
    assert json.loads(admin("quota", bucket, "--size", "none", "--json"))["max_bytes"] is None


def test_deleted_objects_are_kept_and_lifecycle_calls_leave_the_setting(admin, s3, bucket, capsys):
    assert "not kept" in admin("keep-deleted", bucket)
    assert admin("keep-deleted", bucket, "1d").endswith("kept for 1 day\n")
    s3.put_object(Bucket=bucket, Key="cat", Body=b"meow")
    marker = s3.delete_object(Bucket=bucket, Key="cat")["VersionId"]
    with pytest.raises(ClientError, match="NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    s3.delete_bucket_lifecycle(Bucket=bucket)
    assert json.loads(admin("keep-deleted", bucket, "--json")) == {"days": 1, "versioning": "Enabled"}
    assert main(("lifecycle", bucket, "--days", "3", "--json")) == 0
    (due,) = json.loads(capsys.readouterr().out)["due"]
    assert due["rule"] == "keep_deleted"
    assert due["action"] == "remove-version"
    assert due["first"] == ["cat"]
    s3.delete_object(Bucket=bucket, Key="cat", VersionId=marker)
    assert s3.get_object(Bucket=bucket, Key="cat")["Body"].read() == b"meow"
    assert main(("lifecycle", bucket, "cat")) == 0
    assert "only to deleted" in capsys.readouterr().out
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Suspended"})
    assert "versioning is suspended" in admin("keep-deleted", bucket)
    assert "not kept" in admin("keep-deleted", bucket, "off")


def test_user_keeps_deleted_objects_with_the_rights_for_versioning_and_lifecycle_rules(
    server, new_user, bucket
):
    path = f"/_bleepstore/v1/buckets/{bucket}"
    rules = "s3:*LifecycleConfiguration"
    versioning = "s3:*Versioning"
    for actions, status in (([rules], 403), ([versioning], 403), ([rules, versioning, "s3:ListBucket"], 200)):
        wire = Wire(server, new_user(allow(actions)))
        assert wire.ask("PUT", f"{path}/keep-deleted", b'{"days": 7}').status == status
    allowed = json.loads(wire.ask("GET", f"{path}/rights", b"").body)["actions"]
    assert sorted(allowed) == ["s3:PutBucketVersioning", "s3:PutLifecycleConfiguration"]


def test_user_who_may_only_write_gets_its_rights_for_that_folder_alone(server, new_user, bucket):
    path = f"/_bleepstore/v1/buckets/{bucket}"
    wire = Wire(server, new_user(allow("s3:PutObject", f"{bucket}/inbox/*")))
    assert json.loads(wire.ask("GET", f"{path}/rights?prefix=inbox%2F", b"").body)["actions"] == [
        "s3:PutObject"
    ]
    for refused in ("rights", "rights?prefix=other%2F", "find?prefix=inbox%2F&text=a"):
        assert wire.ask("GET", f"{path}/{refused}", b"").status == 403


@pytest.mark.parametrize("time", ["30", "36h", "0d", "36501d", "never"])
def test_invalid_time_to_keep_deleted_objects_is_refused(admin, bucket, capsys, time):
    assert main(("admin", "keep-deleted", bucket, time)) == 2
    assert "such as 10s, 5m or 1d" in (message := capsys.readouterr().err) or "1d to 36500d" in message
    assert "not kept" in admin("keep-deleted", bucket)


def test_request_stream_has_requests_to_all_processes(server, admin, bucket):
    client = Wire(server)
    begin = json.loads(client.ask("GET", "/_bleepstore/v1/requests", b"").body)["after"]
    for number in range(40):  # separate connections, so that both processes get requests
        client.ask("GET", f"/{bucket}/key%0A{number}", b"")
    seen = []

    def has_read_all():
        nonlocal begin
        page = json.loads(client.ask("GET", f"/_bleepstore/v1/requests?after={begin}&wait=5", b"").body)
        assert not page["missed"]
        seen.extend(one for one in page["requests"] if one["key"].startswith("key\n"))
        begin = page["after"]
        return len(seen) >= 40

    wait_for(has_read_all, lambda: seen)
    assert sorted(one["key"] for one in seen) == sorted(f"key\n{number}" for number in range(40))
    assert {(one["status"], one["error"], one["user"]) for one in seen} == {(404, "NoSuchKey", "bleepstore")}


def test_last_requests_are_shown_without_waiting_for_new_ones(server, admin, s3, bucket):
    admin("requests", "--bucket", bucket)  # until somebody looks, the server records only a sample
    for number in range(5):
        s3.put_object(Bucket=bucket, Key=f"last/{number}", Body=b"")
    wait_for(lambda: "last/4" in admin("requests", "--bucket", bucket))
    shown = admin("requests", "--bucket", bucket, "--last", "2").splitlines()
    assert [line.split()[5] for line in shown] == [f"{bucket}/last/3", f"{bucket}/last/4"]
    datetime.fromisoformat(" ".join(shown[0].split()[:2]))
    (one,) = map(json.loads, admin("requests", "--bucket", bucket, "-n", "1", "--json").splitlines())
    assert one["key"] == "last/4"
    assert one["status"] == 200
    assert admin("requests", "--bucket", bucket, "--errors") == ""


def test_log_level_changes_in_all_processes(server, admin):
    level = "/_bleepstore/v1/log-level"
    assert admin("log-level", "debug") == "debug\n"

    def answered_level():
        return json.loads(Wire(server).ask("GET", level, b"").body)["level"]

    wait_for(lambda: all(answered_level() == "debug" for _ in range(20)))  # by either process
    assert admin("log-level", "info") == "info\n"


def test_tasks_command_lists_tasks_of_all_processes(server, admin):
    def garbage_has_run():
        tasks = json.loads(admin("tasks", "--json"))["tasks"]
        return any(task["name"] == "garbage" and "last round" in task["text"] for task in tasks)

    wait_for(garbage_has_run)
    found = [json.loads(Wire(server).ask("GET", "/_bleepstore/v1/tasks", b"").body) for _ in range(20)]
    assert all("garbage" in {task["name"] for task in one["tasks"]} for one in found)


def test_lifecycle_command_explains_removed_and_kept_objects(admin, s3, bucket, capsys):
    rule = {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"}, "Expiration": {"Days": 5}}
    off = {"ID": "off", "Status": "Disabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule, off]})
    for key in ("logs/a", "logs/b", "other"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"12345")

    def lifecycle(*arguments: str) -> str:
        assert main(("lifecycle", bucket, *arguments)) == 0
        return capsys.readouterr().out

    assert "nothing to delete" in lifecycle()
    (due,) = json.loads(lifecycle("--days", "9", "--json"))["due"]
    assert due == {"rule": "logs", "action": "expire", "count": 2, "bytes": 10, "first": ["logs/a", "logs/b"]}
    assert "logs/a, logs/b" in lifecycle("--days", "9")
    tried = json.loads(lifecycle("--days", "2", "--disabled", "--json"))["due"]
    assert [one["rule"] for one in tried] == ["off"]
    text = lifecycle("other")
    for part in ("latest version null", "stays", "the key must begin with 'logs/'", "is disabled"):
        assert part in text
    assert "removes it at" in lifecycle("logs/b")
    assert main(("lifecycle", bucket, "log")) == 2
    assert "NoSuchKey" in capsys.readouterr().err


def test_analytics_command_writes_the_exports(admin, s3, bucket, capsys):
    command = ("admin", "analytics", "run", bucket)
    assert main(command) == 2
    assert "has no analytics configuration with a DataExport" in capsys.readouterr().err
    s3.put_object(Bucket=bucket, Key="new/a", Body=b"12345")
    target = f"{bucket}-reports"
    s3.create_bucket(Bucket=target)
    for name, destination in (("all", bucket), ("lost", target)):
        to = {"Format": "CSV", "Bucket": f"arn:aws:s3:::{destination}"}
        export = {"OutputSchemaVersion": "V_1", "Destination": {"S3BucketDestination": to}}
        configuration = {"Id": name, "StorageClassAnalysis": {"DataExport": export}}
        configuration["Filter"] = {"Prefix": "new/"}
        s3.put_bucket_analytics_configuration(Bucket=bucket, Id=name, AnalyticsConfiguration=configuration)
    (written, _) = json.loads(admin("analytics", "run", bucket, "--json"))["exports"]
    assert written["objects"] == 1
    assert written["bytes"] == 5
    assert written["problem"] == ""
    text = s3.get_object(Bucket=bucket, Key=written["key"])["Body"].read().decode()
    assert ",all,prefix=new/,STANDARD,ALL,1,,0.000005," in text
    s3.delete_object(Bucket=target, Key=f"{bucket}/lost/storage-class-analysis.csv")
    s3.delete_bucket(Bucket=target)
    assert main(command) == 2
    assert f"the destination bucket {target} does not exist" in capsys.readouterr().out


def test_lifecycle_command_names_the_lock_that_keeps_a_version(admin, s3, bucket, capsys):
    locked = f"{bucket}-locked"
    s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
    rule = {
        "ID": "old",
        "Status": "Enabled",
        "Filter": {},
        "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
    }
    s3.put_bucket_lifecycle_configuration(Bucket=locked, LifecycleConfiguration={"Rules": [rule]})
    retention = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": "2099-01-01T00:00:00Z"}
    s3.put_object(Bucket=locked, Key="k", Body=b"1", ObjectLockLegalHoldStatus="ON", **retention)
    s3.put_object(Bucket=locked, Key="k", Body=b"2")
    assert main(("lifecycle", locked, "k")) == 0
    text = capsys.readouterr().out
    assert text.count("object lock") == 1
    until = format_time("2099-01-01T00:00:00Z")
    words = " ".join(text.split())
    assert f"until {until}" in words
    assert "legal hold ends" in words


def test_new_rule_removes_objects_within_seconds_and_is_counted(server, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"")
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Date": "2020-01-01"}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    wait_for(lambda: "Contents" not in s3.list_objects_v2(Bucket=bucket))
    counted = 'bleepstore_lifecycle_actions_total{action="expire"}'
    wait_for(lambda: counted in Wire(server).ask("GET", "/_bleepstore/metrics", b"").body.decode())
