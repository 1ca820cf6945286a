"""``bleepstore trace``, and the details and causes that it shares with ``admin requests``."""

import json
import signal
import subprocess
from argparse import ArgumentParser, Namespace
from contextlib import contextmanager, nullcontext
from types import SimpleNamespace

import httpx
import pytest
from bleepstore.client import transport
from bleepstore.terminal import CommandFailed
from bleepstore_admin.commands import requests_command
from botocore.exceptions import ClientError

from tests.support.accounts import FIRST
from tests.support.commands import command
from tests.support.iam_policies import allow
from tests.support.query_calls import KeyPair
from tests.support.shell import environment
from tests.support.waiting import wait_for


@contextmanager
def tracing(server, *options):
    """A process that writes into a pipe, from the moment at which it says that it waits."""
    line = [*command(), "trace", "--endpoint", server.url, "--config", str(server.configure()), *options]
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(
        line,
        env=environment(),
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # background jobs ignore it
        **pipes,
    ) as process:
        try:
            notice = process.stderr.readline()
            assert notice.startswith("bleepstore: waiting")
            assert server.url in notice
            assert "Ctrl-C" in notice
            yield process
        finally:
            process.kill()


def test_trace_writes_each_request_into_a_pipe_and_ends_with_ctrl_c(server, s3, bucket):
    with tracing(server, "--bucket", bucket, "--errors", "--json") as process:
        s3.put_object(Bucket=bucket, Key="stored")
        with pytest.raises(s3.exceptions.NoSuchKey):
            s3.get_object(Bucket=bucket, Key="missing\x1b[2J\u202e")
        line = process.stdout.readline()
        assert line.isascii() is True
        assert json.loads(line)["key"] == "missing\x1b[2J\u202e"
        process.send_signal(signal.SIGINT)
        assert (*process.communicate(), process.returncode) == ("", "", 130)


@pytest.mark.full
def test_trace_ends_without_a_further_request_if_the_pipe_is_closed(server, name):
    with tracing(server, "--bucket", name) as process:
        process.stdout.close()
        assert process.stderr.read() == ""
        assert process.wait() == 0


def follow(monkeypatch, replies, *, follows):
    """Run the command against these replies. A number is the status of a failure. Returns the positions."""
    positions = []

    def call(*_, after, **__):
        positions.append(after)
        if isinstance(reply := replies.pop(0), int):
            raise CommandFailed(f"status {reply}") from transport.ClientError(reply, "Failed", "")
        return {"requests": [{"id": each} for each in reply], "missed": False, "after": "0-9", "node": "n1"}

    server = SimpleNamespace(call=call, endpoint="URL")
    monkeypatch.setattr(requests_command, "admin_client", lambda _: nullcontext(server))
    monkeypatch.setattr(requests_command, "is_output_closed", lambda: False)
    requests_command.configure(parser := ArgumentParser(), follows=follows)
    with pytest.raises(CommandFailed):
        requests_command.run(parser.parse_args(["--json"] if follows else ["--follow", "--json"]))
    return positions


def test_only_trace_continues_after_a_restart_and_shows_no_request_twice(monkeypatch, capsys):
    assert follow(monkeypatch, ["a", 502, 503, "ab", "c", 403], follows=True) == [
        "",
        "0-9",
        "",
        "",
        "0-9",
        "0-9",
    ]
    out, err = capsys.readouterr()
    assert [json.loads(line)["id"] for line in out.splitlines()] == ["a", "b", "c"]
    assert err.count("waiting to reconnect") == 1
    assert "only the requests to node n1" in err
    assert follow(monkeypatch, [502], follows=True) == [""]
    assert follow(monkeypatch, ["a", 502], follows=False) == ["", "0-9"]


@pytest.fixture
def requests(run, bucket):
    """``requests(TEXT, *OPTIONS)``: the bucket's ``admin requests``, as soon as they have this text."""

    def output(*options):
        code, out, err = run("requests", "--bucket", bucket, *options, command="admin")
        assert code == 0, err
        return out

    output()  # from now on the server records details
    return lambda text, *options: wait_for(lambda: out if text in (out := output(*options)) else "", text)


def test_cause_replaces_the_general_advice(requests, connect, bucket):
    wrong = connect("s3", KeyPair("", FIRST.access_key, f"{FIRST.secret_key}\n"))
    with pytest.raises(ClientError):
        wrong.get_object(Bucket=bucket, Key="a")
    (line,) = requests("SignatureDoesNotMatch", "--errors").splitlines()
    assert "secret key" in line
    assert "signing method" not in line


def test_verbose_shows_query_headers_and_keys_as_text(requests, server, s3, bucket):
    hostile = "[red]a\n\x1b[2J\u202e"
    httpx.get(
        f"{server.url}/{bucket}", params={"prefix": hostile, hostile: "b"}, headers={"cookie": "hidden"}
    )
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "a "}, {"Key": "b", "VersionId": "null"}]})
    requests("AccessDenied")
    output = requests("DeleteObjects", "-v")
    lines = output.split("\n")
    assert {
        f"  request  GET /{bucket}",
        "  query    prefix=[red]a\\n\\x1b[2J\\u202e",
        "  query    [red]a\\n\\x1b[2J\\u202e (not recorded)",
        "  header   cookie (not recorded)",
        "  reply    content-type: application/xml",
        '  delete   "a "',
        "  delete   b  version null",
    } <= set(lines)
    assert all(line.isprintable() for line in lines)
    assert "hidden" not in output
    refused = json.loads(requests("AccessDenied", "-v", "--errors", "--json"))
    assert refused["details"]["query"]["prefix"] == hostile


def test_verbose_says_that_details_were_not_recorded(capsys):
    names = ("rule", "cause", "error", "operation", "method", "bucket", "key", "user", "session", "address")
    request = dict.fromkeys(names, "")
    request |= {"time": "2026-01-01T00:00:00.000Z", "status": 200, "in": 0, "out": 0, "ms": 1, "whole": True}
    requests_command._print([request | {"details": None}], Namespace(json=False, verbose=True))
    assert "\n  details  not recorded: no trace" in capsys.readouterr().out


@pytest.mark.parametrize("may_list", [True, False])
def test_verbose_names_the_missing_action(run, new_user, monkeypatch, may_list):
    user = new_user(allow("bleepstore:List*" if may_list else "bleepstore:TraceRequests"))
    monkeypatch.setenv("BLEEPSTORE_AUTH_ACCESS_KEY", user.access_key)
    monkeypatch.setenv("BLEEPSTORE_AUTH_SECRET_KEY", user.secret_key)
    code, out, err = run("-v", command="trace")
    assert code == 2
    assert out == ""
    assert ("needs the action bleepstore:TraceRequests" if may_list else "bleepstore:ListRequests") in err
