"""``bleepstore replication add`` offers versioning, and ``bleepstore replication remove`` removes rules."""

import io
import json
import os
import secrets
import sys

import pytest
from bleepstore.cli.main import main

from tests.support.accounts import FIRST
from tests.support.replication import replicating_server, target, versioned_bucket


@pytest.fixture(scope="module")
def source(server, tmp_path_factory):
    """A server whose target ``remote`` is a bucket without versioning on another server."""
    source = replicating_server(
        tmp_path_factory.mktemp("rules"), {"remote": target(server.url, plain_bucket(server))}
    )
    try:
        yield source.start()
    finally:
        source.kill()


@pytest.fixture
def replication(source, monkeypatch, capsys):
    """Runs the command with ``yes`` in a pipe, or with an answer on a terminal. Returns its output."""
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", FIRST.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", FIRST.secret_key)
    keyboard, terminal = os.openpty()

    def replication(*words, answer=None, status=0):
        monkeypatch.setattr(sys, "stdin", io.StringIO("yes\n") if answer is None else stdin)
        if answer is not None:
            keys.write(f"{answer}\n".encode())
        code = main(["replication", *words, "--endpoint", source.url])
        output, errors = capsys.readouterr()
        assert code == status, output + errors
        return json.loads(output) if "--json" in words else output + errors

    with os.fdopen(terminal) as stdin, os.fdopen(keyboard, "wb", buffering=0) as keys:
        yield replication


def plain_bucket(server, name=None):
    name = name or f"plain-{secrets.token_hex(4)}"
    server.s3.create_bucket(Bucket=name)
    return name


def versioning(server, *buckets):
    return [server.s3.get_bucket_versioning(Bucket=bucket).get("Status") for bucket in buckets]


def test_add_enables_versioning_only_after_an_answer_on_a_terminal(source, replication):
    buckets = plain_bucket(source), plain_bucket(source)
    assert "add --versioning" in replication("add", *buckets, status=2)
    assert "was not added" in replication("add", *buckets, answer="no", status=2)
    assert versioning(source, *buckets) == [None, None]
    assert f"Enable it for {buckets[0]} and {buckets[1]}?" in replication("add", *buckets, answer="yes")
    assert versioning(source, *buckets) == ["Enabled", "Enabled"]


def test_add_with_versioning_option_takes_addresses_and_prints_json(source, replication):
    bucket = versioned_bucket(source.s3)
    copy = plain_bucket(source)
    added = replication("add", f"s3://{bucket}/raw/", f"s3://{copy}", "--versioning", "--json")
    assert added["rule"] == f"to-{copy}"
    assert added["change"] == "added"
    assert added["versioning_enabled"] == [copy]
    (rule,) = source.s3.get_bucket_replication(Bucket=bucket)["ReplicationConfiguration"]["Rules"]
    assert rule["Filter"] == {"Prefix": "raw/"}
    assert "'raw/'" in replication("check", f"s3://{bucket}/raw/", "--target", f"s3://{copy}")


def test_add_with_missing_target_enables_no_versioning(source, replication):
    bucket = plain_bucket(source)
    assert "neither a bucket nor" in replication("add", bucket, "missing", "--versioning", status=2)
    assert versioning(source, bucket) == [None]


def test_add_leaves_a_bucket_with_the_name_of_a_remote_target_unchanged(source, replication):
    bucket = versioned_bucket(source.s3)
    namesake = plain_bucket(source, "remote")
    assert "must have versioning" in replication("add", bucket, namesake, "--versioning", status=2)
    assert versioning(source, namesake) == [None]


@pytest.mark.full
def test_remove_needs_one_matching_rule_and_a_confirmation(source, replication):
    bucket = versioned_bucket(source.s3)
    copy = versioned_bucket(source.s3)
    for prefix in ("", "a/", "b/", "c/"):
        replication("add", f"{bucket}/{prefix}", copy)

    def remove(*words):
        return replication("remove", *words, "--yes", "--json")["removed"]

    assert "--rule ID, or use --all" in replication("remove", bucket, copy, "--yes", status=2)
    assert "no rule matches" in replication("remove", f"{bucket}/a", "--all", "--yes", status=2)
    assert "no rule matches" in replication("remove", bucket, "other", "--all", "--yes", status=2)
    assert "confirm with --yes" in replication("remove", f"{bucket}/a/", status=2)
    assert "no rule was removed" in replication("remove", f"{bucket}/a/", answer="", status=1)
    assert f"removed the rule to-{copy}-2" in replication("remove", f"s3://{bucket}/a/", answer="y")
    assert remove(bucket, "--prefix", "") == [f"to-{copy}"]
    assert remove(bucket, "--rule", f"to-{copy}-4") == [f"to-{copy}-4"]
    assert remove(bucket, copy, "--all") == [f"to-{copy}-3"]
    assert "has no replication rules" in replication("remove", bucket, "--yes", status=2)
