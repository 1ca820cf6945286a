"""How the refusals under ``policy()`` are explained, and that a policy ends with its test."""

import json
import os
import subprocess
import sys

import httpx
import pytest
from bleepstore.testing import Server, mock_s3

from plugins.testing.tests.rehearsal import role_server
from plugins.testing.tests.rehearsal.role_server import (
    EVERYTHING,
    READ_ONLY,
    allow,
    client,
    deny,
    policy,
    status,
)

running_server = role_server.running_server
server = role_server.server
s3 = role_server.s3

TESTS = """
import contextlib

import pytest
from botocore.exceptions import ClientError

READ_ONLY = {"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}}
NEVER_CLOSED = contextlib.ExitStack()

@pytest.fixture
def restricted(s3_server, s3_bucket):
    with s3_server.policy(READ_ONLY):
        yield

@pytest.fixture(scope="class")
def too_wide(s3_server):
    with s3_server.policy(READ_ONLY):
        yield

def test_fails_much_later(s3_server, s3_client, s3_bucket):
    with s3_server.policy(READ_ONLY), contextlib.suppress(ClientError):
        s3_client.head_object(Bucket=s3_bucket, Key="early")
    for _ in range(25):
        s3_client.list_buckets()
    assert False

def test_fails_in_fixture(restricted, s3_client, s3_bucket):
    with contextlib.suppress(ClientError):
        s3_client.put_object(Bucket=s3_bucket, Key="in-fixture")
    assert False

def test_leaves_block_open(s3_server):
    NEVER_CLOSED.enter_context(s3_server.policy(READ_ONLY))

def test_next_is_unrestricted(s3_client):
    s3_client.list_buckets()

@pytest.mark.usefixtures("too_wide")
class TestWideFixture:
    def test_first(self):
        pass

    def test_second(self):
        pass
"""


def note_of(server, document, code, **options):
    with pytest.raises(KeyError) as caught, server.policy(document, **options):  # noqa: PT012
        code()
        raise KeyError
    (note,) = caught.value.__notes__
    return note


def test_note_names_the_denying_statement(server, s3):
    document = policy(allow("s3:*"), deny("s3:PutObject", Sid="Frozen"))
    note = note_of(server, document, lambda: status(s3.put_object, Bucket="data", Key="a"))
    assert "statement 2 (Frozen) of the policy denies s3:PutObject on arn:aws:s3:::data/a" in note


def test_note_names_the_implied_action_that_is_missing(server, s3):
    document = policy(allow("s3:PutObject"))
    note = note_of(server, document, lambda: status(s3.put_object, Bucket="data", Key="a", Tagging="a=b"))
    assert "allows s3:PutObjectTagging on" in note


def test_note_explains_head_of_missing_key_once_with_its_count(server, s3):
    note = note_of(server, READ_ONLY, lambda: [status(s3.head_object, Bucket="data", Key="a") for _ in "ab"])
    assert "HeadObject data/a: no statement" in note
    assert "s3:ListBucket on arn:aws:s3:::data." in note
    assert "403 instead of 404. (2 times)" in note


def test_note_names_the_unmet_condition(server, s3):
    document = policy(allow("s3:*", Condition={"StringEquals": {"aws:SourceVpce": "vpce-1"}}))
    note = note_of(server, document, lambda: status(s3.list_buckets), context={"aws:SourceVpce": None})
    assert "condition on aws:SourceVpce in statement 1" in note


def test_note_explains_each_refused_key_of_delete_objects(server, s3):
    document = policy(allow("s3:*", "arn:aws:s3:::data/tmp/*"), deny("s3:*", "arn:aws:s3:::data/tmp/b"))
    keys = {"Objects": [{"Key": "tmp/a"}, {"Key": "tmp/b"}, {"Key": "c"}]}
    note = note_of(server, document, lambda: s3.delete_objects(Bucket="data", Delete=keys))
    assert "data/tmp/a" not in note
    assert "DeleteObjects data/tmp/b: statement 2" in note
    assert "DeleteObjects data/c: no statement" in note


def test_note_explains_a_form_once(server, s3):
    form = s3.generate_presigned_post("data", "a")
    note = note_of(
        server, READ_ONLY, lambda: httpx.post(form["url"], data=form["fields"], files={"file": b""})
    )
    assert "PostObject data/a: no statement" in note
    assert note.endswith("s3:PutObject on arn:aws:s3:::data/a.")


def test_note_explains_a_refusal_by_the_bucket_policy(server, s3):
    frozen = policy(deny("s3:PutObject", "arn:aws:s3:::data/*", Principal="*"))
    s3.put_bucket_policy(Bucket="data", Policy=json.dumps(frozen))
    note = note_of(server, EVERYTHING, lambda: status(s3.put_object, Bucket="data", Key="a"))
    assert "statement 1 of the bucket policy denies s3:PutObject" in note


def test_recorded_request_has_the_cause(server, s3):
    with server.policy(READ_ONLY):
        status(s3.list_buckets)
    (request,) = server.requests()
    assert request.cause.startswith("no statement")
    assert request.cause.endswith("s3:ListAllMyBuckets on *.")


def test_exception_ends_the_policy(server, s3):
    note_of(server, READ_ONLY, lambda: status(s3.list_buckets))
    assert status(s3.list_buckets) == 200


def test_open_block_does_not_reach_the_next_use_of_the_mock(mock_server):
    with mock_s3() as first:
        block = first.policy(READ_ONLY)
        block.__enter__()
        assert status(client(first).list_buckets) == 403
    with mock_s3() as second:
        assert status(client(second).list_buckets) == 200


def test_killed_server_of_the_mock_is_replaced_without_the_policy(mock_server):
    with mock_s3() as first, first.policy(READ_ONLY), first.permissions() as used:
        first._process.kill()
        first._process.wait()
    with mock_s3() as second:
        assert status(client(second).list_buckets) == 200
    with pytest.raises(RuntimeError, match="recording is lost"):
        used.policy()


def test_recording_is_available_after_the_server_has_stopped():
    with Server() as short_lived, short_lived.permissions() as used:
        client(short_lived, key="test", secret="test").list_buckets()
    assert used.policy() == policy(allow(["s3:ListAllMyBuckets"], ["*"]))


@pytest.fixture(scope="module")
def output(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    (folder / "test_project.py").write_text(TESTS)
    command = [sys.executable, "-m", "pytest", "-p", "bleepstore.pytest_plugin", "--tb=short", "-rA"]
    environ = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True).stdout


def test_report_explains_an_old_swallowed_403_only_in_its_own_test(output):
    assert output.count("/early: no statement of the policy allows s3:ListBucket") == 1


def test_report_explains_a_403_under_the_policy_of_a_fixture(output):
    assert "/in-fixture: no statement of the policy allows s3:PutObject" in output


def test_open_block_does_not_reach_the_next_test(output):
    assert "PASSED test_project.py::test_next_is_unrestricted" in output


def test_only_a_fixture_with_a_wider_scope_is_an_error(output):
    assert "ERROR test_project.py::TestWideFixture::test_second" in output
    assert "2 failed, 4 passed, 1 error" in output


def test_note_names_the_prefix_of_a_refused_listing(server, s3):
    with pytest.raises(s3.exceptions.ClientError) as raised, server.policy(READ_ONLY):
        s3.list_objects_v2(Bucket="data", Prefix="raw/")
    assert "prefix 'raw/'" in raised.value.__notes__[0]


FORKING = """
import os, sys
import boto3
from bleepstore.testing import mock_aws

with mock_aws(), mock_aws.policy({"Statement": {"Effect": "Deny", "Action": "*", "Resource": "*"}}):
    if os.fork() == 0:
        sys.exit()
    os.wait()
    boto3.client("s3").list_buckets()
"""


def test_exit_of_a_forked_child_does_not_end_the_policy():
    done = subprocess.run([sys.executable, "-c", FORKING], capture_output=True, text=True)
    assert "AccessDenied" in done.stderr
