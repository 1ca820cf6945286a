"""GetPart with rights, versions, encryption and the other features of a real server."""

import pytest

from tests.access.iam.guarded_scene import add_user
from tests.features.snapshots.snapshot_scene import take
from tests.support.accounts import SECOND, THIRD
from tests.support.encryption import ARN, MODES, content, encrypting_server, mode_of, refused, to_read
from tests.support.iam_policies import allow, policy
from tests.support.wire.signed_wire import Unsigned, Wire

BODY = content(200_000)
READ = "s3:GetObject"
VERSION = "s3:GetObjectVersion"
INCOMPLETE = "s3:GetIncompleteUpload"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = encrypting_server(tmp_path_factory.mktemp("parts"))
    try:
        yield server.start()
    finally:
        server.kill()
    assert "Traceback" not in server.log.read_text()


def begin(s3, bucket, mode="plain", algorithm=None, **more):
    """The arguments that name the only part of a new upload."""
    at = {"Bucket": bucket, "Key": "k"}
    checksum = {"ChecksumAlgorithm": algorithm} if algorithm else {}
    upload = s3.create_multipart_upload(**at, **MODES[mode], **checksum, **more)["UploadId"]
    part = at | {"UploadId": upload, "PartNumber": 1}
    s3.upload_part(**part, Body=BODY, **to_read(mode), **checksum)
    return part


def upload_of(part):
    return {name: part[name] for name in ("Bucket", "Key", "UploadId")}


def complete(s3, part):
    (listed,) = s3.list_parts(**upload_of(part))["Parts"]
    del listed["Size"], listed["LastModified"]
    s3.complete_multipart_upload(**upload_of(part), MultipartUpload={"Parts": [listed]})
    return part


def status(s3, part, **more):
    try:
        assert s3.get_part(**part, **more)["Body"].read() == BODY
    except s3.exceptions.ClientError as error:
        return error.response["ResponseMetadata"]["HTTPStatusCode"]
    return 200


def target(part):
    return f"/{part['Bucket']}/k?part&partNumber=1&uploadId={part['UploadId']}"


@pytest.mark.parametrize("versions", [False, True])
def test_user_needs_the_right_to_read_and_that_for_unfinished_uploads(server, versions):
    bucket = server.bucket(versions=versions)
    unfinished = begin(server.s3, bucket)
    completed = complete(server.s3, begin(server.s3, bucket))
    parts = (unfinished, completed, unfinished | {"UploadId": "missing"})
    needed, other = (VERSION, READ) if versions else (READ, VERSION)
    for actions, expected in (
        ([needed, INCOMPLETE], [200, 200, 404]),
        ([needed], [403, 200, 404]),
        ([other, INCOMPLETE, "s3:List*", "s3:PutObject"], [403, 403, 403]),
    ):
        s3 = server.client(add_user(server, allow(actions, f"{bucket}/*"))[1])
        assert [status(s3, part) for part in parts] == expected, actions


def test_older_null_version_needs_the_right_to_versions(server):
    bucket = server.bucket()
    part = complete(server.s3, begin(server.s3, bucket))
    reader = server.client(add_user(server, allow(READ, f"{bucket}/*"))[1])
    server.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    assert status(reader, part) == 200
    server.s3.delete_object(Bucket=bucket, Key="k")
    assert status(reader, part) == 403
    assert status(server.s3, part) == 200


def test_part_is_read_until_its_version_is_deleted(server):
    at = {"Bucket": server.bucket(versions=True), "Key": "k"}
    part = complete(server.s3, begin(server.s3, at["Bucket"], StorageClass="STANDARD_IA"))
    version = server.s3.head_object(**at)["VersionId"]
    server.s3.put_object_tagging(**at, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
    server.s3.put_object(**at, Body=b"newer")
    reply = server.s3.get_part(**part)
    assert reply["Body"].read() == BODY
    assert reply["VersionId"] == version
    assert reply["StorageClass"] == "STANDARD_IA"
    server.s3.delete_object(**at, VersionId=version)
    assert status(server.s3, part) == 404


def test_part_of_a_renamed_object_is_not_found(server):
    part = complete(server.s3, begin(server.s3, server.bucket()))
    server.s3.rename_object(Bucket=part["Bucket"], Key="new", RenameSource="k")
    assert [status(server.s3, part | {"Key": key}) for key in ("k", "new")] == [404, 404]


@pytest.mark.parametrize("grant", ["acl", "policy"])
def test_public_bucket_does_not_show_unfinished_uploads(server, grant):
    bucket = server.bucket(**{"ACL": "public-read-write"} if grant == "acl" else {})
    if grant == "policy":
        public = allow(READ, f"{bucket}/*") | {"Principal": "*"}
        server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(public))
    part = begin(server.s3, bucket, **{"ACL": "public-read"} if grant == "acl" else {})
    anonymous = Unsigned(server)
    other = server.client(SECOND)
    assert anonymous.ask("GET", target(part)).status == 403
    assert status(other, part) == 403
    complete(server.s3, part)
    assert anonymous.ask("GET", target(part)).body == BODY
    assert status(other, part) == 200


def test_bucket_owner_reads_the_upload_of_another_account_only_with_a_grant(server):
    owner = server.client(SECOND)
    writer = server.client(THIRD)
    bucket = "of-second"
    owner.create_bucket(Bucket=bucket, ACL="public-read-write")
    private = begin(writer, bucket)
    granted = begin(writer, bucket, ACL="bucket-owner-read")
    assert [status(s3, part) for s3 in (writer, owner) for part in (private, granted)] == [200, 200, 403, 200]


def test_bucket_policy_gives_another_account_its_own_unfinished_upload(server):
    bucket = server.bucket()
    other = server.client(SECOND)
    statement = allow(["s3:PutObject", INCOMPLETE], f"{bucket}/*") | {"Principal": "*"}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    part = begin(other, bucket)
    assert status(other, part) == 200
    assert status(server.client(THIRD), part) == 403


def test_bucket_policy_gives_another_account_unfinished_uploads_by_tag_if_it_pays(server):
    bucket = server.bucket()
    other = server.client(SECOND)
    condition = {"StringEquals": {"s3:ExistingObjectTag/shared": "yes"}}
    statement = allow([READ, INCOMPLETE], f"{bucket}/*") | {"Principal": "*", "Condition": condition}
    server.s3.put_bucket_policy(Bucket=bucket, Policy=policy(statement))
    shared = begin(server.s3, bucket, Tagging="shared=yes")
    private = begin(server.s3, bucket)
    assert status(other, shared) == 200
    assert status(other, private) == 403
    assert status(other, shared, ExpectedBucketOwner="999999999999") == 403
    server.s3.put_bucket_request_payment(Bucket=bucket, RequestPaymentConfiguration={"Payer": "Requester"})
    assert status(other, shared) == 403
    reply = other.get_part(**shared, RequestPayer="requester")
    assert reply["Body"].read() == BODY
    assert reply["RequestCharged"] == "requester"


def test_right_to_unfinished_uploads_is_simulated(server):
    bucket = server.bucket()
    name, _ = add_user(server, allow(INCOMPLETE, f"{bucket}/a"))
    reply = server.iam.simulate_principal_policy(
        PolicySourceArn=server.iam.get_user(UserName=name)["User"]["Arn"],
        ActionNames=[INCOMPLETE],
        ResourceArns=[f"arn:aws:s3:::{bucket}/{key}" for key in "ab"],
    )
    assert [result["EvalDecision"] for result in reply["EvaluationResults"]] == ["allowed", "implicitDeny"]
    with refused(400, "InvalidInput", "needs s3:GetObject"):
        server.iam.simulate_principal_policy(
            PolicySourceArn=server.iam.get_user(UserName=name)["User"]["Arn"],
            ActionNames=["s3:GetPart"],
            ResourceArns=[f"arn:aws:s3:::{bucket}/a"],
        )


@pytest.mark.parametrize("mode", ["s3", "kms"])
def test_encrypted_part_is_read_also_after_a_change_of_its_key(server, mode):
    part = begin(server.s3, server.bucket(), mode, "SHA256")
    (listed,) = server.s3.list_parts(**upload_of(part))["Parts"]

    def check(expected_mode):
        reply = server.s3.get_part(**part, ChecksumMode="ENABLED")
        assert reply["Body"].read() == BODY
        assert mode_of(reply) == expected_mode
        assert reply["ETag"] == listed["ETag"]
        assert reply["ChecksumSHA256"] == listed["ChecksumSHA256"]
        assert server.s3.get_part(**part, Range="bytes=70000-")["Body"].read() == BODY[70000:]

    check(mode)
    complete(server.s3, part)
    check(mode)
    encryption = {"SSEKMS": {"KMSKeyArn": f"{ARN}two"}}
    server.s3.update_object_encryption(Bucket=part["Bucket"], Key="k", ObjectEncryption=encryption)
    check("other-kms")
    assert Wire(server).ask("GET", target(part), x_amz_server_side_encryption="AES256").status == 400


def test_upload_with_a_customer_key_is_refused(server):
    part = begin(server.s3, server.bucket(), "customer")
    with refused(400, "InvalidRequest", "SSE-C"):
        server.s3.get_part(**part)


def test_snapshot_header_does_not_return_the_live_part(server):
    bucket = server.bucket()
    snapshot = take(server, bucket, None)["version"]
    part = complete(server.s3, begin(server.s3, bucket))
    assert Wire(server).ask("GET", target(part), x_tigris_snapshot_version=snapshot).status == 501


def test_abort_with_the_listed_time_removes_the_upload(server):
    part = begin(server.s3, server.bucket())
    (listed,) = server.s3.list_multipart_uploads(Bucket=part["Bucket"])["Uploads"]
    abort = upload_of(part) | {"IfMatchInitiatedTime": listed["Initiated"]}
    server.s3.abort_multipart_upload(**abort)
    assert status(server.s3, part) == 404
    with refused(403, "AccessDenied"):
        server.client(SECOND).abort_multipart_upload(**abort)
