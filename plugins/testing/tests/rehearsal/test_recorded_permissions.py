"""``permissions()``: the recorded policy, and the same code under it."""

import json
from datetime import UTC, datetime

import httpx
import pytest
from bleepstore_testing.rehearsal.roles import role_kinds
from bleepstore_testing.rehearsal.roles.role_kinds import Needed, RecordingRole, RestrictedRole
from botocore.handlers import validate_bucket_name

from plugins.testing.tests.rehearsal import role_server
from plugins.testing.tests.rehearsal.role_server import (
    READ_ONLY,
    allow,
    client,
    policy,
    status,
)

running_server = role_server.running_server
server = role_server.server
s3 = role_server.s3

FUTURE = datetime(2100, 1, 1, tzinfo=UTC)
ARN = "arn:aws:s3:::"


def prepare(server, s3):
    """Returns the id of the version ``versions/in/a``, which is tagged and locked."""
    server.reset(initial=True)
    server.create_bucket("data")
    s3.put_object(Bucket="data", Key="in/tagged", Body=b"x", Tagging="a=b")
    s3.create_bucket(Bucket="versions", ObjectLockEnabledForBucket=True)
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": FUTURE}
    reply = s3.put_object(
        Bucket="versions", Key="in/a", Tagging="a=b", ObjectLockLegalHoldStatus="OFF", **lock
    )
    return reply["VersionId"]


def copy_tagged(s3, version):
    s3.copy_object(Bucket="versions", Key="out/a", CopySource="data/in/tagged")


def copy_version(s3, version):
    s3.copy_object(Bucket="data", Key="out/a", CopySource=f"versions/in/a?versionId={version}")


def copy_missing(s3, version):
    return status(s3.copy_object, Bucket="versions", Key="out/a", CopySource="data/in/missing")


def copy_part(s3, version):
    upload = {"Bucket": "versions", "Key": "out/a"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    etag = s3.upload_part_copy(**upload, PartNumber=1, CopySource="data/in/tagged")["CopyPartResult"]["ETag"]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})


def abort_upload(s3, version):
    upload = {"Bucket": "data", "Key": "out/a"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    s3.list_parts(**upload)
    s3.list_multipart_uploads(Bucket="data")
    s3.abort_multipart_upload(**upload)
    return status(s3.list_parts, **upload)


def change_tags(s3, version):
    s3.put_object_tagging(Bucket="versions", Key="in/a", VersionId=version, Tagging={"TagSet": []})
    s3.delete_object_tagging(Bucket="data", Key="in/tagged")


def read_tagged(s3, version):
    s3.head_object(Bucket="data", Key="in/tagged")


def read_locked_version(s3, version):
    s3.list_object_versions(Bucket="versions")
    reply = s3.get_object(Bucket="versions", Key="in/a", VersionId=version)
    return reply["ObjectLockMode"], reply["ObjectLockLegalHoldStatus"]


def delete_locked_version(s3, version):
    s3.delete_object(Bucket="versions", Key="in/a", VersionId=version, BypassGovernanceRetention=True)


def delete_several(s3, version):
    keys = [{"Key": "out/b"}, {"Key": "in/a", "VersionId": version}]
    return s3.delete_objects(Bucket="versions", Delete={"Objects": keys})["Errors"][0]["Message"]


def put_with_headers(s3, version):
    lock = {"ObjectLockMode": "GOVERNANCE", "ObjectLockRetainUntilDate": FUTURE}
    s3.put_object(Bucket="versions", Key="out/a", ACL="public-read", ObjectLockLegalHoldStatus="ON", **lock)


def put_private(s3, version):
    s3.put_object(Bucket="data", Key="out/a", ACL="private")


def manage_buckets(s3, version):
    s3.create_bucket(Bucket="new", ObjectLockEnabledForBucket=True)
    s3.delete_bucket(Bucket="new")
    return len(s3.list_buckets()["Buckets"]), status(s3.delete_bucket, Bucket="data")


def head_bucket(s3, version):
    s3.head_bucket(Bucket="data")


def read_missing_key(s3, version):
    return status(s3.get_object, Bucket="data", Key="in/missing")


def use_missing_bucket(s3, version):
    return status(s3.head_bucket, Bucket="absent"), status(s3.put_object, Bucket="absent", Key="out/a")


def use_presigned(s3, version):
    url = s3.generate_presigned_url("get_object", {"Bucket": "data", "Key": "in/tagged"})
    form = s3.generate_presigned_post("data", "out/a")
    post = httpx.post(form["url"], data=form["fields"], files={"file": b"x"})
    return httpx.get(url).status_code, post.status_code


def put_special_characters(s3, version):
    s3.put_object(Bucket="data", Key="*?${x}/a")


EXPECTED = {
    copy_tagged: "GetObject data/in/*, GetObjectTagging data/in/*, PutObject versions/out/*, "
    "PutObjectTagging versions/out/*",
    copy_version: "GetObjectVersion versions/in/*, GetObjectVersionTagging versions/in/*, "
    "PutObject data/out/*, PutObjectTagging data/out/*",
    copy_missing: "GetObject data/in/*, ListBucket data, PutObject versions/out/*",
    copy_part: "AbortMultipartUpload versions/out/*, GetObject data/in/*, PutObject versions/out/*",
    abort_upload: "AbortMultipartUpload data/out/*, ListBucketMultipartUploads data, "
    "ListMultipartUploadParts data/out/*, PutObject data/out/*",
    change_tags: "DeleteObjectTagging data/in/*, PutObjectVersionTagging versions/in/*",
    read_tagged: "GetObject data/in/*",
    read_locked_version: "GetObjectLegalHold versions/in/*, GetObjectRetention versions/in/*, "
    "GetObjectVersion versions/in/*, ListBucketVersions versions",
    delete_locked_version: "BypassGovernanceRetention versions/in/*, DeleteObjectVersion versions/in/*",
    delete_several: "DeleteObject versions/out/*, DeleteObjectVersion versions/in/*",
    put_with_headers: "PutObject versions/out/*, PutObjectAcl versions/out/*, "
    "PutObjectLegalHold versions/out/*, PutObjectRetention versions/out/*",
    put_private: "PutObject data/out/*, PutObjectAcl data/out/*",
    manage_buckets: "CreateBucket new, DeleteBucket data, DeleteBucket new, ListAllMyBuckets *, "
    "PutBucketObjectLockConfiguration new, PutBucketVersioning new",
    head_bucket: "ListBucket data",
    read_missing_key: "GetObject data/in/*, ListBucket data",
    use_missing_bucket: "ListBucket absent, PutObject absent/out/*",
    use_presigned: "GetObject data/in/*, PutObject data/out/*",
    put_special_characters: "PutObject data/${*}${?}${$}{x}/*",
}


def grants(document):
    return sorted(
        f"{action.removeprefix('s3:')} {resource.removeprefix(ARN)}"
        for statement in document["Statement"]
        for action in statement["Action"]
        for resource in statement["Resource"]
    )


@pytest.mark.parametrize("code", EXPECTED, ids=lambda code: code.__name__)
def test_replay_under_recorded_policy_has_the_same_result(server, s3, code):
    version = prepare(server, s3)
    with server.permissions() as used:
        result = code(s3, version)
    assert grants(used.policy(prefix_depth=1)) == EXPECTED[code].split(", ")

    for depth in (0, 1):
        version = prepare(server, s3)
        with server.policy(used.policy(prefix_depth=depth)):
            assert code(s3, version) == result


def test_policy_is_available_inside_the_block_and_fixed_after_it(server, s3):
    with server.permissions() as used:
        s3.put_object(Bucket="data", Key="raw/a")
        inside = used.policy()
    s3.list_buckets()
    assert inside == policy(allow(["s3:PutObject"], [f"{ARN}data/*"]))
    assert used.policy() == inside


def test_wider_prefix_covers_narrower_ones(server, s3):
    with server.permissions() as used:
        for key in ("raw/a", "raw/2026/a", "out/2026/05/a"):
            s3.put_object(Bucket="data", Key=key)
    assert grants(used.policy(prefix_depth=2)) == ["PutObject data/out/2026/*", "PutObject data/raw/*"]


def test_rename_replaces_a_bucket_and_refuses_an_unused_one(server, s3):
    with server.permissions() as used:
        s3.head_bucket(Bucket="data")
    assert grants(used.policy(rename={"data": "reports"})) == ["ListBucket reports"]
    with pytest.raises(ValueError, match="the buckets are: data"):
        used.policy(rename={"reports": "data"})


def test_helpers_are_not_recorded_and_the_empty_policy_grants_nothing(server, s3):
    with server.permissions() as used:
        server.create_bucket("new")
    assert grants(used.policy()) == ["sts:GetCallerIdentity *"]
    with server.policy(used.policy()):
        assert status(s3.list_buckets) == 403


def test_iam_calls_work_and_are_recorded(server):
    iam = client(server, "iam")
    with server.permissions() as used:
        iam.create_user(UserName="anna")
        iam.put_user_policy(UserName="anna", PolicyName="read", PolicyDocument=json.dumps(READ_ONLY))
        client(server, "sts").get_session_token()
    assert grants(used.policy()) == ["iam:CreateUser *", "iam:PutUserPolicy *"]


def test_extension_is_not_recorded(server, s3):
    def ask_for_default_class(request, **_):
        request.url = request.url.replace("?location", "?default-storage-class")

    s3.meta.events.register("before-sign", ask_for_default_class)
    with server.permissions() as used:
        status(s3.get_bucket_location, Bucket="data")
    assert len(server.requests("GetBucketDefaultStorageClass")) == 1
    assert grants(used.policy()) == ["sts:GetCallerIdentity *"]


def test_recordings_inside_and_around_a_policy_have_the_refused_request(server, s3):
    with server.permissions() as outer, server.policy(READ_ONLY), server.permissions() as inner:
        assert status(s3.put_object, Bucket="data", Key="a") == 403
    assert grants(outer.policy()) == ["PutObject data/*"]
    assert grants(inner.policy()) == ["PutObject data/*"]


def test_full_recording_widens_folders_and_then_counts(monkeypatch):
    monkeypatch.setattr(role_kinds, "MAX_FOLDERS", 1)
    monkeypatch.setattr(role_kinds, "MAX_PERMISSIONS", 2)
    role = RecordingRole()
    for bucket, folder in (("data", "a/"), ("data", "b/"), ("data", "c/"), ("other", "a/")):
        role.note_permission(Needed("s3:GetObject", bucket, folder))
    assert {needed.folder for needed in role.permissions} == {"a/", ""}
    assert role.dropped == 1


def test_full_list_of_refusals_only_counts():
    role = RestrictedRole(name="the policy", policy=None)
    for number in range(role_kinds.MAX_REFUSALS + 3):
        role.note_refusal(str(number))
    assert len(role.refusals) == role_kinds.MAX_REFUSALS
    assert role.dropped == 3


def test_invalid_bucket_name_is_not_recorded(server):
    s3 = client(server, parameter_validation=False)
    s3.meta.events.unregister("before-parameter-build.s3", validate_bucket_name)
    with server.permissions() as used:
        status(s3.head_bucket, Bucket="$unlikely$")
        s3.head_bucket(Bucket="data")
    assert used.policy() == policy(allow(["s3:ListBucket"], [ARN + "data"]))


@pytest.mark.parametrize(
    ("method", "action"), [("put_object", "s3:PutObject"), ("delete_object", "s3:DeleteObject")]
)
def test_condition_on_an_etag_needs_get_object(server, s3, method, action):
    etag = s3.put_object(Bucket="data", Key="a")["ETag"]
    with server.policy(policy(allow(action))):
        assert status(getattr(s3, method), Bucket="data", Key="a", IfMatch=etag) == 403
    with server.permissions() as used:
        getattr(s3, method)(Bucket="data", Key="a", IfMatch=etag)
    assert used.policy() == policy(allow(sorted([action, "s3:GetObject"]), [ARN + "data/*"]))
