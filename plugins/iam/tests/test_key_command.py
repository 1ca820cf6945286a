"""``bleepstore user add`` and ``user key`` with chosen keys, expiry and policy."""

import json
import os
import pty
import subprocess
import sys
from datetime import UTC, datetime, timedelta

import pytest
from bleepstore.terminal import format_time

from tests.support.accounts import FIRST
from tests.support.iam_policies import allow, policy
from tests.support.printed_keys import exported, pair_in, sign_as
from tests.support.query_calls import KeyPair, outcome
from tests.support.waiting import wait_for

SECRET = "s3cr3t/with+ü and $'"


def listed(run, name):
    return next(user for user in json.loads(run("list", "--json")[1]) if user["name"] == name)


def signs(connect, access_key, secret_key=SECRET):
    return not outcome(connect("sts", KeyPair("", access_key, secret_key)).get_caller_identity)


@pytest.mark.parametrize(
    "content",
    [
        SECRET.encode(),
        f"{SECRET}\n\n".encode(),
        f"{SECRET}\r\n".encode("utf-8-sig"),
        f"{SECRET}\r\n".encode("utf-16"),
        f"{SECRET} \r\n".encode(),
    ],
    ids=["plain", "line feeds", "Notepad", "PowerShell", "cmd"],
)
def test_secret_from_standard_input_signs_and_is_not_printed(run, connect, name, content):
    code, output, error = run("add", name, "--access-key", name, stdin=content)
    assert code == 0
    assert signs(connect, name)
    assert set(exported(output)) == {"AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID"}
    assert "s3cr3t" not in output + error


def test_further_keys_have_secrets_from_a_file_a_variable_or_the_server(
    run, connect, name, tmp_path, monkeypatch
):
    run("add", name)
    (tmp_path / "secret").write_text(f"{SECRET}\n", "utf-16")
    monkeypatch.setenv("OLD_SECRET", SECRET)
    assert run("key", name, "--access-key", f"{name}-1", "--secret-file", str(tmp_path / "secret"))[0] == 0
    printed = json.loads(run("key", name, "--secret-env", "OLD_SECRET", "--json")[1])
    generated = pair_in(run("key", name, "--access-key", f"{name}-3", "--generate-secret")[1])
    assert signs(connect, f"{name}-1")
    assert signs(connect, printed["access_key"])
    assert printed["secret_key"] is None
    assert signs(connect, f"{name}-3", generated.secret_key)


@pytest.mark.usefixtures("run")
def test_secret_is_typed_without_echo(connect, name):
    terminal, device = pty.openpty()
    command = [sys.executable, "-m", "bleepstore", "user", "add", name, "--access-key", name]
    streams = {"stdin": device, "stdout": device, "stderr": device}
    with subprocess.Popen(command, start_new_session=True, **streams) as process:
        shown = b""
        while b"Secret key: " not in shown:
            shown += os.read(terminal, 4096)
        os.write(terminal, b"typed-secret\n")
        assert process.wait(60) == 0
    shown += os.read(terminal, 4096)
    os.close(device)
    os.close(terminal)
    assert b"typed-secret" not in shown
    assert signs(connect, name, "typed-secret")


@pytest.mark.parametrize(
    ("options", "stdin", "cause"),
    [
        (["--access-key", "new"], b"s3cr3t", "standard input: the secret key must have 8 to 256 characters"),
        (["--access-key", "new"], b"", "standard input is empty"),
        (["--access-key", "new"], b"s3cr3t-one\ns3cr3t-two\n", "must be one line"),
        (["--access-key", "new"], b"s3cr3t-\xfc\xfc", "neither UTF-8 nor UTF-16"),
        (["--access-key", "a/b"], b"s3cr3t-one", "Signature Version 4 does not allow"),
        (["--access-key", FIRST.access_key], b"s3cr3t-one", "EntityAlreadyExists"),
        (["--access-key", "new", "--secret-key", "s3cr3t-one"], b"", "can see arguments"),
        (["--access-key", "new", "--secret=s3cr3t-one"], b"", "can see arguments"),
        (["--secret-env", "s3cr3t-one"], b"", "is not set"),
        (["--secret-file", "no-such-file"], b"", "no-such-file: No such file"),
        (["--expires", "2020-01-01"], b"", "must be in the future"),
        (["--expires", "soon"], b"", "is not a time"),
    ],
)
def test_refused_key_leaves_no_user(run, iam, name, options, stdin, cause):
    code, output, error = run("add", name, "--rights", "read-only,admin:lake/raw/", *options, stdin=stdin)
    assert code == 2
    assert output == ""
    assert cause in error
    assert "s3cr3t" not in error
    assert outcome(iam.get_user, UserName=name) == "404 NoSuchEntity"


def test_secret_after_the_name_is_refused_and_not_shown(run, name):
    code, _, error = run("add", name, "s3cr3t-one")
    assert code == 2
    assert "can see arguments" in error
    assert "s3cr3t" not in error


def test_refusal_leaves_existing_users_unchanged(run, connect, name):
    run("add", name, "--access-key", name, "--rights", "read-only", stdin=SECRET.encode())
    before = listed(run, name)
    for action, user in (("add", name), ("add", f"{name}-2"), ("key", name)):
        assert "EntityAlreadyExists" in run(action, user, "--access-key", name, stdin=b"another-secret")[2]
    assert "--expires applies only to a new key" in run("key", name, "--disable", name, "--expires", "1d")[2]
    assert listed(run, name) == before
    assert signs(connect, name)


def test_lines_are_quoted_and_unset_the_token_of_the_shell(run, name, monkeypatch):
    monkeypatch.setenv("AWS_SESSION_TOKEN", "of-an-earlier-session")
    access_key = f"{name};$x'`y`"
    output = run("add", name, "--access-key", access_key, "--generate-secret")[1]
    script = output + 'echo "$AWS_ACCESS_KEY_ID ${AWS_SESSION_TOKEN-unset}"'
    assert subprocess.check_output(["/bin/sh", "-c", script], text=True) == f"{access_key} unset\n"


def test_json_has_the_keys(run, server, connect, name):
    printed = json.loads(run("add", name, "--json", "--expires", "2099-01-31T12:00+01:00")[1])
    assert signs(connect, printed.pop("access_key"), printed.pop("secret_key"))
    expires = "2099-01-31T11:00:00Z"
    assert printed == {"name": name, "endpoint": server.url, "session_token": None, "expires": expires}


def test_missing_rights_and_missing_bucket_are_noted(run, name, bucket):
    assert "has no permissions" in run("add", name)[2]
    code, _, error = run("add", f"{name}-2", "--rights", f"admin:{bucket}/*,read-only:{name}/raw/")
    assert code == 0
    assert f"the bucket {name} does not exist" in error
    assert f"{bucket}/*: * is part of the folder's name" in error
    assert f"the bucket {bucket}" not in error
    assert "has no permissions" not in error


@pytest.mark.full
def test_third_key_is_created(run, connect, name):
    run("add", name)
    run("key", name)
    third = pair_in(run("key", name)[1])
    assert signs(connect, third.access_key, third.secret_key)
    assert len(listed(run, name)["keys"]) == 3


def test_plain_key_needs_only_the_permission_of_aws(run, new_user, monkeypatch):
    pair = new_user(allow("iam:CreateAccessKey"))
    sign_as(monkeypatch, pair)
    assert run("key", pair.user)[0] == 0
    code, _, error = run("key", pair.user)
    assert code == 2
    assert "LimitExceeded" in error
    assert "iam:AddAccessKey" in error


def test_key_has_only_its_rights_until_it_expires(run, connect, name, bucket):
    run("add", name, "--rights", "read-write")
    pair = pair_in(run("key", name, "--rights", f"read-only:{bucket}/private", "--expires", "2d")[1])
    user = connect("s3", pair)
    assert not outcome(user.get_object, Bucket=bucket, Key="private/b")
    assert outcome(user.get_object, Bucket=bucket, Key="a") == "403 AccessDenied"
    limits = listed(run, name)["key_limits"][pair.access_key]
    remaining = datetime.fromisoformat(limits["expires"]) - datetime.now(UTC)
    assert timedelta(hours=47) < remaining <= timedelta(hours=48)
    assert limits["expired"] is False
    assert limits["rights"] == [f"read-only:{bucket}/private/"]
    end = format_time(limits["expires"])
    shown = f"{pair.access_key} (expires {end}; limited to read-only:{bucket}/private/)"
    assert shown in run("list")[1]


@pytest.mark.full
def test_key_has_the_policy_of_a_file(run, connect, name, bucket, tmp_path):
    run("add", name, "--rights", "read-write")
    file = tmp_path / "policy.json"
    document = policy(allow("s3:GetObject", f"{bucket}/a"))
    file.write_text("{")
    assert "policy.json is not a valid JSON policy" in run("key", name, "--policy", str(file))[2]
    file.write_text(f"\r\n{document}\r\n", "utf-16")
    pair = pair_in(run("key", name, "--policy", str(file))[1])
    assert outcome(connect("s3", pair).get_object, Bucket=bucket, Key="private/b") == "403 AccessDenied"
    assert listed(run, name)["key_limits"] == {pair.access_key: {"policy": json.loads(document)}}
    assert f"{pair.access_key} (limited to its policy)" in run("list")[1]


@pytest.mark.full
def test_expired_key_is_listed_and_explained(run, connect, name, bucket):
    # A slow machine can miss a short expiry. The server then refuses it.
    outputs = (run("add", name, "--expires", duration)[1] for duration in ("2s", "8s", "30s"))
    pair = pair_in(next(filter(None, outputs)))
    wait_for(lambda: not signs(connect, pair.access_key, pair.secret_key))
    assert f"{pair.access_key} (expired 20" in run("list")[1]
    explained = run("explain", pair.access_key, "GetObject", f"s3://{bucket}/a", command="admin")
    assert explained[0] == 1
    (verdict,) = explained[1].splitlines()
    assert verdict.startswith("denied: ")
    assert f"key {pair.access_key}" in verdict
    assert f"user {name}" in verdict
    assert "expired" in verdict
