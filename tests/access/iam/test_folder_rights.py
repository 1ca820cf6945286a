"""``--rights`` with a folder: clients work in it, and see nothing next to it."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.iam_policies import allow, deny
from tests.support.printed_keys import exported, pair_in
from tests.support.query_calls import outcome
from tests.support.warm_program import warm_program

DENIED = "403 AccessDenied"


@pytest.fixture
def lake(s3, bucket):
    for key in ("raw/1", "raw2/1"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"1")
    return bucket


@pytest.mark.parametrize("rights", ["read-only", "read-write", "admin"])
def test_user_sees_only_its_folder(run, connect, name, lake, rights):
    user = connect("s3", pair_in(run("add", name, "--rights", f"{rights}:{lake}/raw")[1]))
    user.get_bucket_location(Bucket=lake)
    user.head_bucket(Bucket=lake)
    user.get_object(Bucket=lake, Key="raw/1")
    assert outcome(user.put_object, Bucket=lake, Key="raw/2") == (DENIED if rights == "read-only" else "")
    for key in ("raw/missing", "raw"):
        assert outcome(user.get_object, Bucket=lake, Key=key) == "404 NoSuchKey"
    for key in ("a", "missing", "raw2/1", "raw2"):
        assert outcome(user.get_object, Bucket=lake, Key=key) == DENIED
    for key in ("a", "raw", "raw2/1"):
        assert outcome(user.put_object, Bucket=lake, Key=key) == DENIED
    for listing in (user.list_objects_v2, user.list_object_versions, user.list_multipart_uploads):
        listing(Bucket=lake, Prefix="raw/")
        for outside in ({}, {"Prefix": ""}, {"Prefix": "raw"}, {"Prefix": "raw2/"}):
            assert outcome(listing, Bucket=lake, **outside) == DENIED
    for call in (
        user.get_bucket_policy,
        user.get_bucket_acl,
        user.delete_bucket_lifecycle,
        user.delete_bucket,
    ):
        assert outcome(call, Bucket=lake) == DENIED


def test_permission_for_head_bucket_lists_nothing(run, connect, name, lake):
    pair = pair_in(run("add", name, "--rights", f"read-only:{lake}/raw/")[1])
    user = connect("s3", pair, parameter_validation=False)
    for listing in (user.list_objects, user.list_objects_v2):
        assert outcome(listing, Bucket=lake, MaxKeys="none") == "400 InvalidArgument"
        assert outcome(listing, Bucket=lake, MaxKeys=0) == DENIED


def test_deny_of_listings_without_max_keys_also_refuses_head_bucket(connect, new_user, lake):
    condition = {"Condition": {"Null": {"s3:max-keys": "true"}}}
    user = connect("s3", new_user(allow("s3:*"), deny("s3:ListBucket") | condition))
    assert outcome(user.head_bucket, Bucket=lake) == "403 403"
    assert outcome(user.get_object, Bucket=lake, Key="missing") == DENIED


def test_writer_cannot_list_its_folder(run, connect, name, lake):
    user = connect("s3", pair_in(run("add", name, "--rights", f"write-only:{lake}/raw/")[1]))
    user.put_object(Bucket=lake, Key="raw/2")
    assert outcome(user.list_objects_v2, Bucket=lake, Prefix="raw/") == DENIED
    assert outcome(user.get_object, Bucket=lake, Key="raw/1") == DENIED


@pytest.mark.full
@pytest.mark.parametrize("folder", ["a b,c:ü@+=/", "x" * 200 + "/", "*/", "ra?/", "${aws:username}/"])
def test_folder_has_any_characters(run, connect, name, lake, folder):
    rights = f"read-write:{lake}/{folder}"
    user = connect("s3", pair_in(run("add", name, "--rights", rights.replace(",", "\\,"))[1]))
    user.put_object(Bucket=lake, Key=f"{folder}1")
    assert user.list_objects_v2(Bucket=lake, Prefix=folder)["KeyCount"] == 1
    for other in ("raw/", f"{name}/"):
        assert outcome(user.put_object, Bucket=lake, Key=f"{other}1") == DENIED
        assert outcome(user.list_objects_v2, Bucket=lake, Prefix=other) == DENIED
    listed = json.loads(run("list", "--json")[1])
    assert next(user["rights"] for user in listed if user["name"] == name) == [rights]


def test_explanation_takes_the_folder_as_prefix_of_a_listing(run, name, lake):
    run("add", name, "--rights", f"admin:{lake}/raw/")
    for action, key, code in (
        ("ListBucket", "raw/", 0),
        ("ListBucket", "raw", 1),
        ("PutBucketPolicy", "raw/", 1),
    ):
        assert run("explain", name, action, f"s3://{lake}/{key}", command="admin")[0] == code


@pytest.mark.full
@pytest.mark.system
def test_aws_cli_works_in_the_folder(run, s3, name, lake, tmp_path):
    keys = exported(run("add", name, "--rights", f"read-write:{lake}/raw/")[1])
    environment = {**os.environ, **keys, "HOME": str(tmp_path), "AWS_EC2_METADATA_DISABLED": "true"}
    (tmp_path / "up").mkdir()
    (tmp_path / "up/large").write_bytes(bytes(9 << 20))
    with warm_program(Path(sys.executable).with_name("aws"), "awscli.handlers") as program:

        def aws(*arguments):
            command = [str(program), "--endpoint-url", keys["AWS_ENDPOINT_URL"], "s3", *arguments]
            options = {"cwd": tmp_path, "env": environment, "capture_output": True, "timeout": 120}
            return subprocess.run(command, text=True, **options)

        aws("sync", "up", f"s3://{lake}/raw").check_returncode()
        aws("cp", f"s3://{lake}/raw/large", f"s3://{lake}/raw/copy").check_returncode()
        assert "copy" in aws("ls", f"s3://{lake}/raw/").stdout
        aws("cp", "--recursive", f"s3://{lake}/raw", "down").check_returncode()
        assert "AccessDenied" in aws("ls", f"s3://{lake}/raw").stderr
        aws("rm", "--recursive", f"s3://{lake}/raw").check_returncode()
    assert sorted(file.name for file in (tmp_path / "down").iterdir()) == ["1", "copy", "large"]
    assert [item["Key"] for item in s3.list_objects_v2(Bucket=lake, Prefix="raw")["Contents"]] == ["raw2/1"]
