"""An upload needs ``s3:PutObjectAcl`` only for an ACL that grants something beyond the owners.

AWS lists the action as required to change the ACL of an object, and ``private`` is the default:
https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html
"""

import pytest
import urllib3
from botocore.exceptions import ClientError

from tests.support.accounts import SECOND
from tests.support.iam_policies import allow, deny, policy

HARMLESS = ("private", "bucket-owner-full-control")
RIGHTS = ["s3:PutObject", "s3:GetObject"]


def put(client, bucket, acl):
    client.put_object(Bucket=bucket, Key="new", Body=b"a", ACL=acl)


def copy(client, bucket, acl):
    client.copy_object(Bucket=bucket, Key="new", CopySource=f"{bucket}/a", ACL=acl)


def multipart(client, bucket, acl):
    at = {"Bucket": bucket, "Key": "new"}
    at["UploadId"] = client.create_multipart_upload(**at, ACL=acl)["UploadId"]
    part = {"PartNumber": 1, "ETag": client.upload_part(**at, PartNumber=1, Body=b"a")["ETag"]}
    client.complete_multipart_upload(**at, MultipartUpload={"Parts": [part]})


def form(client, bucket, acl):
    post = client.generate_presigned_post(bucket, "new", {"acl": acl}, [{"acl": acl}])
    with urllib3.PoolManager() as http:
        return http.request("POST", post["url"], fields={**post["fields"], "file": ("new", b"a")}).status


def presigned(client, bucket, acl):
    url = client.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "new", "ACL": acl})
    with urllib3.PoolManager() as http:
        return http.request("PUT", url, body=b"a", headers={"x-amz-acl": acl}).status


def presigned_in_query(client, bucket, acl):
    """aws-sdk-js 2 moves the header into the query."""

    def move(request, **_):
        request.url += f"?x-amz-acl={acl}"

    client.meta.events.register("before-sign.s3.PutObject", move)
    url = client.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "new"})
    client.meta.events.unregister("before-sign.s3.PutObject", move)
    with urllib3.PoolManager() as http:
        return http.request("PUT", url, body=b"a").status


WAYS = (put, copy, multipart, form, presigned, presigned_in_query)


def accepted(client, bucket, acl):
    """The ways of uploading that are allowed with this ACL. The others must get 403."""
    ways = []
    for way in WAYS:
        try:
            status = way(client, bucket, acl) or 200
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
        assert status in (200, 204, 403), way
        ways += [way] if status != 403 else []
    return tuple(ways)


@pytest.fixture
def client_of(connect):
    return lambda pair: connect("s3", pair, signature_version="s3v4")


def test_upload_with_private_acl_needs_only_put_object(client_of, s3, new_user, bucket):
    """Wire trap 35."""
    client = client_of(new_user(allow(RIGHTS)))
    for acl in HARMLESS:
        assert accepted(client, bucket, acl) == WAYS
    assert accepted(client, bucket, "public-read") == ()
    assert len(s3.get_object_acl(Bucket=bucket, Key="new")["Grants"]) == 1


def test_upload_with_private_acl_passes_session_and_bucket_policies(
    client_of, s3, new_user, new_session, bucket
):
    session = new_session(new_user(allow("s3:*")), allow(RIGHTS))
    assert accepted(client_of(session), bucket, "private") == WAYS
    s3.put_bucket_policy(Bucket=bucket, Policy=policy({**allow(RIGHTS, f"{bucket}/*"), "Principal": "*"}))
    assert accepted(client_of(SECOND), bucket, "private") == WAYS
    assert accepted(client_of(SECOND), bucket, "bucket-owner-read") == ()


def test_deny_of_put_object_acl_refuses_upload_with_private_acl(client_of, new_user, bucket):
    client = client_of(new_user(allow("s3:*"), deny("s3:PutObjectAcl")))
    assert accepted(client, bucket, "private") == ()
    client.put_object(Bucket=bucket, Key="new", Body=b"a")


def test_condition_on_the_acl_decides_on_upload_with_private_acl(client_of, new_user, bucket):
    for wanted, other in (HARMLESS, reversed(HARMLESS)):
        condition = {"Condition": {"StringEquals": {"s3:x-amz-acl": wanted}}}
        client = client_of(new_user(allow("s3:GetObject"), {**allow("s3:PutObject"), **condition}))
        assert set(accepted(client, bucket, wanted)) == set(WAYS) - {multipart}  # parts have no ACL header
        assert accepted(client, bucket, other) == ()


def test_private_acl_with_a_grant_needs_put_object_acl(client_of, new_user, bucket):
    everybody = 'uri="http://acs.amazonaws.com/groups/global/AllUsers"'
    with pytest.raises(ClientError, match="allows s3:PutObject"):
        client_of(new_user(allow(RIGHTS))).put_object(
            Bucket=bucket, Key="new", ACL="private", GrantRead=everybody
        )
