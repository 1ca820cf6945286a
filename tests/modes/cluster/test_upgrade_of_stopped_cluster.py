"""A cluster of a release before 0.8 is stopped, upgraded on all nodes, and has all its data."""

from __future__ import annotations

import json
import random
from pathlib import Path
from typing import Any

import pytest
from bleepstore.problems import Problems
from bleepstore.sqlite.integrity import DAMAGED_METADATA

from tests.support.accounts import Account
from tests.support.cluster.cluster_commands import wait_until_upgraded
from tests.support.cluster.cluster_nodes import Node, client
from tests.support.cluster.first_starts import log_settings, start_together, stopped_nodes
from tests.support.encryption import refused
from tests.support.releases.release_code import environment_of, runs_release
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

RELEASES = {
    "0.2": "e4efe20",
    "0.3": "d012972",
    "0.4": "bc53116",
    "0.5": "75fe60f",
    "0.6": "8492c8f",
    "0.7": "cca0934",
}
LARGE = random.Random(1).randbytes(300_000)
PARTS = (random.Random(2).randbytes(5 * 1024 * 1024), b"the last part")
OBJECTS = {"small": b"small", "large": LARGE, "multipart": b"".join(PARTS), "versioned": b"second"}


def write_data(node: Node, bucket: str) -> Account:
    """Fill a new bucket with OBJECTS. Returns the key of a new user, who may read only ``small``."""
    s3 = client(node)
    s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.put_object(Bucket=bucket, Key="small", Body=b"small")
    s3.put_object(Bucket=bucket, Key="large", Body=LARGE)
    s3.put_object(Bucket=bucket, Key="versioned", Body=LARGE)
    s3.put_object(Bucket=bucket, Key="versioned", Body=b"second")
    s3.put_object(Bucket=bucket, Key="deleted", Body=b"deleted")
    s3.delete_object(Bucket=bucket, Key="deleted")
    upload_in_parts(s3, bucket)

    user = f"reader-of-{bucket}"
    statement = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/small"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    node.iam.create_user(UserName=user)
    node.iam.put_user_policy(UserName=user, PolicyName="read", PolicyDocument=policy)
    key = node.iam.create_access_key(UserName=user)["AccessKey"]
    return Account(key["AccessKeyId"], key["SecretAccessKey"])


def upload_in_parts(s3: Any, bucket: str) -> None:
    upload = {"Bucket": bucket, "Key": "multipart"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = []
    for number, body in enumerate(PARTS, 1):
        etag = s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]
        parts.append({"PartNumber": number, "ETag": etag})
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})


def check_data(node: Node, bucket: str, reader: Account) -> None:
    assert node.keys(bucket) == sorted(OBJECTS)
    for key, body in OBJECTS.items():
        assert node.read(bucket, key) == body, key

    listing = node.s3.list_object_versions(Bucket=bucket)
    noncurrent = {
        version["Key"]: node.read(bucket, version["Key"], VersionId=version["VersionId"])
        for version in listing["Versions"]
        if not version["IsLatest"]
    }
    assert noncurrent == {"deleted": b"deleted", "versioned": LARGE}
    assert [marker["Key"] for marker in listing["DeleteMarkers"]] == ["deleted"]

    as_reader = node.client(reader)
    assert as_reader.get_object(Bucket=bucket, Key="small")["Body"].read() == b"small"
    with refused(403, "AccessDenied"):
        as_reader.get_object(Bucket=bucket, Key="large")


@pytest.mark.parametrize(
    ("release", "log"), [*((release, "nats") for release in RELEASES), ("0.7", "postgres")]
)
def test_stopped_cluster_has_all_data_after_the_upgrade(tmp_path: Path, release: str, log: str) -> None:
    code = environment_of(RELEASES[release], tmp_path / "code")
    key_file = tmp_path / "users.key"
    key_file.write_text("the key that protects the secret keys of users\n")
    key_file.chmod(0o600)
    with log_settings(tmp_path / "postgres", log) as settings, stopped_nodes(tmp_path, **settings) as nodes:
        first, second, behind = nodes
        for node in nodes:
            node.code = code
            node.settings = {**node.settings, "auth": {"key_file": str(key_file)}}
        start_together(nodes)
        assert runs_release(first.process.pid, RELEASES[release])
        readers = {"early": write_data(first, "early")}
        assert behind.stop() == 0
        readers["missed"] = write_data(second, "missed")
        assert first.stop() == 0
        assert second.stop() == 0
        assert behind.rows("SELECT name FROM buckets") == [("early",)]

        for node in nodes:
            node.code = {}
        start_together(nodes)
        wait_until_upgraded(first)
        readers["upgraded"] = write_data(behind, "upgraded")

        for node in nodes:
            for bucket, reader in readers.items():
                check_data(node, bucket, reader)
        # The node that was behind has applied the entries of the old release itself, with the same result.
        assert not behind.log_lines("copied the metadata")
        wait_for(lambda: first.tables() == second.tables() == behind.tables(), "equal tables")
        for node in nodes:
            assert not Problems(node.data).recorded(DAMAGED_METADATA)
            assert node.tracebacks == []
