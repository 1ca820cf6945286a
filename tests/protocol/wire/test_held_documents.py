"""Documents whose client holds them back until the right is gone, or until the resource is another's.

Each request is sent with ``Expect: 100-continue``: when the server asks for the document, it has authorized
the request once.
"""

import base64
import hashlib
import json
import uuid
from contextlib import contextmanager

import pytest

from tests.protocol.wire.test_between_accounts import DENIED, begin, canonical_id
from tests.support.accounts import SECOND, THIRD
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Unsigned, Wire

TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
CORS = (
    b"<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin>"
    b"</CORSRule></CORSConfiguration>"
)
OWNERSHIP = (
    b"<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>"
)
BLOCK = b"<PublicAccessBlockConfiguration/>"
DELETE = b"<Delete><Object><Key>key</Key></Object></Delete>"


@pytest.fixture
def wire(server):
    """An account that is no administrator: others can refuse it."""
    return Wire(server, SECOND)


@pytest.fixture
def stranger(server):
    """Another one."""
    return Wire(server, THIRD)


def allow(wire, bucket, principal, *actions):
    """Let a principal do this with the bucket and its objects, until :func:`revoke`."""
    arn = f"arn:aws:s3:::{bucket[1:]}"
    statement = {"Effect": "Allow", "Principal": principal, "Action": actions, "Resource": [arn, f"{arn}/*"]}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    assert wire.ask("PUT", f"{bucket}?policy", policy.encode()).status == 204


def revoke(wire, bucket):
    assert wire.ask("DELETE", f"{bucket}?policy").status == 204


@contextmanager
def held(asker, method, target, body, **headers):
    """Send a request without its document; the block is given what sends that and returns the reply."""
    md5 = base64.b64encode(hashlib.md5(body).digest()).decode()
    signed = asker.signed(method, target, body, Expect="100-continue", Content_MD5=md5, **headers)
    with asker.connect() as connection:
        connection.send(request_bytes(method, target, signed.headers))
        assert connection.continues()

        def finish():
            connection.send(body)
            return connection.reply()

        yield finish


@pytest.mark.parametrize(
    ("method", "target", "body"),
    [
        ("PUT", "?tagging", TAGS),
        ("PUT", "?cors", CORS),
        ("PUT", "?ownershipControls", OWNERSHIP),
        ("PUT", "?publicAccessBlock", BLOCK),
        ("PUT", "/key?tagging", TAGS),
    ],
)
def test_document_that_arrives_after_its_right_was_revoked_is_refused(
    wire, stranger, bucket, method, target, body
):
    assert wire.ask("PUT", f"{bucket}/key", b"x").status == 200
    allow(wire, bucket, {"CanonicalUser": canonical_id(stranger, bucket)}, "s3:*")
    with held(stranger, method, bucket + target, body) as finish:
        revoke(wire, bucket)
        assert finish().error() == DENIED
    assert TAGS not in wire.ask("GET", bucket + target).body


@pytest.mark.parametrize("target", ["", "/key"])
def test_acl_that_arrives_after_its_right_was_revoked_is_refused(wire, stranger, bucket, target):
    assert wire.ask("PUT", f"{bucket}/key", b"x").status == 200
    me = canonical_id(wire, bucket)
    other = canonical_id(stranger, bucket)
    acl = (
        f"<AccessControlPolicy><Owner><ID>{me}</ID></Owner><AccessControlList><Grant>"
        '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">'
        f"<ID>{other}</ID></Grantee><Permission>FULL_CONTROL</Permission></Grant></AccessControlList>"
        "</AccessControlPolicy>"
    ).encode()
    assert wire.ask("PUT", f"{bucket}{target}?acl", acl).status == 200
    with held(stranger, "PUT", f"{bucket}{target}?acl", acl) as finish:
        assert wire.ask("PUT", f"{bucket}{target}?acl", b"", x_amz_acl="private").status == 200
        assert finish().error() == DENIED
    assert other.encode() not in wire.ask("GET", f"{bucket}{target}?acl").body


def test_keys_are_not_deleted_after_the_right_was_revoked(wire, stranger, bucket):
    assert wire.ask("PUT", f"{bucket}/key", b"x").status == 200
    assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="public-read-write").status == 200
    with held(stranger, "POST", f"{bucket}?delete", DELETE) as finish:
        assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="private").status == 200
        assert b"<Code>AccessDenied</Code>" in finish().body
    assert wire.read(f"{bucket}/key") == b"x"


def test_upload_is_not_completed_after_the_right_was_revoked(wire, stranger, bucket):
    allow(wire, bucket, {"CanonicalUser": canonical_id(stranger, bucket)}, "s3:PutObject")
    upload = begin(stranger, f"{bucket}/key")
    target = f"{bucket}/key?uploadId={upload}"
    etag = stranger.ask("PUT", f"{target}&partNumber=1", b"x").headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
    with held(stranger, "POST", target, body) as finish:
        revoke(wire, bucket)
        assert finish().error() == DENIED
    assert wire.read(f"{bucket}/key") is None


def test_form_whose_fields_arrive_after_the_right_was_revoked_is_refused(wire, server, bucket):
    assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="public-read-write").status == 200
    parts = (("key", b"key"), ("file", b"x"))
    body = b"".join(
        b'--cut\r\nContent-Disposition: form-data; name="%b"\r\n\r\n%b\r\n' % (name.encode(), value)
        for name, value in parts
    )
    body += b"--cut--\r\n"
    kind = "multipart/form-data; boundary=cut"
    with held(Unsigned(server), "POST", bucket, body, Content_Type=kind) as finish:
        assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="private").status == 200
        assert finish().error() == DENIED
    assert wire.read(f"{bucket}/key") is None


def test_document_does_not_reach_the_new_bucket_of_another_account(wire, stranger):
    bucket = f"/wire-{uuid.uuid4().hex[:20]}"
    assert stranger.ask("PUT", bucket, b"").status == 200
    with held(stranger, "PUT", f"{bucket}?tagging", TAGS) as finish:
        assert stranger.ask("DELETE", bucket).status == 204
        assert wire.ask("PUT", bucket, b"").status == 200
        assert finish().error() == DENIED
    assert wire.ask("GET", f"{bucket}?tagging").error() == (404, "NoSuchTagSet")


def test_acl_does_not_reach_the_new_object_of_another_account(wire, stranger, bucket):
    """The grant that made the object public would be the other account's loss."""
    assert wire.ask("PUT", f"{bucket}?acl", b"", x_amz_acl="public-read-write").status == 200
    assert stranger.ask("PUT", f"{bucket}/key", b"mine").status == 200
    me = canonical_id(stranger, bucket)
    acl = f"<AccessControlPolicy><Owner><ID>{me}</ID></Owner><AccessControlList/></AccessControlPolicy>"
    with held(stranger, "PUT", f"{bucket}/key?acl", acl.encode()) as finish:
        assert wire.ask("PUT", f"{bucket}/key", b"secret").status == 200
        assert finish().error() == DENIED
    assert wire.ask("GET", f"{bucket}/key?acl").body.count(b"<Grant>") == 1
