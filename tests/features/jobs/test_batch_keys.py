"""``bleepstore batch --keys``, and the operation AddJobTasks that it uses."""

import io
import json
import re
import sys
from urllib.parse import parse_qsl

import pytest
from bleepstore.cli.main import main
from bleepstore.client import jobs as job_calls
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.metadata.job_records import MAX_UPLOAD_LINES, UPLOADED
from bleepstore.secret import Secret

from tests.support.accounts import FIRST, Account
from tests.support.commands import run
from tests.support.jobs import ACCOUNT, NO_REPORT, TAGGING, arn, generated, job_server
from tests.support.server import boto3_session

LITERAL = ["a+b.txt", "100%", "%41", 'x,"y"', " spaced ", "ü/日本\u2028"]
LOOK_ALIKES = ["A", "a b.txt", "spaced"]
MANIFEST = {"Spec": {"Format": UPLOADED}, "Location": {"ObjectArn": arn("unused/a"), "ETag": "none"}}
FAST_CLOCK = """
import os, time
from bleepstore_features.jobs import preparation as job_preparation
job_preparation.monotonic = lambda: time.monotonic() * (1000 if os.path.exists({path!r}) else 1)
"""


@pytest.fixture
def batch(server, monkeypatch, capsys):
    """Runs the command with ``--keys`` and these bytes as standard input. Returns exit code and output."""

    def batch(data, *words, file="-", account=FIRST):
        monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", account.access_key)
        monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", account.secret_key)
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))
        code = main(["batch", *words, "--keys", file, "--endpoint", server.url])
        return code, "".join(capsys.readouterr())

    return batch


def keys_of(server, bucket):
    return [entry["Key"] for entry in server.s3.list_objects_v2(Bucket=bucket).get("Contents", [])]


def new_user(server, name, *actions):
    iam = boto3_session().client(
        "iam",
        endpoint_url=server.url,
        region_name=server.region,
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )
    policy = {"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}}
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=json.dumps(policy))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    iam.close()
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def add_tasks(server, job, query, body, account=FIRST):
    connection = BlockingClient(server.url, account.access_key, Secret(account.secret_key), server.region)
    try:
        parameters = dict(parse_qsl(query, keep_blank_values=True))
        connection.request(
            "POST", f"/v20180820/jobs/{job}/tasks", parameters, {"x-amz-account-id": ACCOUNT}, body
        )
        return 200
    except Refusal as error:
        return error.status
    finally:
        connection.close()


@pytest.mark.parametrize(
    ("encoding", "end"),
    [
        pytest.param("utf-8", "\n", marks=pytest.mark.full),
        ("utf-8-sig", "\r\n"),
        pytest.param("utf-16", "\r\n", marks=pytest.mark.full),
    ],
)
def test_delete_with_keys_deletes_exactly_the_literal_keys(
    server, batch, tmp_path, monkeypatch, encoding, end
):
    monkeypatch.setattr(job_calls, "MAX_UPLOAD_LINES", 3)
    bucket = server.bucket(*LITERAL, *LOOK_ALIKES)
    file = tmp_path / "keys.txt"
    file.write_bytes(end.join([*LITERAL, "", LITERAL[0]]).encode(encoding))
    code, output = batch(b"", "delete", f"s3://{bucket}", "--yes", file=str(file))
    assert code == 0, output
    assert "6 of 6 objects succeeded" in output, output
    assert keys_of(server, bucket) == LOOK_ALIKES


def test_keys_need_no_right_to_write_or_list_and_leave_no_version(server, batch):
    bucket = server.bucket("a+b", versions=True)
    user = new_user(server, "tagger", "s3:*Job", "s3:UpdateJobStatus", "s3:PutObjectTagging")
    code, output = batch(b"a+b\nmissing\n", "tag", f"s3://{bucket}", "--set", "a=b", account=user)
    assert code == 1, output
    assert "1 of 2 objects succeeded, 1 failed" in output, output
    assert server.tags(bucket, "a+b") == {"a": "b"}
    assert len(server.s3.list_object_versions(Bucket=bucket)["Versions"]) == 1


@pytest.mark.full
def test_dry_run_lists_keys_that_need_several_requests(server, batch):
    keys = [f"{number:04}{'ü' * 500}" for number in range(400)]
    code, output = batch("\n".join(keys).encode(), "delete", "s3://any", "--dry-run", "--json")
    assert code == 0
    assert [task["key"] for task in json.loads(output)["objects"]] == keys


@pytest.mark.parametrize(
    ("data", "words", "message"),
    [
        (b"a\n\xfc\n", ["s3://any", "--yes"], "standard input, line 2: .*not UTF-8"),
        (b"a\0b\0", ["s3://any", "--yes"], "line 1: .*NUL"),
        (b"a\n" + b"k" * 1025, ["s3://any", "--yes"], "line 2: .*1,024 bytes"),
        (b"\n", ["s3://any", "--yes"], "no lines"),
        (b"a\nyes\n", ["s3://any"], "confirm with --yes"),
        (b"a", ["s3://any/prefix", "--yes"], "without a prefix"),
        (b"a", ["--yes"], "--keys needs the bucket"),
        (b"a", ["s3://any", "--suffix", "b", "--yes"], "--suffix cannot filter --keys"),
    ],
)
def test_invalid_keys_or_options_are_refused(batch, data, words, message):
    code, output = batch(data, "delete", *words)
    assert code != 0, output
    assert re.search(message, output), output


def test_only_the_creator_adds_tasks_in_order_and_before_the_confirmation(server):
    job = server.jobs.create(TAGGING, {"Manifest": MANIFEST}, ConfirmationRequired=True, Report=NO_REPORT)
    server.jobs.wait(job, "Preparing")
    assert add_tasks(server, job, "after=0", b"any,a\n", new_user(server, "other", "*")) == 403
    assert add_tasks(server, job, "after=0", b"any,a\n" * (MAX_UPLOAD_LINES + 1)) == 400
    assert [add_tasks(server, job, "after=0", b"any,a\n") for _ in range(2)] == [200, 400]
    assert add_tasks(server, job, "after=1&last=", b"any,b\n") == 200
    assert add_tasks(server, job, "after=2&last=", b"any,c\n") == 400
    described = server.jobs.describe(job)
    assert described["Status"] == "Suspended"
    assert described["ProgressSummary"]["TotalNumberOfTasks"] == 2


@pytest.mark.full
def test_upload_fails_if_it_stalls_or_exceeds_the_limit_of_the_account(tmp_path):
    server = job_server(tmp_path)
    server.prelude = FAST_CLOCK.format(path=str(tmp_path / "hurry"))
    try:
        server.start()
        run("admin", "quota", "--account", FIRST.access_key, "--size", "1MiB", "--endpoint", server.url)
        large = server.jobs.create(TAGGING, {"Manifest": MANIFEST})
        server.jobs.wait(large, "Preparing")
        assert add_tasks(server, large, "after=0&last=", b"any,a\n" * 5000) == 400
        assert server.jobs.wait(large)["FailureReasons"][0]["FailureCode"] == "TaskStorageExceeded"
        (tmp_path / "hurry").touch()
        stalled = server.jobs.create(TAGGING, {"Manifest": MANIFEST})
        assert server.jobs.outcomes(TAGGING, generated(server.bucket("a"))) == {"a": ""}
        assert "upload stalled" in server.jobs.wait(stalled)["FailureReasons"][0]["FailureReason"]
    finally:
        server.kill()


@pytest.mark.parametrize("data", [b"b\na \n", b"b\n a\n", b"b\na\rc\r"])
def test_key_with_white_space_is_used_literally_with_a_note(server, batch, data):
    bucket = server.bucket("a", "b")
    code, output = batch(data, "delete", f"s3://{bucket}", "--yes")
    assert code == 1
    assert "standard input, line 2:" in output
    assert "trailing spaces" in output
    assert keys_of(server, bucket) == ["a"]
