"""Sub-resources and conditions of a later S3 get 501 and change nothing."""

import pytest

from tests.support.wire.signed_wire import Unsigned
from tests.support.wire.sigv4_by_hand import UNSIGNED

METHODS = ("GET", "HEAD", "PUT", "POST", "DELETE")


@pytest.fixture
def stored(wire, bucket):
    """The path of an object, which must be the only one and unchanged after the test."""
    assert wire.ask("PUT", f"{bucket}/k", b"x").status == 200
    before = wire.ask("GET", f"{bucket}?versions").body
    yield f"{bucket}/k"
    assert wire.ask("GET", f"{bucket}?versions").body == before


def presigned(wire, method, target):
    return wire.signer.presign(method, wire.host, target)


@pytest.mark.parametrize("query", ["future", "future=", "prefix=&Tagging&x-id=Future"])
def test_unknown_subresource_gets_501_with_each_method(wire, bucket, stored, query):
    """Wire trap 24"""
    empty = f"{bucket}-empty"
    name = "Tagging" if "Tagging" in query else "future"
    assert wire.ask("PUT", empty, b"").status == 200
    for path in ("/", bucket, empty, stored, f"{bucket}/missing"):
        for method in METHODS:
            reply = wire.ask(method, f"{path}?{query}", b"new" if method in ("PUT", "POST") else None)
            assert reply.status == 501, (method, path)
            assert method == "HEAD" or f"sub-resource {name} ".encode() in reply.body
    assert wire.ask("PUT", f"{bucket}-new?{query}", b"").status == 501
    assert [wire.ask("HEAD", path).status for path in (empty, f"{bucket}-new")] == [200, 404]


def test_unknown_subresource_next_to_a_known_one_keeps_the_upload(wire, bucket, stored):
    upload = wire.ask("POST", f"{stored}?uploads", b"").body.decode().split("UploadId>")[1][:-2]
    for method, query in (("DELETE", "future"), ("DELETE", "part"), ("PUT", "partNumber=1&part")):
        assert wire.ask(method, f"{stored}?uploadId={upload}&{query}", b"").status == 501
    assert wire.ask("GET", f"{stored}?uploadId=missing&future").status == 501
    listed = wire.ask("GET", f"{stored}?uploadId={upload}")
    assert listed.status == 200
    assert b"<Part>" not in listed.body


def test_rename_without_its_subresource_does_not_empty_the_object(wire, stored):
    assert wire.ask("PUT", stored, b"", x_amz_rename_source="other").status == 501


def test_list_of_buckets_ignores_a_habitual_accept_header(wire):
    assert wire.ask("GET", "/", accept="application/json", user_agent="curl/8").status == 200


def test_link_ignores_an_unknown_name_only_in_a_read(wire, bucket, stored):
    grant = b'{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "%s"}}'
    assert wire.ask("PUT", f"{bucket}?policy", grant % f"arn:aws:s3:::{stored[1:]}".encode()).status == 204
    anybody = Unsigned(wire.server)
    target = f"{stored}?1699999"
    for method, status in (("GET", 200), ("HEAD", 200), ("PUT", 501), ("DELETE", 501)):
        assert anybody.ask(method, presigned(wire, method, target), b"").status == status
        assert anybody.ask(method, target, b"").status == status
    preflight = {"origin": "http://a.test", "access_control_request_method": "PUT"}
    assert (
        anybody.ask("OPTIONS", target, **preflight).status
        == anybody.ask("OPTIONS", stored, **preflight).status
    )


@pytest.mark.parametrize(
    "query",
    ["future=1", "part=2", "x-future", "X-Future=", "=", "delimiter=&marker&versionId=", "Signature", "id"],
)
def test_name_with_a_value_or_a_known_name_is_ignored(wire, bucket, query):
    assert wire.ask("PUT", f"{bucket}/k?{query}", b"x").status == 200
    assert wire.ask("GET", f"{bucket}?list-type=2&{query}").status == 200


@pytest.mark.parametrize(
    "header",
    [
        "x-amz-if-future",
        "x-amz-if-match-initiated-time",
        "x-amz-copy-source-if-future",
        "x-amz-rename-source-if-future",
        "x-amz-object-lock-future",
        "x-amz-server-side-encryption-future",
    ],
)
def test_unknown_condition_or_protection_is_refused_in_writes(wire, bucket, stored, header):
    for method, target in (("PUT", stored), ("DELETE", stored), ("POST", f"{stored}?uploads")):
        reply = wire.ask(method, target, b"", **{header: "1"})
        assert reply.status == 501
        assert f"<Header>{header}<".encode() in reply.body
    link = presigned(wire, "PUT", f"{stored}?{header}=1")
    assert Unsigned(wire.server).ask("PUT", link, b"").status == 501
    assert wire.ask("GET", stored, payload=UNSIGNED, **{header: "1"}).body == b"x"
    fields = {"key": "k", header: "1", "file": "new"}
    form = "".join(
        f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
        for name, value in fields.items()
    )
    reply = wire.ask(
        "POST", bucket, f"{form}--b--\r\n".encode(), content_type="multipart/form-data; boundary=b"
    )
    assert reply.status == 501
    assert f"form field {header} ".encode() in reply.body
