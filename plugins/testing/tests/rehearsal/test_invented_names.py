"""A lenient server accepts the KMS keys, storage classes, principals and ARNs that tests invent."""

import base64
import json
from contextlib import contextmanager

import boto3
import pytest
import urllib3
from bleepstore import pytest_plugin
from bleepstore.testing import Server
from botocore.exceptions import ClientError

from tests.support.waiting import wait_for

s3_bucket = pytest_plugin.s3_bucket
s3_events = pytest_plugin.s3_events

ACCOUNT = "123456789012"
KMS = f"arn:aws:kms:us-east-1:{ACCOUNT}:"
QUEUE = f"arn:aws:sqs:us-east-1:{ACCOUNT}:uploads"
TOPIC = f"arn:aws:sns:us-east-1:{ACCOUNT}:deletions"
FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:thumbnails"
CREATED = ["s3:ObjectCreated:*"]
REMOVED = ["s3:ObjectRemoved:*"]
OTHER = {"access_key": "other", "secret_key": "other-secret"}


@pytest.fixture(scope="module")
def s3_server():
    settings = {
        "server": {"lenient": True},
        "storage": {"cold_classes": "archive"},
        "auth": {"users": [OTHER]},
    }
    with Server(settings) as server:
        yield server


def client_of(server, access_key, secret_key):
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", endpoint_url=server.endpoint, region_name="us-east-1", **keys)


@pytest.fixture(scope="module")
def s3(s3_server):
    return client_of(s3_server, s3_server.access_key, s3_server.secret_key)


@pytest.fixture(scope="module")
def other(s3_server):
    return client_of(s3_server, **OTHER)


@contextmanager
def refused_if_strict(server, code):
    server._admin("PUT", "rehearsal", "leniency", content={"lenient": False})
    try:
        with pytest.raises(ClientError, match=code):
            yield
    finally:
        server._admin("PUT", "rehearsal", "leniency", content={"lenient": True})


def encryption(reply):
    return reply["ServerSideEncryption"], reply["SSEKMSKeyId"]


@pytest.mark.parametrize(
    ("algorithm", "name", "arn"),
    [
        ("aws:kms", "1234abcd", f"{KMS}key/1234abcd"),
        ("aws:kms", "alias/app", f"{KMS}alias/app"),
        ("aws:kms:dsse", "arn:aws:kms:region:account:key/a b", "arn:aws:kms:region:account:key/a b"),
    ],
)
def test_any_kms_key_is_named_and_stays_readable(s3_server, s3, s3_bucket, algorithm, name, arn):
    context = base64.b64encode(b'{"a":"b"}').decode()
    place = {"Bucket": s3_bucket, "Key": "k"}
    body = bytes(100_000)
    named = {"ServerSideEncryption": algorithm, "SSEKMSKeyId": name}
    reply = s3.put_object(**place, **named, Body=body, SSEKMSEncryptionContext=context, BucketKeyEnabled=True)
    assert encryption(reply) == (algorithm, arn)
    assert reply["BucketKeyEnabled"] is True
    with refused_if_strict(s3_server, "NotFoundException|NotImplemented"):
        stored = s3.get_object(**place)
        assert encryption(stored) == (algorithm, arn)
        assert stored["Body"].read() == body
        s3.put_object(**place, **named)


def test_any_kms_key_encrypts_copies_uploads_forms_and_by_default(s3, s3_bucket):
    named = {"Bucket": s3_bucket, "ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "k1"}
    s3.put_object(Bucket=s3_bucket, Key="source", Body=b"x", ServerSideEncryption="AES256")
    s3.copy_object(**named, Key="copy", CopySource=f"{s3_bucket}/source")
    upload = {"Bucket": s3_bucket, "Key": "parts"}
    upload["UploadId"] = s3.create_multipart_upload(**named, Key="parts")["UploadId"]
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    fields = {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": "k1"}
    form = s3.generate_presigned_post(s3_bucket, "form", fields, [{name: fields[name]} for name in fields])
    with urllib3.PoolManager() as pool:
        assert pool.request("POST", form["url"], fields={**form["fields"], "file": ("f", b"x")}).status == 204
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "k1"}}
    s3.put_bucket_encryption(Bucket=s3_bucket, ServerSideEncryptionConfiguration={"Rules": [rule]})
    s3.put_object(Bucket=s3_bucket, Key="default", Body=b"x")
    for key in ("copy", "parts", "form", "default"):
        stored = s3.get_object(Bucket=s3_bucket, Key=key)
        assert encryption(stored) == ("aws:kms", f"{KMS}key/k1"), key
        assert stored["Body"].read() == b"x", key


def test_plain_http_counts_as_secure(s3_server, s3, s3_bucket):
    named = {"Bucket": s3_bucket, "Key": "k", "SSECustomerAlgorithm": "AES256", "SSECustomerKey": "k" * 32}
    s3.put_object(**named, Body=b"x")
    with refused_if_strict(s3_server, "secure connection"):
        s3.get_object(**named)
    put_policy(s3, s3_bucket, Effect="Deny", Condition={"Bool": {"aws:SecureTransport": "false"}})
    assert s3.get_object(**named)["Body"].read() == b"x"
    with refused_if_strict(s3_server, "AccessDenied"):
        s3.get_object(**named)


def test_each_storage_class_of_botocore_is_stored(s3_server, s3, s3_bucket):
    classes = s3.meta.service_model.shape_for("StorageClass").enum
    for name in classes:
        s3.put_object(Bucket=s3_bucket, Key=name, StorageClass=name)
    listed = s3.list_objects_v2(Bucket=s3_bucket)["Contents"]
    assert {entry["Key"]: entry["StorageClass"] for entry in listed} == {name: name for name in classes}
    snow = {"Bucket": s3_bucket, "Key": "k", "StorageClass": "SNOW"}
    s3.create_multipart_upload(**snow)
    for directive in ("COPY", "REPLACE"):
        s3.copy_object(**snow, CopySource=f"{s3_bucket}/OUTPOSTS", MetadataDirective=directive)
    assert s3.head_object(Bucket=s3_bucket, Key="k")["StorageClass"] == "SNOW"
    with pytest.raises(ClientError, match="InvalidStorageClass"):
        s3.put_object(Bucket=s3_bucket, Key="k", StorageClass="NONSENSE")
    with refused_if_strict(s3_server, "InvalidStorageClass"):
        s3.put_object(**snow)


@pytest.mark.full
def test_replication_takes_any_role_class_and_key(s3_server, s3, s3_bucket):
    s3.create_bucket(Bucket="replicas")
    for name in (s3_bucket, "replicas"):
        s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
    destination = {"Bucket": "arn:aws:s3:::replicas", "Account": ACCOUNT, "StorageClass": "SNOW"}
    rule = {
        "Status": "Enabled",
        "Prefix": "",
        "SourceSelectionCriteria": {"SseKmsEncryptedObjects": {"Status": "Enabled"}},
        "Destination": {**destination, "EncryptionConfiguration": {"ReplicaKmsKeyID": f"{KMS}key/copy"}},
    }
    configuration = {"Role": f"arn:aws:iam::{ACCOUNT}:role/copies", "Rules": [rule]}
    s3.put_bucket_replication(Bucket=s3_bucket, ReplicationConfiguration=configuration)
    s3.put_object(Bucket=s3_bucket, Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId="k1")
    wait_for(lambda: s3.list_objects_v2(Bucket="replicas")["KeyCount"])
    replica = s3.head_object(Bucket="replicas", Key="k")
    assert replica["StorageClass"] == "SNOW"
    assert replica["SSEKMSKeyId"] == f"{KMS}key/copy"


def test_restore_finishes_at_once(s3_server, s3, s3_bucket, s3_events):
    now, later = ({"Bucket": s3_bucket, "Key": key} for key in ("now", "later"))
    for place in (now, later):
        s3.put_object(**place, Body=b"x", StorageClass="GLACIER")
    with pytest.raises(ClientError, match="InvalidObjectState"):
        s3.get_object(**now)
    assert s3.restore_object(**now, RestoreRequest={"Days": 1})["ResponseMetadata"]["HTTPStatusCode"] == 202
    assert s3.get_object(**now)["Body"].read() == b"x"
    s3_events.wait("ObjectRestore:Completed", timeout=0)
    with refused_if_strict(s3_server, "InvalidObjectState"):
        s3.restore_object(**later, RestoreRequest={"Days": 1})
        s3.get_object(**later)


def put_policy(s3, bucket, **elements):
    statement = {
        "Effect": "Allow",
        "Principal": "*",
        "Action": "s3:GetObject",
        "Resource": f"arn:aws:s3:::{bucket}/*",
    }
    text = json.dumps({"Version": "2012-10-17", "Statement": [{**statement, **elements}]})
    s3.put_bucket_policy(Bucket=bucket, Policy=text)
    return text


@pytest.mark.parametrize(
    "elements",
    [
        {
            "Principal": {
                "AWS": [f"arn:aws:iam::{ACCOUNT}:{name}" for name in ("role/app", "user/bob", "root")]
            }
        },
        {
            "Principal": {
                "AWS": [ACCOUNT, f"arn:aws:sts::{ACCOUNT}:assumed-role/app/s"],
                "CanonicalUser": "a" * 64,
            }
        },
        {"Principal": {"Federated": ["accounts.google.com", "other", "*"], "Service": "invented"}},
        {"Resource": f"arn:aws:s3:us-east-1:{ACCOUNT}:accesspoint/app/object/*"},
    ],
)
def test_policy_with_invented_names_is_stored_and_allows_nothing(s3_server, s3, other, s3_bucket, elements):
    s3.put_object(Bucket=s3_bucket, Key="k")
    text = put_policy(s3, s3_bucket, **elements)
    assert s3.get_bucket_policy(Bucket=s3_bucket)["Policy"] == text
    with pytest.raises(ClientError, match="AccessDenied"):
        other.get_object(Bucket=s3_bucket, Key="k")
    with refused_if_strict(s3_server, "MalformedPolicy"):
        assert s3.get_object(Bucket=s3_bucket, Key="k")["Body"].read() == b""
        put_policy(s3, s3_bucket, **elements)


def test_acl_grants_to_invented_accounts_are_stored(s3_server, s3, s3_bucket):
    grants = {"GrantRead": 'id="abc"', "GrantWrite": 'emailAddress="a@example.com"'}
    s3.put_bucket_acl(Bucket=s3_bucket, **grants)
    stored = s3.get_bucket_acl(Bucket=s3_bucket)
    assert [len(grant["Grantee"]["ID"]) for grant in stored["Grants"]] == [3, 64]
    s3.put_bucket_acl(Bucket=s3_bucket, AccessControlPolicy={key: stored[key] for key in ("Owner", "Grants")})
    with pytest.raises(ClientError, match="InvalidArgument"):
        s3.put_bucket_acl(Bucket=s3_bucket, GrantRead='id="http://acs.amazonaws.com/groups/global/AllUsers"')
    with refused_if_strict(s3_server, "InvalidArgument"):
        s3.put_bucket_acl(Bucket=s3_bucket, GrantRead='id="abc"')


def test_expected_owner_can_be_the_account_of_moto(s3_server, s3, other, s3_bucket):
    s3.list_objects_v2(Bucket=s3_bucket, ExpectedBucketOwner=ACCOUNT)
    other.create_bucket(Bucket="of-other")
    for client, bucket, owner in ((s3, s3_bucket, "999999999999"), (other, "of-other", ACCOUNT)):
        with pytest.raises(ClientError, match="AccessDenied"):
            client.list_objects_v2(Bucket=bucket, ExpectedBucketOwner=owner)
    with refused_if_strict(s3_server, "AccessDenied"):
        s3.list_objects_v2(Bucket=s3_bucket, ExpectedBucketOwner=ACCOUNT)


def notify(s3, bucket, **configuration):
    s3.put_bucket_notification_configuration(Bucket=bucket, NotificationConfiguration=configuration)


def summary(events):
    return [(event["s3"]["configurationId"], event["s3"]["object"]["key"]) for event in events]


def test_events_of_an_arn_follow_the_rules_at_their_time(s3_server, s3, s3_bucket):
    filters = [{"Name": "prefix", "Value": "in/"}, {"Name": "suffix", "Value": ".jpg"}]
    first = {
        "QueueConfigurations": [
            {"Id": "q", "QueueArn": QUEUE, "Events": CREATED, "Filter": {"Key": {"FilterRules": filters}}}
        ],
        "TopicConfigurations": [{"Id": "t", "TopicArn": TOPIC, "Events": REMOVED}],
        "EventBridgeConfiguration": {},
    }
    notify(s3, s3_bucket, **first)
    assert first.items() <= s3.get_bucket_notification_configuration(Bucket=s3_bucket).items()
    for key in ("in/a.jpg", "in/b.txt", "c.jpg"):
        s3.put_object(Bucket=s3_bucket, Key=key)
    s3.delete_object(Bucket=s3_bucket, Key="in/a.jpg")
    notify(
        s3,
        s3_bucket,
        LambdaFunctionConfigurations=[{"Id": "f", "LambdaFunctionArn": FUNCTION, "Events": CREATED}],
    )
    s3.put_object(Bucket=s3_bucket, Key="in/d.jpg")
    assert "notification" not in json.dumps(s3_server._admin("GET", "status")["problems"])
    notify(s3, s3_bucket)
    s3.put_object(Bucket=s3_bucket, Key="in/e.jpg")
    assert summary(s3_server.events(s3_bucket, QUEUE)) == [("q", "in/a.jpg")]
    assert summary(s3_server.events(s3_bucket, TOPIC)) == [("t", "in/a.jpg")]
    assert summary([s3_server.events(s3_bucket, FUNCTION).wait(timeout=0)]) == [("f", "in/d.jpg")]
    assert len(list(s3_server.events(s3_bucket))) == 6
    with pytest.raises(ValueError, match=f"{QUEUE}2; its rules .* {FUNCTION}"):
        s3_server.events(s3_bucket, f"{QUEUE}2")


def test_arn_must_belong_to_the_service_of_its_rule(s3_server, s3, s3_bucket):
    for arn in ("uploads", TOPIC):
        with pytest.raises(ClientError, match="Unable to validate"):
            notify(s3, s3_bucket, QueueConfigurations=[{"QueueArn": arn, "Events": CREATED}])
    with refused_if_strict(s3_server, "Unable to validate"):
        notify(s3, s3_bucket, QueueConfigurations=[{"QueueArn": QUEUE, "Events": CREATED}])
    with refused_if_strict(s3_server, "NotImplemented"):
        notify(s3, s3_bucket, EventBridgeConfiguration={})


def test_initial_reset_removes_events_and_arns(s3_server, s3):
    for arn, key in ((QUEUE, "before"), (f"{QUEUE}2", "after")):
        s3_server.reset(initial=True)
        s3.create_bucket(Bucket="photos")
        notify(s3, "photos", QueueConfigurations=[{"Id": "q", "QueueArn": arn, "Events": CREATED}])
        s3.put_object(Bucket="photos", Key=key)
        assert summary(s3_server.events("photos", arn)) == [("q", key)]
        s3.put_object(Bucket="photos", Key="unread")
    assert len(list(s3_server.events("photos"))) == 2
    with pytest.raises(ValueError, match="no notification rule"):
        s3_server.events("photos", QUEUE)
