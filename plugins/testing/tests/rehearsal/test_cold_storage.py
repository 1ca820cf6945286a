"""``storage.cold_classes: archive``, with boto3 against a server for tests."""

import json
import re
import sqlite3
import urllib.error
import urllib.request
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from email.utils import parsedate_to_datetime
from pathlib import Path
from uuid import uuid4

import boto3
import pytest
from bleepstore.testing import Server
from bleepstore_testing.server.events import Events
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.support.waiting import wait_for

RUNNING = 'ongoing-request="true"'
STATUS = {"OptionalObjectAttributes": ["RestoreStatus"]}


@pytest.fixture(scope="module")
def server():
    with Server({"storage": {"cold_classes": "archive"}}) as server:
        yield server


def client_of(server, service="s3", **options):
    client = boto3.client(
        service,
        endpoint_url=server.endpoint,
        aws_access_key_id=server.access_key,
        aws_secret_access_key=server.secret_key,
        region_name=server.region,
        config=Config(parameter_validation=False, **options),
    )
    return closing(client)


@pytest.fixture(scope="module")
def s3(server):
    with client_of(server) as client:
        yield client


class Bucket:
    """Calls an operation of the client for a new bucket, by default with the key ``k``."""

    def __init__(self, server, s3):
        self.name = uuid4().hex
        self.server = server
        self.s3 = s3
        server.create_bucket(self.name)

    def __getattr__(self, operation):
        return lambda key="k", **more: getattr(self.s3, operation)(Bucket=self.name, Key=key, **more)

    def put(self, key="k", storage_class="GLACIER"):
        return self.put_object(key, Body=b"data", StorageClass=storage_class).get("VersionId")

    def read(self, key="k", **more):
        return self.get_object(key, **more)["Body"].read()

    def restore(self, key="k", days=1, tier=None, **more):
        request = {"Days": days} | ({"GlacierJobParameters": {"Tier": tier}} if tier else {})
        return self.restore_object(key, RestoreRequest=request, **more)["ResponseMetadata"]["HTTPStatusCode"]

    def state(self, key="k", **more):
        return self.head_object(key, **more).get("Restore")

    def expiry(self):
        date = re.fullmatch('ongoing-request="false", expiry-date="(.+)"', self.state())[1]
        return parsedate_to_datetime(date)

    def age(self, **period):
        return self.server.age(self.name, **period)

    def versioning(self, status):
        self.s3.put_bucket_versioning(Bucket=self.name, VersioningConfiguration={"Status": status})


@pytest.fixture
def bucket(server, s3):
    return Bucket(server, s3)


@contextmanager
def refused(status=403, code="InvalidObjectState", **elements):
    with pytest.raises(ClientError) as caught:
        yield
    reply = caught.value.response
    assert reply["ResponseMetadata"]["HTTPStatusCode"] == status
    assert reply["Error"]["Code"] == code
    assert elements.items() <= reply["Error"].items()


def midnight_after(moment, days):
    return moment.replace(hour=0, minute=0, second=0, microsecond=0) + timedelta(days=days + 1)


def names(events):
    return [record["eventName"].removeprefix("ObjectRestore:") for record in events]


@pytest.mark.parametrize(
    ("storage_class", "tier", "minutes"),
    [
        ("GLACIER", "Expedited", 5),
        ("GLACIER", None, 300),
        ("GLACIER", "Bulk", 720),
        ("DEEP_ARCHIVE", "Standard", 720),
        ("DEEP_ARCHIVE", "Bulk", 2880),
    ],
)
def test_object_is_readable_after_the_time_of_its_tier(bucket, storage_class, tier, minutes):
    bucket.put(storage_class=storage_class)
    assert bucket.state() is None
    assert bucket.restore(tier=tier) == 202
    bucket.age(minutes=minutes - 1)
    assert bucket.state() == RUNNING
    with refused(StorageClass=storage_class):
        bucket.read()
    with refused(409, "RestoreAlreadyInProgress"):
        bucket.restore(tier=tier)
    bucket.age(minutes=1)
    reply = bucket.get_object()
    assert reply["Body"].read() == b"data"
    assert reply["StorageClass"] == storage_class
    assert reply["Restore"] == bucket.state() != RUNNING


def test_faster_tier_with_the_same_days_speeds_up_a_restore(bucket):
    bucket.put()
    events = Events(bucket.server, bucket.name)
    bucket.restore()
    for slower_or_longer in ({"tier": "Bulk"}, {"tier": "Expedited", "days": 2}):
        with refused(409, "RestoreAlreadyInProgress"):
            bucket.restore(**slower_or_longer)
    assert bucket.restore(tier="Expedited") == 202
    assert bucket.state() == RUNNING
    bucket.age(minutes=5)
    assert bucket.read() == b"data"
    assert names(events) == ["Post", "Post", "Completed"]


@pytest.mark.full
def test_copies_and_select_need_a_restored_source(bucket):
    bucket.put()
    source = f"{bucket.name}/k"
    upload = bucket.create_multipart_upload("parts")["UploadId"]
    query = {"Expression": "SELECT * FROM S3Object", "ExpressionType": "SQL"}
    formats = {"InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
    reads = (
        lambda: bucket.copy_object("copy", CopySource=source),
        lambda: bucket.upload_part_copy("parts", UploadId=upload, PartNumber=1, CopySource=source),
        lambda: list(bucket.select_object_content(**query, **formats)["Payload"]),
    )
    for read in reads:
        with refused(StorageClass="GLACIER"):
            read()
    assert bucket.get_object_attributes(ObjectAttributes=["StorageClass"])["StorageClass"] == "GLACIER"
    bucket.restore()
    bucket.age(hours=5)
    for read in reads:
        read()
    assert bucket.read("copy") == b"data"
    assert bucket.state("copy") is None


def test_copy_multipart_upload_and_transition_archive_an_object(bucket, s3):
    bucket.put_object("moved", Body=bytes(200_000))
    bucket.copy_object("copy", CopySource=f"{bucket.name}/moved", StorageClass="GLACIER")
    upload = bucket.create_multipart_upload("parts", StorageClass="GLACIER")["UploadId"]
    etag = bucket.upload_part("parts", UploadId=upload, PartNumber=1, Body=b"x")["ETag"]
    parts = {"Parts": [{"PartNumber": 1, "ETag": etag}]}
    bucket.complete_multipart_upload("parts", UploadId=upload, MultipartUpload=parts)
    rule = {"Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 30, "StorageClass": "GLACIER"}]}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket.name, LifecycleConfiguration={"Rules": [rule]})
    bucket.age(days=31)
    for key in ("moved", "copy", "parts"):
        with refused(StorageClass="GLACIER"):
            bucket.read(key)


def test_website_refuses_an_archived_page(bucket, s3, server):
    bucket.put("index.html")
    resource = f"arn:aws:s3:::{bucket.name}/*"
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": resource}
    s3.put_bucket_policy(Bucket=bucket.name, Policy=json.dumps({"Statement": [statement]}))
    s3.put_bucket_website(
        Bucket=bucket.name, WebsiteConfiguration={"IndexDocument": {"Suffix": "index.html"}}
    )
    request = urllib.request.Request(server.endpoint, headers={"Host": f"{bucket.name}.s3-website.localhost"})
    with pytest.raises(urllib.error.HTTPError) as caught:
        urllib.request.urlopen(request)
    with caught.value as reply:
        assert reply.status == 403
        assert b"InvalidObjectState" in reply.read()


@pytest.mark.parametrize("storage_class", ["STANDARD", "GLACIER_IR"])
def test_warm_object_is_readable_and_cannot_be_restored(bucket, storage_class):
    bucket.put(storage_class=storage_class)
    assert bucket.read() == b"data"
    with refused():
        bucket.restore()


@pytest.mark.parametrize(
    ("document", "status", "code"),
    [
        ({}, 400, "MalformedXML"),
        ({"Days": "x"}, 400, "MalformedXML"),
        ({"Days": 0}, 400, "InvalidArgument"),
        ({"Days": 30_001}, 400, "InvalidArgument"),
        ({"Days": 1, "GlacierJobParameters": {"Tier": "Fast"}}, 400, "MalformedXML"),
        ({"Days": 1, "GlacierJobParameters": {}}, 400, "MalformedXML"),
        ({"Days": 1, "GlacierJobParameters": {"Tier": "Bulk"}, "Tier": "Standard"}, 400, "MalformedXML"),
        ({"Days": 1, "GlacierJobParameters": {"Tier": "Expedited"}}, 400, "InvalidArgument"),
        ({"Days": 1, "Tier": "Expedited"}, 400, "InvalidArgument"),
        ({"Type": "SELECT", "OutputLocation": {"S3": {"BucketName": "b"}}}, 501, "NotImplemented"),
    ],
)
def test_invalid_request_starts_no_restore(bucket, document, status, code):
    bucket.put(storage_class="DEEP_ARCHIVE")
    with refused(status, code):
        bucket.restore_object(RestoreRequest=document)
    assert bucket.state() is None


def test_second_restore_changes_the_expiry_and_the_copy_expires(bucket):
    bucket.put()
    events = Events(bucket.server, bucket.name)
    began = datetime.now(UTC)
    bucket.restore(days=3)
    bucket.age(hours=5)
    assert midnight_after(began, 3) <= bucket.expiry() <= midnight_after(datetime.now(UTC), 3)
    assert bucket.restore(days=10) == 200
    assert midnight_after(began, 10) <= bucket.expiry() <= midnight_after(datetime.now(UTC), 10)
    bucket.age(days=9)
    assert bucket.read() == b"data"
    bucket.age(days=2)
    assert bucket.state() is None
    assert names(events) == ["Post", "Completed", "Delete"]
    with refused():
        bucket.read()
    assert bucket.restore() == 202


def test_one_ageing_completes_and_deletes_only_in_its_bucket(bucket, server, s3):
    other = Bucket(server, s3)
    for one in (bucket, other):
        one.put(storage_class="DEEP_ARCHIVE")
    events = Events(server, bucket.name)
    for one in (bucket, other):
        one.restore()
    bucket.age(days=30)
    post, completed, delete = events
    assert names(events) == ["Post", "Completed", "Delete"]
    assert other.state() == RUNNING
    data = completed["glacierEventData"]["restoreEventData"]
    assert data["lifecycleRestoreStorageClass"] == "DEEP_ARCHIVE"
    assert data["lifecycleRestorationExpiryTime"].endswith("T00:00:00.000Z")
    assert "lifecycleEventData" not in completed
    assert "glacierEventData" not in post | delete
    assert post["userIdentity"] != completed["userIdentity"]


def test_restore_completes_by_the_real_clock(bucket):
    bucket.put()
    events = Events(bucket.server, bucket.name)
    bucket.restore(tier="Expedited")
    bucket.age(seconds=299)
    events.wait("ObjectRestore:Completed", key="k", timeout=60)
    assert bucket.read() == b"data"


@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2", "list_object_versions"])
def test_listing_has_restore_status_on_request(bucket, s3, operation):
    def statuses(**more):
        page = getattr(s3, operation)(Bucket=bucket.name, Delimiter="/", **more)
        return [entry.get("RestoreStatus") for entry in page.get("Contents") or page["Versions"]]

    for key in ("a/folder", "cold", "k", "running"):
        bucket.put(key)
    bucket.restore(tier="Expedited")
    bucket.restore("running")
    bucket.age(minutes=5)
    restored = {"IsRestoreInProgress": False, "RestoreExpiryDate": bucket.expiry()}
    assert statuses(**STATUS) == [None, restored, {"IsRestoreInProgress": True}]
    assert statuses() == [None] * 3
    with refused(400, "InvalidArgument"):
        statuses(OptionalObjectAttributes=["Other"])


def test_restore_belongs_to_one_version(bucket, s3):
    bucket.versioning("Enabled")
    old = bucket.put()
    new = bucket.put()
    marker = bucket.delete_object()["VersionId"]
    with refused(404, "NoSuchKey"):
        bucket.restore()
    with refused(405, "MethodNotAllowed"):
        bucket.restore(VersionId=marker)
    assert bucket.restore(VersionId=old) == 202
    bucket.age(hours=5)
    assert bucket.read(VersionId=old) == b"data"
    with refused():
        bucket.read(VersionId=new)
    versions = s3.list_object_versions(Bucket=bucket.name, **STATUS)["Versions"]
    assert [one["VersionId"] for one in versions if "RestoreStatus" in one] == [old]


@pytest.mark.parametrize("versioning", [None, "Suspended"])
def test_restore_ends_with_its_version(bucket, server, versioning):
    def rows():
        (path,) = Path(server._folder).rglob("metadata.db")
        query = "SELECT count(*) FROM restores JOIN buckets ON id = bucket_id WHERE name = ?"
        with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as db:
            return db.execute(query, (bucket.name,)).fetchone()[0]

    if versioning:
        bucket.versioning(versioning)
    for key in ("overwritten", "deleted", "renamed"):
        bucket.put(key)
        bucket.restore(key)
    assert rows() == 3
    bucket.put("overwritten")
    bucket.delete_object("deleted")
    bucket.rename_object(RenameSource=f"{bucket.name}/renamed")
    assert rows() == 0
    assert bucket.state("overwritten") is None
    assert bucket.state() is None


def test_restore_needs_its_own_permission(bucket, server):
    bucket.versioning("Enabled")
    version = bucket.put()
    restoring = {"Days": 1}
    reading = {"Bucket": bucket.name, "Key": "k"}

    def session(action):
        policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]})
        with client_of(server, "sts") as sts:
            keys = sts.get_federation_token(Name="test", Policy=policy)["Credentials"]
        names = ("AccessKeyId", "SecretAccessKey", "SessionToken")
        client = boto3.Session(*map(keys.get, names), server.region).client(
            "s3", endpoint_url=server.endpoint
        )
        return closing(client)

    with session(["s3:Get*", "s3:Put*"]) as client, refused(403, "AccessDenied"):
        client.restore_object(**reading, RestoreRequest=restoring)
    with session("s3:RestoreObject") as client:
        client.restore_object(**reading, RestoreRequest=restoring, VersionId=version)
        with refused(403, "AccessDenied"):
            client.get_object(**reading)


@pytest.mark.full
def test_batch_job_restores_objects_and_copies_only_restored_ones(bucket, server):
    arn = f"arn:aws:s3:::{bucket.name}"

    def run(operation):
        generator = {"SourceBucket": arn, "EnableManifestOutput": False}
        with client_of(server, "s3control", inject_host_prefix=False) as control:
            # The endpoint rules put the account id in front of the host.
            control.meta.events.register("before-sign", lambda request, **_: without_account(request))
            job = control.create_job(
                **account,
                RoleArn="arn:aws:iam::1:role/r",
                Priority=1,
                Report={"Enabled": False},
                Operation=operation,
                ManifestGenerator={"S3JobManifestGenerator": generator},
            )["JobId"]
            wait_for(lambda: "TerminationDate" in control.describe_job(**account, JobId=job)["Job"])
            state = control.describe_job(**account, JobId=job)["Job"]
        return [state["ProgressSummary"][f"NumberOfTasks{outcome}"] for outcome in ("Succeeded", "Failed")]

    def without_account(request):
        request.url = request.url.replace(f"//{account['AccountId']}.", "//")
        assert request.url.startswith(f"{server.endpoint}/")

    account = {"AccountId": "123456789012"}
    bucket.put()
    copy = {"S3PutObjectCopy": {"TargetResource": arn, "TargetKeyPrefix": "copies"}}
    restore = {"S3InitiateRestoreObject": {"ExpirationInDays": 1, "GlacierJobTier": "BULK"}}
    assert run(copy) == [0, 1]
    assert run(restore) == [1, 0]
    assert run(restore) == [0, 1]
    bucket.age(hours=1)
    assert run({"S3InitiateRestoreObject": {"ExpirationInDays": 1, "GlacierJobTier": "STANDARD"}}) == [1, 0]
    bucket.age(hours=4)
    assert bucket.state() == RUNNING
    bucket.age(hours=1)
    assert run(copy) == [1, 0]


def test_part_of_an_archived_upload_is_read_only_before_its_completion(bucket):
    upload = {"UploadId": bucket.create_multipart_upload(StorageClass="GLACIER")["UploadId"]}
    etag = bucket.upload_part(**upload, PartNumber=1, Body=b"data")["ETag"]
    reply = bucket.get_part(**upload, PartNumber=1)
    assert reply["Body"].read() == b"data"
    assert reply["StorageClass"] == "GLACIER"
    bucket.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    bucket.restore(days=5)
    bucket.age(days=1)
    assert bucket.read() == b"data"
    with refused(StorageClass="GLACIER"):
        bucket.get_part(**upload, PartNumber=1)
