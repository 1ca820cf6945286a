"""Tags of buckets with S3 Control, in requests of botocore and the AWS CLI.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_control_ListTagsForResource.html
"""

from urllib.parse import urlsplit
from xml.etree import ElementTree

import httpx
import pytest

from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy

ACCOUNT = "000000000000"


@pytest.fixture(scope="session")
def control(server, connect):
    """``control(PAIR)``: a client that signs for ``000000000000.localhost``, and needs no DNS for it."""

    def control(*pair):
        client = connect("s3control", *pair, endpoint_url=server.url.replace("127.0.0.1", "localhost"))

        def connect_to_server(request, **_):
            signed = urlsplit(request.url).netloc
            assert signed.startswith(f"{ACCOUNT}.localhost:")
            request.headers["Host"] = signed
            request.url = server.url + request.url.partition(signed)[2]

        client.meta.events.register("before-send.s3-control", connect_to_server)
        return client

    return control


def of(bucket):
    return {"AccountId": ACCOUNT, "ResourceArn": f"arn:aws:s3:::{bucket}"}


def tags(**pairs):
    return [{"Key": key, "Value": value} for key, value in pairs.items()]


def test_tags_are_added_overwritten_and_removed(control, s3, bucket):
    """Wire traps 114, 115 and 116"""
    client = control()
    assert client.list_tags_for_resource(**of(bucket))["Tags"] == []
    client.tag_resource(**of(bucket), Tags=tags(team="lake", stage="a b+c/ü"))
    client.tag_resource(**of(bucket), Tags=tags(stage="live", cost="1"))
    expected = tags(team="lake", stage="live", cost="1")
    assert client.list_tags_for_resource(**of(bucket))["Tags"] == expected
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == expected
    client.untag_resource(**of(bucket), TagKeys=["cost", "stage", "not there"])
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags(team="lake")
    client.untag_resource(**of(bucket), TagKeys=["team"])
    with refused("NoSuchTagSet", 404):
        s3.get_bucket_tagging(Bucket=bucket)


def test_tags_given_at_creation_are_read_by_s3_control(control, s3, name):
    """Wire trap 117"""
    s3.create_bucket(Bucket=name, CreateBucketConfiguration={"Tags": tags(team="lake")})
    assert control().list_tags_for_resource(**of(name))["Tags"] == tags(team="lake")


def test_unknown_bucket_has_no_tags(control, name):
    """Wire trap 115"""
    client = control()
    with refused("NoSuchBucket", 404):
        client.list_tags_for_resource(**of(name))
    with refused("NoSuchBucket", 404):
        client.tag_resource(**of(name), Tags=tags(a="1"))
    with refused("NoSuchBucket", 404):
        client.untag_resource(**of(name), TagKeys=["a"])


def test_refused_tags_change_nothing(control, bucket):
    client = control()
    most = tags(**{f"t{n}": "" for n in range(50)})
    client.tag_resource(**of(bucket), Tags=most)
    client.tag_resource(**of(bucket), Tags=most)
    for wrong, code in ((tags(more=""), "BadRequest"), (tags(t1="1") * 2, "InvalidTag")):
        with refused(code, 400):
            client.tag_resource(**of(bucket), Tags=wrong)
    assert client.list_tags_for_resource(**of(bucket))["Tags"] == most


def test_bucket_with_the_name_of_the_api_version_is_a_bucket(s3):
    """Wire trap 114"""
    s3.create_bucket(Bucket="v20180820")
    s3.put_object(Bucket="v20180820", Key="tags/arn:aws:s3:::a", Body=b"object")
    assert s3.get_object(Bucket="v20180820", Key="tags/arn:aws:s3:::a")["Body"].read() == b"object"


def test_errors_of_s3_control_have_an_outer_element(server):
    """Wire trap 191"""
    with httpx.Client(base_url=server.url, trust_env=False, timeout=60) as client:
        reply = client.get("/v20180820/jobs", headers={"x-amz-account-id": ACCOUNT})
        assert ElementTree.fromstring(client.get("/v20180820/jobs").content).tag == "Error"
    root = ElementTree.fromstring(reply.content)
    assert root.tag == "ErrorResponse"
    assert root.findtext("Error/Code") == "AccessDenied"
    assert root.findtext("RequestId") == reply.headers["x-amz-request-id"]


def test_other_operations_of_s3_control_are_not_implemented(control):
    client = control()
    with refused("NotImplemented", 501):
        client.list_access_points(AccountId=ACCOUNT)
    with refused("NotImplemented", 501) as reply:
        access_point = f"arn:aws:s3:us-east-1:{ACCOUNT}:accesspoint/a"
        client.list_tags_for_resource(AccountId=ACCOUNT, ResourceArn=access_point)
    assert access_point in reply["Error"]["Message"]


@pytest.mark.parametrize("action", ["s3:ListTagsForResource", "s3:GetBucketTagging"])
def test_user_reads_tags_with_either_right(control, new_user, bucket, action):
    """Wire trap 116"""
    assert control(new_user(allow(action, bucket))).list_tags_for_resource(**of(bucket))["Tags"] == []
    with refused("AccessDenied", 403):
        control(new_user(allow("s3:*"), deny(action, bucket))).list_tags_for_resource(**of(bucket))
    with refused("AccessDenied", 403):
        control(new_user(allow("s3:ListBucket", bucket))).list_tags_for_resource(**of(bucket))


@pytest.mark.parametrize(
    ("action", "change"),
    [("s3:TagResource", {"Tags": tags(a="1")}), ("s3:UntagResource", {"TagKeys": ["b"]})],
    ids=["TagResource", "UntagResource"],
)
def test_user_changes_tags_with_the_right_to_it(control, s3, new_user, bucket, action, change):
    """Wire trap 116"""
    s3.put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": tags(b="2")})

    def attempt(*statements):
        client = control(new_user(*statements))
        (client.tag_resource if "Tags" in change else client.untag_resource)(**of(bucket), **change)

    for statements in (
        [allow("s3:PutBucketTagging", bucket)],
        [allow("s3:*"), deny(action, bucket)],
        [allow("s3:*"), deny("s3:PutBucketTagging", bucket)],
    ):
        with refused("AccessDenied", 403):
            attempt(*statements)
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags(b="2")
    attempt(allow(action, bucket))
    assert control().list_tags_for_resource(**of(bucket))["Tags"] != tags(b="2")


def test_bucket_policy_names_the_actions(control, s3, iam, new_user, bucket):
    pair = new_user()
    arn = iam.get_user(UserName=pair.user)["User"]["Arn"]
    statement = {**allow("s3:ListTagsForResource", bucket), "Principal": {"AWS": arn}}
    s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    assert control(pair).list_tags_for_resource(**of(bucket))["Tags"] == []


def test_only_bucket_tags_in_the_policy_are_added_and_removed(s3, control, new_user, bucket):
    only_team = {"ForAllValues:StringEquals": {"aws:TagKeys": "team"}}
    user = control(new_user({**allow(["s3:TagResource", "s3:UntagResource"]), "Condition": only_team}))
    with refused("AccessDenied", 403):
        user.tag_resource(**of(bucket), Tags=tags(team="a", more=""))
    user.tag_resource(**of(bucket), Tags=tags(team="a"))
    with refused("AccessDenied", 403):
        user.untag_resource(**of(bucket), TagKeys=["team", "more"])
    assert s3.get_bucket_tagging(Bucket=bucket)["TagSet"] == tags(team="a")
    user.untag_resource(**of(bucket), TagKeys=["team"])
