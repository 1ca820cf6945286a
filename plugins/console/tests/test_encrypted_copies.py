"""The console shows the encryption of an object, and its copies keep it."""

import io
import zipfile

import httpx
import pytest

from tests.access.iam.guarded_scene import add_user
from tests.support.iam_policies import allow

KMS = {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "arn:aws:kms:us-east-1:000000000000:key/aws/s3"}


def encryption(s3, bucket, key):
    reply = s3.get_object(Bucket=bucket, Key=key)
    assert reply["Body"].read() == b"secret"
    return {name: reply.get(name) for name in KMS}


def test_panel_shows_the_encryption(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **KMS)
    assert f"SSE-KMS, {KMS['SSEKMSKeyId']}" in console.get(f"/buckets/{bucket}", params={"object": "k"}).text


def test_renamed_and_changed_objects_keep_their_encryption(console, s3, bucket):
    s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **KMS)
    console.post(f"/buckets/{bucket}/object/move", params={"object": "k"}, data={"to": "new"})
    assert encryption(s3, bucket, "new") == KMS
    console.post(f"/buckets/{bucket}/object/metadata", params={"object": "new"}, data={"content-type": "a/b"})
    assert s3.head_object(Bucket=bucket, Key="new")["ContentType"] == "a/b"
    assert encryption(s3, bucket, "new") == KMS


def test_restored_version_keeps_its_encryption(console, s3, bucket):
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(Bucket=bucket, Key="k", Body=b"secret", **KMS)["VersionId"]
    s3.put_object(Bucket=bucket, Key="k", Body=b"newer")
    console.post(f"/buckets/{bucket}/versions", data={"key": "k", "version": version})
    assert encryption(s3, bucket, "k") == KMS


@pytest.fixture
def denied(server, sign_in, s3, bucket):
    """The session of a user who may do everything, except decrypt the object ``k.csv``."""
    s3.put_object(Bucket=bucket, Key="k.csv", Body=b"name\nsalaries\n", ContentType="text/csv", **KMS)
    _, keys = add_user(server, allow("*"), {"Effect": "Deny", "Action": "kms:Decrypt", "Resource": "*"})
    return sign_in(keys)


@pytest.mark.parametrize(
    ("path", "query"),
    [
        ("", {"object": "k.csv"}),
        ("/file", {"key": "k.csv"}),
        ("/query", {"key": "k.csv", "sql": "SELECT * FROM S3Object"}),
    ],
)
def test_deny_of_decryption_hides_the_content(console, denied, bucket, path, query):
    assert "salaries" in console.get(f"/buckets/{bucket}{path}", params=query).text
    assert "salaries" not in denied.get(f"/buckets/{bucket}{path}", params=query).text


def test_archive_names_the_object_that_a_deny_keeps_out(denied, bucket):
    archive = zipfile.ZipFile(io.BytesIO(denied.get(f"/buckets/{bucket}/archive").content))
    (notes,) = archive.namelist()
    assert b"k.csv" in archive.read(notes)


def test_link_has_the_deny_of_its_author_and_a_warning(console, denied, bucket):
    request = {"data": {"key": "k.csv"}, "headers": {"Accept": "application/json"}}
    working = console.post(f"/buckets/{bucket}/share", **request).json()
    assert httpx.get(working["link"], trust_env=False).content.endswith(b"salaries\n")

    refused = denied.post(f"/buckets/{bucket}/share", **request).json()
    assert httpx.get(refused["link"], trust_env=False).status_code == 403
    assert "does not work" in refused["warning"]
