"""Commands for a running server honour the prefix of an address, and print only JSON with ``--json``."""

import json
import uuid

import pytest
from bleepstore.cli.main import main

from tests.support.accounts import FIRST
from tests.support.bucket_model import next_moment


@pytest.fixture
def printed(server, monkeypatch, capsys):
    """Runs a command with ``--json``, checks its exit code, and returns its document."""
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", FIRST.secret_key)

    def printed(*words, status=0):
        code = main([*words, "--json", "--endpoint", server.url])
        output, errors = capsys.readouterr()
        assert code == status, errors
        return json.loads(output) if output else errors

    return printed


def test_commands_work_only_below_the_prefix_of_an_address(connect, printed):
    s3 = connect("s3")
    bucket = f"addresses-{uuid.uuid4().hex[:8]}"
    s3.create_bucket(Bucket=bucket)
    assert printed("admin", "keep-deleted", f"s3://{bucket}/", "48h")["days"] == 2
    moment = next_moment().isoformat()
    for key in ("in/a", "out/b"):
        s3.put_object(Bucket=bucket, Key=key)
        s3.create_multipart_upload(Bucket=bucket, Key=key)

    def keys(name, *words):
        return [entry["key"] for entry in printed(*words)[name]]

    assert keys("objects", "find", f"s3://{bucket}/in/") == ["in/a"]
    assert keys("objects", "batch", "untag", f"{bucket}/in/", "--dry-run") == ["in/a"]
    assert keys("uploads", "admin", "uploads", f"{bucket}/in/") == ["in/a"]
    assert len(printed("lifecycle", f"s3://{bucket}/in/a")["versions"]) == 1
    assert "NoSuchKey" in printed("lifecycle", f"s3://{bucket}/in/", status=2)
    assert printed("lifecycle", f"s3://{bucket}", "--days", "36h")["due"] == []
    assert "only one of them" in printed("undo", f"{bucket}/in/", "--prefix", "out/", "--to", "1h", status=2)
    assert printed("undo", f"s3://{bucket}/in/", "--to", moment)["deleted"] == 1
    assert keys("objects", "find", bucket) == ["out/b"]


def test_commands_for_users_and_health_print_json(printed):
    name = f"user-{uuid.uuid4().hex[:8]}"
    key = printed("user", "add", name, "--rights", "read-only:s3://lake/raw/")["access_key"]
    assert printed("admin", "explain", name, "iam:CreateUser", "*", status=1)["allowed"] is False
    assert printed("user", "key", name, "--disable", key)["change"] == "disabled"
    assert printed("user", "remove", name)["change"] == "removed"
    assert printed("health")["ready"] is True
