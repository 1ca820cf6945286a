"""Buckets in the Host header.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/VirtualHosting.html . The client signs for
``BUCKET.localhost`` and connects to the endpoint, so no name has to resolve. A server that ignores the
host takes the first segment of a key as the bucket. So all keys here begin with a name that is unique to the
run, and cannot reach an existing bucket.
"""

from urllib.parse import urlsplit

import pytest

from bleepstore_testing.kits.s3.common_requests import one_part_upload
from bleepstore_testing.kits.s3.expectations import refused, send


@pytest.mark.parametrize(
    "form",
    ["{}", "{}/", "{}/b c/ü", "//{}", "_bleepstore/health"],
    ids=["k", "dir/", "a/b c/ü", "//x", "_bleepstore/health"],
)
def test_objects_are_put_and_read(s3, virtual, bucket, new_name, form):
    """Wire trap 17"""
    key = form.format(new_name())
    virtual.put_object(Bucket=bucket, Key=key, Body=b"content")
    assert virtual.get_object(Bucket=bucket, Key=key)["Body"].read() == b"content"
    assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == b"content"
    assert [o["Key"] for o in virtual.list_objects_v2(Bucket=bucket)["Contents"]] == [key]
    virtual.delete_object(Bucket=bucket, Key=key)


def test_a_bucket_is_made_and_removed(virtual, make_bucket):
    name = make_bucket(virtual)
    virtual.head_bucket(Bucket=name)
    virtual.delete_bucket(Bucket=name)
    with refused("404", 404):
        virtual.head_bucket(Bucket=name)


def test_parts_are_uploaded(virtual, bucket, new_name):
    key = new_name()
    virtual.complete_multipart_upload(**one_part_upload(virtual, bucket, key))
    assert virtual.get_object(Bucket=bucket, Key=key)["Body"].read() == b"x"


def test_a_bucket_with_dots_is_addressed(s3, endpoint, make_acl_bucket, new_name, virtual):
    # SDKs use path style for names with dots, because of certificates. So the test sets the Host itself.
    """Wire trap 17"""
    name = make_acl_bucket(name=new_name() + ".with.dots")
    s3.put_object(Bucket=name, Key="dir/k/", Body=b"content", ACL="public-read")
    placeholder = new_name()
    host = urlsplit(virtual.generate_presigned_url("head_bucket", {"Bucket": placeholder})).netloc
    answer = send(f"{endpoint}/dir/k/", "GET", None, {"Host": host.replace(placeholder, name)})
    assert answer.status == 200
    assert answer.body == b"content"


def test_a_presigned_url_is_good_for_its_host_only(virtual, endpoint, bucket, new_name):
    """Wire trap 17"""
    key = new_name()
    virtual.put_object(Bucket=bucket, Key=key, Body=b"content")
    url = virtual.generate_presigned_url("get_object", {"Bucket": bucket, "Key": key})
    _, _, rest = url.partition("://")
    host, _, target = rest.partition("/")
    assert host.startswith(f"{bucket}.")
    answer = send(f"{endpoint}/{target}", "GET", None, {"Host": host})
    assert answer.status == 200
    assert answer.body == b"content"
    elsewhere = send(f"{endpoint}/{bucket}/{target}", "GET", None, {})
    assert elsewhere.error == (403, "SignatureDoesNotMatch")
