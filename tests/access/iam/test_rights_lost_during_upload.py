"""A write is authorized again when its body is complete, because the rights may have changed since its
start."""

import io
import uuid

import pytest

from tests.support.accounts import Account
from tests.support.expectations import refused
from tests.support.iam_policies import allow, deny, policy
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

ENABLED = {"Status": "Enabled"}
SMALL = b"new"
LARGE = b"new" * 1_000_000
TAGGING = {"TagSet": [{"Key": "a", "Value": "b"}]}


class LateBody(io.BytesIO):
    """The bytes of a body. A function is called before they are sent."""

    def __init__(self, data, happens):
        super().__init__(data)
        self.happens = happens

    def read(self, size=-1):
        happens = self.happens
        self.happens = None
        if happens is not None:
            happens()
        return super().read(size)


@pytest.fixture
def slow(connect):
    """``slow(PAIR, HAPPENS)``: a client for one request. HAPPENS is called between its head and its body."""

    def slow(pair, happens):
        client = connect("s3", pair)

        def wait(params, **_):
            params["headers"]["Expect"] = (
                "100-continue"  # the server has authorized it when it asks for the body
            )

        def replace(request, **_):
            data = request.body if isinstance(request.body, (bytes, bytearray)) else request.body.read()
            request.body = LateBody(data, happens)

        client.meta.events.register("before-call.s3", wait)
        client.meta.events.register("before-send.s3", replace)
        return client

    return slow


@pytest.fixture
def losses(iam, s3, bucket):
    """Ways to remove all rights of a user."""

    def remove(pair):
        iam.delete_access_key(UserName=pair.user, AccessKeyId=pair.access_key)
        iam.delete_user_policy(UserName=pair.user, PolicyName="rights")
        iam.delete_user(UserName=pair.user)

    def disable(pair):
        iam.update_access_key(UserName=pair.user, AccessKeyId=pair.access_key, Status="Inactive")

    def change(pair):
        document = policy(allow("s3:Get*"))
        iam.put_user_policy(UserName=pair.user, PolicyName="rights", PolicyDocument=document)

    def deny_in_bucket(pair):
        document = policy({**deny("s3:Put*", f"{bucket}/*"), "Principal": "*"})
        s3.put_bucket_policy(Bucket=bucket, Policy=document)

    return {
        "user deleted": (remove, "InvalidAccessKeyId"),
        "key disabled": (disable, "InvalidAccessKeyId"),
        "policy changed": (change, "AccessDenied"),
        "bucket policy changed": (deny_in_bucket, "AccessDenied"),
    }


@pytest.mark.parametrize("data", [SMALL, LARGE], ids=["small", "large"])
@pytest.mark.parametrize("loss", ["user deleted", "key disabled", "policy changed", "bucket policy changed"])
def test_put_stores_nothing_after_rights_were_lost(s3, slow, new_user, bucket, losses, loss, data):
    lose, code = losses[loss]
    pair = new_user(allow("s3:*"))
    with refused(code, 403):
        slow(pair, lambda: lose(pair)).put_object(Bucket=bucket, Key="a", Body=data)
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"


def test_put_is_stored_when_others_lost_their_rights(iam, s3, slow, new_user, bucket):
    pair = new_user(allow("s3:*"))
    other = new_user()
    happens = lambda: iam.delete_access_key(UserName=other.user, AccessKeyId=other.access_key)  # noqa: E731
    slow(pair, happens).put_object(Bucket=bucket, Key="a", Body=LARGE, Tagging="a=b")
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == LARGE


def test_right_to_tags_is_checked_again_after_the_body(iam, slow, new_user, bucket):
    pair = new_user(allow("s3:*"))
    document = policy(allow("s3:*"), deny("s3:PutObjectTagging"))

    def change():
        iam.put_user_policy(UserName=pair.user, PolicyName="rights", PolicyDocument=document)

    with refused("AccessDenied", 403):
        slow(pair, change).put_object(Bucket=bucket, Key="a", Body=SMALL, Tagging="a=b")


PART = [{"PartNumber": 2, "ETag": '"841a2d689ad86bd1611447453c22c6fc"'}]
OTHER_WRITES = {
    "part": lambda client, upload: client.upload_part(**upload, PartNumber=1, Body=LARGE),
    "completion": lambda client, upload: client.complete_multipart_upload(
        **upload, MultipartUpload={"Parts": PART}
    ),
    "deletions": lambda client, upload: client.delete_objects(
        Bucket=upload["Bucket"], Delete={"Objects": [{"Key": "a"}]}
    ),
    "tags": lambda client, upload: client.put_object_tagging(
        Bucket=upload["Bucket"], Key="a", Tagging=TAGGING
    ),
    "tags of bucket": lambda client, upload: client.put_bucket_tagging(
        Bucket=upload["Bucket"], Tagging=TAGGING
    ),
    "versioning": lambda client, upload: client.put_bucket_versioning(
        Bucket=upload["Bucket"], VersioningConfiguration=ENABLED
    ),
}


@pytest.mark.parametrize("write", OTHER_WRITES.values(), ids=OTHER_WRITES)
def test_write_changes_nothing_after_its_user_was_deleted(s3, slow, new_user, bucket, losses, write):
    names = {"Bucket": bucket, "Key": "upload"}
    upload = {**names, "UploadId": s3.create_multipart_upload(**names)["UploadId"]}
    assert s3.upload_part(**upload, PartNumber=2, Body=b"body")["ETag"] == PART[0]["ETag"]
    pair = new_user(allow("s3:*"))
    with refused("InvalidAccessKeyId", 403):
        write(slow(pair, lambda: losses["user deleted"][0](pair)), upload)
    assert [part["PartNumber"] for part in s3.list_parts(**upload)["Parts"]] == [2]
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["a", "private/b"]
    assert s3.get_object_tagging(Bucket=bucket, Key="a")["TagSet"] == []
    assert "Status" not in s3.get_bucket_versioning(Bucket=bucket)
    with refused("NoSuchTagSet", 404):
        s3.get_bucket_tagging(Bucket=bucket)


def test_chunked_upload_stores_nothing_after_its_user_was_deleted(server, s3, new_user, bucket, losses):
    pair = new_user(allow("s3:*"))
    wire = Wire(server, Account(pair.access_key, pair.secret_key))
    headers = {"x_amz_decoded_content_length": str(len(LARGE)), "content_encoding": "aws-chunked"}
    target = f"/{bucket}/a"
    signed = wire.signed("PUT", target, None, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", **headers)
    body, _ = signed.chunks([LARGE[:1_000_000], LARGE[1_000_000:]])
    length = {"Content-Length": str(len(body)), "Expect": "100-continue"}
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", target, {**signed.headers, **length}))
        assert connection.continues()
        connection.send(body[:1_500_000])
        losses["user deleted"][0](pair)
        connection.send(body[1_500_000:])
        assert connection.reply().error() == (403, "InvalidAccessKeyId")
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"


def test_form_stores_nothing_after_its_user_was_deleted(server, s3, connect, new_user, bucket, losses):
    pair = new_user(allow("s3:*"))
    boundary = uuid.uuid4().hex
    form = connect("s3", pair).generate_presigned_post(bucket, "a")
    # More than the buffers of the sockets: when all except the end is sent, the server has read the fields.
    fields = {**form["fields"], "file": "new" * 8_000_000}
    parts = (
        f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in fields.items()
    )
    body = f"{''.join(parts)}--{boundary}--\r\n".encode()
    headers = {
        "Host": f"127.0.0.1:{server.port}",
        "Content-Type": f"multipart/form-data; boundary={boundary}",
        "Content-Length": str(len(body)),
    }
    with Wire(server).connect() as connection:
        connection.send(request_bytes("POST", f"/{bucket}", headers, body[:-1000]))
        losses["user deleted"][0](pair)
        connection.send(body[-1000:])
        assert connection.reply().error() == (403, "InvalidAccessKeyId")
    assert s3.get_object(Bucket=bucket, Key="a")["Body"].read() == b"a"


def test_call_to_the_admin_api_is_refused_after_its_user_was_deleted(server, new_user, losses):
    pair = new_user(allow("bleepstore:*"))
    path = "/_bleepstore/v1/log-level"
    body = b'{"level": "info"}'
    wire = Wire(server, Account(pair.access_key, pair.secret_key))
    signed = wire.signed("PUT", path, body)
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", path, {**signed.headers, "Expect": "100-continue"}))
        assert connection.continues()
        losses["user deleted"][0](pair)
        connection.send(body)
        assert connection.reply().status == 403
