"""A source whose damage no read or scrub has found replaces no object that would be lost."""

import json
import subprocess

import pytest

from tests.faults.status.test_known_damage import (
    DATA,
    LINKS,
    TARGET,
    Upload,
    command,
    copy,
    flip,
    put,
    rename,
    server,
)
from tests.smoke.test_smoke import aws_cli
from tests.support.accounts import FIRST
from tests.support.encryption import refused
from tests.support.jobs import REPORTS, arn
from tests.support.shell import environment
from tests.support.status_client import problems
from tests.support.waiting import PATIENCE

__all__ = ["server"]


def set_versioning(server, status):
    server.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": status})


@LINKS
def test_damaged_source_does_not_replace_an_unversioned_object(server, link):
    file = put(server, "source")
    flip(file)

    with refused(500, "InternalError"):
        link(server)
    assert server.read("bucket", "target") == b"intact"
    assert [problem["subject"] for problem in problems(server, "damaged-object")] == ["bucket/source"]

    flip(file)
    link(server)
    assert server.read("bucket", "target") == DATA


def test_damaged_encrypted_source_is_not_renamed_onto_an_object(server):
    for mode in ("s3", "customer"):
        flip(put(server, "source", mode))

        with refused(500, "InternalError"):
            rename(server)
        assert server.read("bucket", "target") == b"intact"


@pytest.mark.parametrize("link", [copy, rename])
def test_damaged_source_does_not_replace_an_older_null_version(server, link):
    flip(put(server, "source"))
    set_versioning(server, "Enabled")
    server.s3.delete_object(**TARGET)
    set_versioning(server, "Suspended")

    with refused(500, "InternalError"):
        link(server)
    assert server.read("bucket", "target", VersionId="null") == b"intact"


def test_damaged_version_does_not_replace_the_null_version_of_its_own_key(server):
    set_versioning(server, "Enabled")
    flip(put(server, "target"))
    version = server.s3.head_object(**TARGET)["VersionId"]
    set_versioning(server, "Suspended")

    with refused(500, "InternalError"):
        server.s3.copy_object(**TARGET, CopySource=TARGET | {"VersionId": version})
    assert server.read("bucket", "target", VersionId="null") == b"intact"


def test_damaged_source_is_not_copied_to_a_part_although_the_key_is_still_free(server):
    flip(put(server, "source"))
    server.s3.delete_object(**TARGET)
    upload = Upload(server)

    with refused(500, "InternalError"):
        server.s3.upload_part_copy(**upload.at, PartNumber=1, CopySource="bucket/source")


def test_source_is_not_read_if_no_object_would_be_lost(server):
    flip(put(server, "source"))
    source = {"Bucket": "bucket", "CopySource": "bucket/source"}

    server.s3.copy_object(**source, Key="free")
    server.s3.copy_object(**source, Key="source", MetadataDirective="REPLACE")
    with refused(412, "PreconditionFailed"):
        server.s3.copy_object(**source, Key="target", IfNoneMatch="*")
    set_versioning(server, "Enabled")
    copy(server)
    rename(server)

    assert problems(server, "damaged-object") == []
    assert server.read("bucket", "target", VersionId="null") == b"intact"


def test_undo_does_not_replace_an_object_with_damaged_bytes_of_a_snapshot(server):
    file = put(server, "key")
    assert command(server, "snapshot", "create", "bucket", "before").returncode == 0
    server.s3.put_object(Bucket="bucket", Key="key", Body=b"new")
    flip(file)

    result = command(server, "undo", "bucket", "--snapshot", "before", "--json")

    assert result.returncode == 1
    assert json.loads(result.stdout)["lost"] == 1
    assert server.read("bucket", "key") == b"new"


def test_mv_does_not_replace_an_object_with_a_damaged_source(server):
    flip(put(server, "source"))

    result = command(server, "mv", "--overwrite", "s3://bucket/source", "s3://bucket/target")

    assert result.returncode == 2
    assert "damaged" in result.stderr
    assert server.keys("bucket") == ["source", "target"]
    assert server.read("bucket", "target") == b"intact"


def test_job_does_not_replace_an_object_with_a_damaged_source(server):
    flip(put(server, "source"))
    server.s3.create_bucket(Bucket=REPORTS)
    operation = {"S3PutObjectCopy": {"TargetResource": arn("bucket"), "TargetKeyPrefix": "copies"}}
    server.s3.put_object(Bucket="bucket", Key="copies/source", Body=b"intact")

    outcomes = server.jobs.outcomes(operation, server.jobs.manifest([("bucket", "source")]))

    assert outcomes == {"source": "InternalError"}
    assert server.read("bucket", "copies/source") == b"intact"


@pytest.mark.system
def test_aws_cli_does_not_replace_an_object_with_a_damaged_source(server):
    variables = environment() | {
        "AWS_ACCESS_KEY_ID": FIRST.access_key,
        "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_MAX_ATTEMPTS": "1",
    }
    with aws_cli() as cli:
        for words in (["cp", "--recursive"], ["mv", "--recursive"], ["sync"]):
            folder = words[0]  # each command needs damage that no read has found
            flip(put(server, f"{folder}/target"))

            line = [cli, "--endpoint-url", server.url, "s3", *words, f"s3://bucket/{folder}/", "s3://bucket/"]
            result = subprocess.run(line, env=variables, capture_output=True, text=True, timeout=PATIENCE)

            assert "InternalError" in result.stderr
            assert f"{folder}/target" in server.keys("bucket")
            assert server.read("bucket", "target") == b"intact"
