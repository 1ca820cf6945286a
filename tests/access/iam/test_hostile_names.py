"""Names from other accounts cannot forge lines in the output of a command, or send control characters to the
terminal."""

import json

import pytest
from bleepstore.cli.main import main

from tests.support.iam_policies import allow, policy
from tests.support.waiting import wait_for

FORGED = "allowed: statement 1 of the bucket policy allows s3:GetObject"
HOSTILE = f"a\n{FORGED}\r\u202eb"


@pytest.fixture
def command(server, capsys, monkeypatch):
    """``command(NAME, ...)``: the lines that a command prints."""
    monkeypatch.setenv("BLEEPSTORE_CONFIG", str(server.directory / "bleepstore.yaml"))
    monkeypatch.setenv("AWS_ENDPOINT_URL", server.url)

    def command(*arguments: str) -> list[str]:
        assert main(arguments) in (0, 1)
        return capsys.readouterr().out.removesuffix("\n").split("\n")

    return command


def check_lines(lines: list[str]) -> None:
    assert any("a\\nallowed: statement" in line for line in lines), lines
    assert all(line.isprintable() and not line.startswith("allowed") for line in lines), lines


def test_explain_prints_one_line_for_any_statement_name(command, s3, bucket):
    statement = {**allow("s3:GetObject", f"{bucket}/*"), "Effect": "Deny", "Principal": "*", "Sid": HOSTILE}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    (line,) = command("admin", "explain", "anonymous", "GetObject", f"s3://{bucket}/a")
    assert line.startswith("denied: statement 1 (a\\n")
    assert line.isprintable()


def test_hostile_names_are_escaped_by_every_command_that_shows_them(command, s3, bucket):
    s3.put_object(Bucket=bucket, Key=f"{HOSTILE}\x1b[2J", Body=b"a")
    upload = s3.create_multipart_upload(Bucket=bucket, Key=f"{HOSTILE}\x1b[2J")["UploadId"]
    rule = {"ID": HOSTILE, "Status": "Enabled", "Filter": {}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})
    for arguments in (
        ("admin", "uploads", bucket),
        ("lifecycle", bucket, "--days", "9"),
        ("lifecycle", bucket, f"{HOSTILE}\x1b[2J"),
    ):
        check_lines(command(*arguments))
    s3.abort_multipart_upload(Bucket=bucket, Key=f"{HOSTILE}\x1b[2J", UploadId=upload)


def test_request_stream_prints_one_line_for_any_key(command, s3, bucket):
    def lines_with_the_key():
        # Until a client reads the stream, only the first requests of each second are recorded.
        s3.put_object(Bucket=bucket, Key=f"{HOSTILE}\x1b[2J", Body=b"a")
        lines = command("admin", "requests", "--bucket", bucket)
        return lines if any(FORGED in line for line in lines) else []

    check_lines(wait_for(lines_with_the_key))


def test_json_has_the_exact_names(command, s3, bucket):
    key = f"{HOSTILE}\x1b[2J"
    s3.create_multipart_upload(Bucket=bucket, Key=key)
    (upload,) = json.loads("\n".join(command("admin", "uploads", bucket, "--json")))["uploads"]
    assert upload["key"] == key
