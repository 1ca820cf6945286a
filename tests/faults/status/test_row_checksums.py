"""A server starts with a damaged row, reports it with a remedy that works, and shows missing checksums."""

import re
import shlex
import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest
from bleepstore.sqlite.checksums.row_checksums import maintain_checksums
from bleepstore_admin.commands.protection_lines import protection_rows
from botocore.exceptions import ClientError

from tests.support.commands import run_command
from tests.support.server import ServerProcess
from tests.support.status_client import problems, status, status_command, wait_for_problem
from tests.support.waiting import wait_for

pytestmark = pytest.mark.full

KIND = "damaged-metadata"
BODY = b"x" * 100_000
POLICY = """{"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::hit/*"}]}"""
ALLOW_ALL = '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}'


@pytest.fixture
def server(tmp_path):
    """It is stopped. ``server.user`` can read the bucket ``intact``."""
    server = ServerProcess(tmp_path / "server")
    try:
        s3 = server.start().s3
        iam = server.iam
        for bucket in ("hit", "intact"):
            s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket="intact", Key="key", Body=BODY)
        s3.copy_object(Bucket="hit", Key="copy", CopySource="intact/key")
        s3.put_bucket_policy(Bucket="hit", Policy=POLICY)
        for user in ("hit", "intact"):
            iam.create_user(UserName=user)
            iam.put_user_policy(UserName=user, PolicyName="all", PolicyDocument=ALLOW_ALL)
            key = iam.create_access_key(UserName=user)["AccessKey"]
        iam.create_policy(PolicyName="hit", PolicyDocument=ALLOW_ALL)
        server.user = SimpleNamespace(access_key=key["AccessKeyId"], secret_key=key["SecretAccessKey"])
        assert server.stop() == 0
        yield server
    finally:
        server.kill()


def change(server, statement, *, is_old=False):
    with closing(sqlite3.connect(server.data / "metadata.db", isolation_level=None)) as database:
        assert not is_old or maintain_checksums(database)
        assert database.execute(statement).rowcount


@pytest.mark.ci
@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE iam SET seq = seq + 1 WHERE name LIKE '%hit'",
        "UPDATE buckets SET region = 'ts-east-1' WHERE name = 'hit'",
        "UPDATE bucket_documents SET body = x'7b' WHERE name = 'policy'",
    ],
)
def test_server_with_damaged_row_starts_and_serves_the_others(server, damage):
    change(server, damage)
    s3 = server.start().client(server.user)
    assert s3.get_object(Bucket="intact", Key="key")["Body"].read() == BODY
    s3.put_object(Bucket="intact", Key="new", Body=b"new")
    scrub = run_command("scrub", server.data, "--quick")
    assert scrub.returncode == 1
    assert re.match(r"damaged metadata: [^:]*hit", scrub.stdout)
    assert wait_for_problem(server, KIND)
    assert status_command(server).returncode == 1


@pytest.mark.ci
def test_read_records_the_problem_and_scrub_ends_it(server):
    change(server, "UPDATE current SET modified = modified + 1")
    with pytest.raises(ClientError, match="InternalError"):
        server.start().s3.get_object(Bucket="hit", Key="copy")
    assert f"salvage {server.data} NEW" in wait_for_problem(server, KIND)["remedy"]
    assert server.stop() == 0
    change(server, "UPDATE current SET modified = modified - 1")
    assert run_command("scrub", server.data).returncode == 0
    assert not problems(server.start())


def test_remedy_of_scrub_corrects_the_count_of_references(server, tmp_path):
    assert run_command("backup", server.data, tmp_path / "backup").returncode == 0
    change(server, "DELETE FROM blobs", is_old=True)
    scrub = run_command("scrub", server.data)
    assert "count is 1" in scrub.stdout
    assert "should be 2" in scrub.stdout
    remedy = re.search("`(.*)`", scrub.stdout)[1].replace(" NEW ", f" {tmp_path / 'new'} ")
    salvage = run_command(*shlex.split(remedy)[1:])
    assert salvage.returncode == 0, salvage.stdout + salvage.stderr
    assert run_command("scrub", tmp_path / "new").returncode == 0


def test_rows_of_older_release_are_reported_until_they_have_checksums(server, tmp_path):
    assert run_command("backup", server.data, tmp_path / "backup").returncode == 0
    assert "no checksums" not in run_command("scrub", tmp_path / "backup").stderr
    change(server, "UPDATE state SET gains = rtrim(gains)")
    change(SimpleNamespace(data=tmp_path / "backup"), "UPDATE state SET gains = rtrim(gains)")
    scrub = run_command("scrub", tmp_path / "backup")
    assert scrub.returncode == 0, scrub.stderr
    assert "have no checksums yet" in scrub.stderr, scrub.stderr
    server.start()
    wait_for(lambda: status(server)["nodes"][0]["checksum_progress"] == 1, "the checksums")
    assert "checksums of rows" not in status_command(server).stdout

    document = status(server)
    document["nodes"][0]["checksum_progress"] = 0.42
    progress = dict(protection_rows(document))["checksums of rows"]
    assert progress.startswith("42%")
    assert "is adding" in progress
    document["problems"].append({"kind": "disk-full", "node": None})
    assert dict(protection_rows(document))["checksums of rows"].endswith("until you fix disk-full")
