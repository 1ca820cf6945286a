"""An SSE-KMS object is served neither to anonymous clients nor against a deny of ``kms:Decrypt``."""

import base64
import json
from contextlib import ExitStack

import httpx
import pytest

from tests.access.iam.guarded_scene import add_user
from tests.support.accounts import FIRST
from tests.support.encryption import ARN, MODES, refused
from tests.support.iam_policies import allow, policy
from tests.support.jobs import arn, job_server
from tests.support.query_calls import KeyPair
from tests.support.replication import put_rules, rule, versioned_bucket, wait_until_sent
from tests.support.wire.signed_wire import Unsigned, Wire

TEXT = b"secret\n"
EVERYTHING = allow("*")
OBJECT_CONTEXT = "kms:EncryptionContext:aws:s3:arn"


def deny_decrypt(**elements):
    statement = {"Effect": "Deny", "Action": "kms:Decrypt", **elements}
    return statement if "NotResource" in elements else {"Resource": "*", **statement}


def denied():
    return refused(403, "AccessDenied", "kms:Decrypt")


GATEWAY = pytest.param("gateway", marks=pytest.mark.system)
in_each_mode = pytest.mark.parametrize("server", ["aws", "minio", GATEWAY], indirect=True)
in_each_dialect = pytest.mark.parametrize("server", ["aws", "minio"], indirect=True)


def gateway_of(cloud, bucket, directory):
    """A gateway in front of a bucket of another server. It is not started."""
    section = {"endpoint_url": cloud.url, "bucket": bucket, "region": cloud.region}
    gateway = job_server(directory, storage={"backend": "aws", "aws": section})
    gateway.environ = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
    gateway.kms_keys = ()
    return gateway


@pytest.fixture(scope="module")
def server(request, tmp_path_factory):
    """A store with the rules of AWS or MinIO, or a gateway in front of a store."""
    mode = getattr(request, "param", "aws")
    directory = tmp_path_factory.mktemp("kms-readers")
    with ExitStack() as stack:
        server = job_server(directory / "store")
        stack.callback(server.kill)
        if mode == "minio":
            server.settings["server"]["dialect"] = "minio"
        server.start()
        if mode == "gateway":
            server = gateway_of(server, server.bucket(), directory / "gateway")
            stack.callback(server.kill)
            server.start()
        yield server


@pytest.fixture
def bucket(server):
    """A public bucket with the objects ``kms`` (in the key ``one``), ``other-kms`` and ``s3``."""
    name = server.bucket()
    for mode in ("kms", "other-kms", "s3"):
        server.s3.put_object(Bucket=name, Key=mode, Body=TEXT, **MODES[mode])
    public = allow(["s3:GetObject*", "s3:PutObject"], f"{name}/*") | {"Principal": "*"}
    server.s3.put_bucket_policy(Bucket=name, Policy=policy(public))
    return name


@pytest.fixture
def user(server):
    """The keys of a user who may do everything, except decrypt with the key ``one``."""
    return add_user(server, EVERYTHING, deny_decrypt(Resource=f"{ARN}one"))[1]


def kms_rule(destination):
    return rule(
        destination,
        SourceSelectionCriteria={"SseKmsEncryptedObjects": {"Status": "Enabled"}},
        to={"EncryptionConfiguration": {"ReplicaKmsKeyID": "two"}},
    )


def upload_one_part(s3, bucket):
    at = {"Bucket": bucket, "Key": "parts"}
    at["UploadId"] = s3.create_multipart_upload(**at, **MODES["kms"])["UploadId"]
    return at, s3.upload_part(**at, PartNumber=1, Body=TEXT)["ETag"]


@in_each_mode
def test_anonymous_client_cannot_read(server, bucket):
    anonymous = Unsigned(server)
    assert anonymous.read(f"/{bucket}/s3") == TEXT
    reply = anonymous.ask("GET", f"/{bucket}/kms")
    assert reply.status == 400
    assert b"<Code>InvalidArgument</Code>" in reply.body
    assert b"Signature Version 4" in reply.body
    assert anonymous.ask("HEAD", f"/{bucket}/kms").status == 400
    assert anonymous.ask("GET", f"/{bucket}/kms?partNumber=1").status == 400
    assert anonymous.ask("GET", f"/{bucket}/kms?attributes", x_amz_object_attributes="ETag").status == 400
    assert anonymous.ask("PUT", f"/{bucket}/copy", x_amz_copy_source=f"{bucket}/kms").status == 400
    assert anonymous.ask("POST", f"/{bucket}/kms?select&select-type=2").status == 400


def test_anonymous_client_learns_nothing_about_a_private_object(server):
    bucket = server.bucket()
    server.s3.put_object(Bucket=bucket, Key="kms", Body=TEXT, **MODES["kms"])
    assert Unsigned(server).ask("GET", f"/{bucket}/kms").status == 403


@in_each_mode
def test_website_does_not_show_the_object(server, bucket):
    website = {"IndexDocument": {"Suffix": "kms"}, "ErrorDocument": {"Key": "other-kms"}}
    server.s3.put_bucket_website(Bucket=bucket, WebsiteConfiguration=website)
    host = {"host": f"{bucket}.s3-website.localhost"}
    assert httpx.get(f"{server.url}/s3", headers=host).content == TEXT
    for path, status in (("/", 400), ("/kms", 400), ("/missing", 404)):
        reply = httpx.get(server.url + path, headers=host)
        assert reply.status_code == status
        assert TEXT not in reply.content


@in_each_mode
def test_deny_refuses_each_way_to_the_content(server, bucket, user):
    s3 = server.client(user)
    at = {"Bucket": bucket, "Key": "kms"}
    upload = s3.create_multipart_upload(Bucket=bucket, Key="copy")["UploadId"]
    with denied():
        s3.get_object(**at)
    with denied():
        s3.get_object(**at, VersionId="null", Range="bytes=0-1")
    with denied():
        s3.copy_object(Bucket=bucket, Key="copy", CopySource=at)
    with denied():
        s3.upload_part_copy(Bucket=bucket, Key="copy", UploadId=upload, PartNumber=1, CopySource=at)
    with denied():
        csv = {"InputSerialization": {"CSV": {}}, "OutputSerialization": {"CSV": {}}}
        s3.select_object_content(**at, Expression="SELECT * FROM S3Object", ExpressionType="SQL", **csv)
    assert httpx.get(s3.generate_presigned_url("get_object", at)).status_code == 403


@in_each_dialect
def test_deny_refuses_the_operations_that_gateways_lack(server, bucket, user):
    s3 = server.client(user)
    at = {"Bucket": bucket, "Key": "kms"}
    server.s3.put_object_annotation(**at, AnnotationName="note", AnnotationPayload=TEXT)
    with denied():
        s3.get_object_annotation(**at, AnnotationName="note")
    with denied():
        s3.update_object_encryption(**at, ObjectEncryption={"SSEKMS": {"KMSKeyArn": f"{ARN}two"}})
    with refused(403, "AccessDenied"):
        s3.rename_object(Bucket=bucket, Key="copy", RenameSource=f"{bucket}/kms")


def test_deny_leaves_other_keys_and_the_metadata_readable(server, bucket, user):
    s3 = server.client(user)
    at = {"Bucket": bucket, "Key": "kms"}
    assert s3.get_object(Bucket=bucket, Key="other-kms")["Body"].read() == TEXT
    assert s3.get_object(Bucket=bucket, Key="s3")["Body"].read() == TEXT
    assert s3.head_object(**at)["ContentLength"] == len(TEXT)
    assert s3.get_object_tagging(**at)["TagSet"] == []
    s3.put_object(**at, Body=TEXT, **MODES["kms"])
    with refused(403, "403"):
        s3.head_object(**at, ChecksumMode="ENABLED")
    with denied():
        s3.get_object_attributes(**at, ObjectAttributes=["Checksum"])


def test_parts_are_refused_before_and_after_the_completion(server, bucket, user):
    at, etag = upload_one_part(server.s3, bucket)
    target = f"/{bucket}/parts?part&uploadId={at['UploadId']}&partNumber=1"
    assert Wire(server, user).ask("GET", target).status == 403
    server.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert Wire(server).ask("GET", target).body == TEXT
    assert Wire(server, user).ask("GET", target).status == 403
    assert Unsigned(server).ask("GET", target).status == 400


@in_each_mode
def test_job_cannot_copy_the_object(server, bucket, user):
    objects = server.jobs.manifest([(bucket, "kms"), (bucket, "s3")])
    copy = {"S3PutObjectCopy": {"TargetResource": arn(server.bucket())}}
    outcomes = server.jobs.outcomes(copy, objects, control=server.jobs.control_client(user))
    assert outcomes == {"kms": "AccessDenied", "s3": ""}


def test_deny_of_a_session_or_a_boundary_applies(server, bucket):
    document = policy(EVERYTHING, deny_decrypt())
    token = server.client(service="sts").get_federation_token(Name="reader", Policy=document)["Credentials"]
    session = KeyPair("reader", token["AccessKeyId"], token["SecretAccessKey"], token["SessionToken"])
    with denied():
        server.client(session).get_object(Bucket=bucket, Key="kms")

    name, keys = add_user(server, EVERYTHING)
    boundary = server.iam.create_policy(PolicyName=name, PolicyDocument=document)["Policy"]["Arn"]
    server.iam.put_user_permissions_boundary(UserName=name, PermissionsBoundary=boundary)
    with denied():
        server.client(keys).get_object(Bucket=bucket, Key="kms")


@pytest.mark.parametrize(
    ("elements", "is_denied"),
    [
        ({"Action": "kms:*"}, True),
        ({"Action": "kms:Encrypt"}, False),
        ({"Resource": "arn:aws:kms:*:*:key/*"}, True),
        ({"Resource": "arn:aws:kms:eu-west-1:111122223333:key/one"}, True),
        ({"Resource": "arn:aws:kms:*:*:alias/one"}, True),
        ({"Resource": "arn:aws:s3:::*"}, False),
        ({"NotResource": f"{ARN}two"}, True),
        ({"NotResource": "arn:aws:kms:eu-west-1:111122223333:key/one"}, False),
        ({"Condition": {"StringNotEquals": {"kms:ViaService": "s3.us-east-1.amazonaws.com"}}}, False),
        ({"Condition": {"StringLike": {"kms:ViaService": "s3.*.amazonaws.com"}}}, True),
        ({"Condition": {"StringLike": {OBJECT_CONTEXT: "arn:aws:s3:::*/context"}}}, True),
        ({"Condition": {"StringLike": {OBJECT_CONTEXT: "arn:aws:s3:::*/other"}}}, False),
        ({"Condition": {"StringEquals": {"kms:EncryptionContext:Team": "red"}}}, True),
        ({"Condition": {"StringNotEquals": {"kms:EncryptionContext:Team": "red"}}}, False),
        ({"Condition": {"ForAnyValue:StringEquals": {"kms:EncryptionContextKeys": "Team"}}}, True),
    ],
    ids=str,
)
def test_deny_is_decided_by_key_and_context(server, bucket, elements, is_denied):
    context = base64.b64encode(json.dumps({"Team": "red"}).encode()).decode()
    at = {"Bucket": bucket, "Key": "context"}
    server.s3.put_object(**at, Body=TEXT, **MODES["kms"], SSEKMSEncryptionContext=context)
    _, keys = add_user(server, allow("s3:GetObject"), deny_decrypt(**elements))
    assert Wire(server, keys).ask("GET", f"/{bucket}/context").status == (403 if is_denied else 200)


@in_each_dialect
def test_user_with_a_deny_cannot_replicate_such_objects(server, user):
    s3 = server.client(user)
    source = versioned_bucket(s3)
    copies = versioned_bucket(s3)
    put_rules(s3, source, rule(copies))
    with denied():
        put_rules(s3, source, kms_rule(copies))


@in_each_dialect
def test_replica_in_a_public_bucket_is_not_served_anonymously(server, bucket):
    source = versioned_bucket(server.s3)
    server.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    put_rules(server.s3, source, kms_rule(bucket))
    server.s3.put_object(Bucket=source, Key="replica", Body=TEXT, **MODES["kms"])
    wait_until_sent(server, source)
    assert server.read(bucket, "replica") == TEXT
    assert Unsigned(server).ask("GET", f"/{bucket}/replica").status == 400


def test_fork_does_not_evade_a_deny_for_the_objects_of_a_bucket(server, bucket, user):
    def fork(keys, name):
        reply = Wire(server, keys).ask("PUT", f"/{name}", x_tigris_fork_source_bucket=bucket)
        return reply.status

    condition = {"StringLike": {OBJECT_CONTEXT: f"arn:aws:s3:::{bucket}/*"}}
    _, keys = add_user(server, EVERYTHING, deny_decrypt(Condition=condition))
    assert fork(keys, f"{bucket}-a") == 403
    assert fork(user, f"{bucket}-b") == 200  # this deny also applies in the fork


@pytest.mark.system
@pytest.mark.parametrize("way", ["served", "import", "replaced"])
def test_object_that_a_gateway_finds_in_its_cloud_is_protected(server, tmp_path, way):
    """Another program wrote it, or the gateway itself before it lost its metadata."""
    cloud = server.bucket()
    gateway = gateway_of(server, cloud, tmp_path)
    prefix = "" if way == "served" else "photos/"
    gateway.buckets = ()
    gateway.settings["buckets"] = ["photos"]
    if way == "served":
        gateway.settings["storage"]["aws"]["as_bucket"] = "photos"
    try:
        gateway.start()
        if way == "replaced":
            gateway.s3.put_object(Bucket="photos", Key="kms", Body=b"plain")
        gateway.stop()
        for mode in ("kms", "s3"):
            server.s3.put_object(Bucket=cloud, Key=prefix + mode, Body=TEXT, **MODES[mode])
        if way == "import":
            gateway.run("import")
        gateway.start()
        public = allow("s3:GetObject", "photos/*") | {"Principal": "*"}
        gateway.s3.put_bucket_policy(Bucket="photos", Policy=policy(public))
        _, keys = add_user(gateway, EVERYTHING, deny_decrypt(Resource=f"{ARN}one"))

        assert Unsigned(gateway).ask("GET", "/photos/kms").status == 400
        assert Wire(gateway, keys).ask("GET", "/photos/kms").status == 403
        assert gateway.read("photos", "kms") == TEXT
        if way != "replaced":
            assert Unsigned(gateway).read("/photos/s3") == TEXT
    finally:
        gateway.kill()
