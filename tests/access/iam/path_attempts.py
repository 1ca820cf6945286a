"""The scene of ``test_every_path.py``, and the attempts that need several calls."""

import secrets
import time
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import httpx

from tests.access.iam.guarded_scene import (
    ENCRYPTED,
    EVERYONE_READS,
    LOCKED,
    PUBLIC,
    TAGGED,
    UNTIL,
    admin_call,
    put_logging,
)
from tests.features.snapshots.snapshot_scene import take
from tests.support.accounts import Account
from tests.support.commands import run
from tests.support.encryption import ARN
from tests.support.jobs import arn
from tests.support.query_calls import KeyPair
from tests.support.replication import put_rules, rule
from tests.support.server import ServerProcess

NEW = TAGGED | PUBLIC | ENCRYPTED | LOCKED
TAGS = [{"Key": "class", "Value": "secret"}]
RETENTION = {"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL}
OTHER_KEY = {"SSEKMS": {"KMSKeyArn": f"{ARN}two"}}


class Refused(Exception):
    pass


@dataclass
class Scene:
    """One try of one path. All objects are below ``secret/``, and have a tag, an ACL and encryption."""

    server: ServerProcess
    bucket: str
    """It has object lock."""
    other: str
    """A destination with object lock and default encryption."""
    fork: str
    user: Account | KeyPair
    s3: Any
    control: Any

    def object(self, *, annotated=False, **more):
        """The arguments that name a new object, and its version id."""
        at = {"Bucket": self.bucket, "Key": f"secret/{secrets.token_hex(4)}"}
        written = self.server.s3.put_object(**at, Body=b"1\n", **TAGGED, **PUBLIC, **ENCRYPTED, **more)
        if annotated:
            self.server.s3.put_object_annotation(**at, AnnotationName="note", AnnotationPayload=b"text")
        return at, written["VersionId"]

    @property
    def at(self):
        return self.object()[0]

    @property
    def new(self):
        return {"Bucket": self.other, "Key": f"secret/{secrets.token_hex(4)}"}

    def upload(self, **more):
        """The arguments that name an upload of the administrator."""
        at = self.new
        reply = self.server.s3.create_multipart_upload(**at, **ENCRYPTED, **more)
        return at | {"UploadId": reply["UploadId"]}

    def job(self, operation, *, version=False, control=None):
        at, id = self.object()
        row = (at["Bucket"], at["Key"], id)[: 2 + version]
        fields = ("Bucket", "Key", "VersionId")
        manifest = self.server.jobs.manifest([row], fields[: 2 + version])
        (code,) = self.server.jobs.outcomes(operation, manifest, control=control or self.control).values()
        assert code in ("", "AccessDenied")
        if code:
            raise Refused


def old_version(scene):
    at, version = scene.object()
    return at | {"VersionId": version}


def post(scene):
    fields = {"acl": "public-read", "x-amz-server-side-encryption": "aws:kms"}
    conditions = [{name: value} for name, value in fields.items()]
    form = scene.s3.generate_presigned_post(**scene.new, Fields=fields, Conditions=conditions)
    status = httpx.post(form["url"], data=form["fields"], files={"file": b"1"}, trust_env=False).status_code
    assert status in (204, 403)
    if status == 403:
        raise Refused


def delete_objects(scene):
    named = old_version(scene)
    reply = scene.s3.delete_objects(Bucket=named.pop("Bucket"), Delete={"Objects": [named]})
    if "Errors" in reply:
        raise Refused


def complete(scene):
    upload = scene.upload()
    etag = scene.server.s3.upload_part(**upload, PartNumber=1, Body=b"1")["ETag"]
    scene.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


def get_part(scene, *, is_completed):
    upload = scene.upload(**TAGGED)
    s3 = scene.server.s3
    parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"1")["ETag"]}]
    if is_completed:
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    scene.s3.get_part(**upload, PartNumber=1)["Body"].read()


def rename(scene):
    at = scene.at
    scene.s3.rename_object(Bucket=at["Bucket"], Key=f"{at['Key']}-new", RenameSource=at["Key"])


def move(scene):
    at = scene.at
    source = f"{at['Bucket']}/{at['Key']}"
    keys = scene.user
    environ = {"BLEEPSTORE_AUTH_ACCESS_KEY": keys.access_key, "BLEEPSTORE_AUTH_SECRET_KEY": keys.secret_key}
    try:
        run("mv", f"s3://{source}", f"s3://{source}-new", "--endpoint", scene.server.url, environ=environ)
    except AssertionError as error:
        raise (Refused if "AccessDenied" in str(error) else error) from None


def select(scene):
    serialization = {"InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
    query = {"Expression": "SELECT * FROM S3Object", "ExpressionType": "SQL"}
    list(scene.s3.select_object_content(**scene.at, **query, **serialization)["Payload"])


def now():
    """A time after all earlier writes, and before all later ones."""
    time.sleep(0.002)
    moment = datetime.now(UTC).isoformat(timespec="milliseconds")
    time.sleep(0.002)
    return moment


def undo(scene, path, key, **goal):
    content = {**goal, "prefix": key, "dry_run": False}
    # Headers of the call must not change the decision.
    headers = {"x_amz_acl": "private", "x_amz_server_side_encryption": "AES256"}
    status, done = admin_call(scene.server, "POST", path, content, scene.user, **headers)
    assert status == 200, done
    assert done["restored"] + done["deleted"] + done["denied"] == 1, done
    if done["denied"]:
        raise Refused


def undo_deletion(scene):
    at = scene.at
    moment = now()
    scene.server.s3.delete_object(**at)
    undo(scene, f"/buckets/{scene.bucket}/undo", at["Key"], to=moment)


def undo_upload(scene):
    moment = now()
    undo(scene, f"/buckets/{scene.bucket}/undo", scene.at["Key"], to=moment)


def restore_snapshot(scene, *, of_upload=False):
    at = scene.at
    version = take(scene.server, scene.bucket, None)["version"]
    if of_upload:
        at = scene.at
    else:
        scene.server.s3.delete_object(**at)
    undo(scene, f"/buckets/{scene.bucket}/snapshots/{version}/restore", at["Key"])


def delete_job(scene):
    control = scene.server.jobs.control_client(scene.user)

    def change_operation(request, **_):  # S3DeleteObject is not in the model of the SDK
        request.data = request.data.replace(b"S3DeleteObjectTagging", b"S3DeleteObject")

    control.meta.events.register("before-sign.s3-control", change_operation)
    scene.job({"S3DeleteObjectTagging": {}}, version=True, control=control)


def add_tags_job(scene):
    control = scene.server.jobs.control_client(scene.user)

    def change_operation(request, **_):  # S3AddObjectTagging is not in the model of the SDK
        request.data = request.data.replace(b"S3PutObjectTagging", b"S3AddObjectTagging")

    control.meta.events.register("before-sign.s3-control", change_operation)
    scene.job({"S3PutObjectTagging": {"TagSet": TAGS}}, control=control)


def copy_job(scene):
    copy = {
        "TargetResource": arn(scene.other),
        "CannedAccessControlList": "public-read",
        "NewObjectTagging": TAGS,
    }
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": UNTIL}
    scene.job({"S3PutObjectCopy": copy | lock | {"SSEAwsKmsKeyId": f"{ARN}one"}}, version=True)


def replicate(scene):
    put_rules(scene.s3, scene.bucket, rule(scene.other))
    scene.server.s3.delete_bucket_replication(Bucket=scene.bucket)


def log(scene):
    put_logging(scene.s3, scene.bucket, scene.other, "secret", TargetGrants=[EVERYONE_READS])
    scene.server.s3.put_bucket_logging(Bucket=scene.bucket, BucketLoggingStatus={})
