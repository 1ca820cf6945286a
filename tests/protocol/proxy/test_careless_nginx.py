"""A proxy changes what the client has signed, and the administrator reads what it has changed."""

import pytest

from tests.support.accounts import FIRST
from tests.support.expectations import fetch, refused
from tests.support.query_calls import connect
from tests.support.traced_requests import signature_cause

pytestmark = pytest.mark.full


@pytest.fixture
def client(proxy):
    def client(path="", version="s3v4"):
        url = f"http://127.0.0.1:{proxy.careless_port}{path}"
        return connect(url, "s3", FIRST, signature_version=version, s3={"addressing_style": "path"})

    return client


def cause_of_get(server, s3, bucket, key):
    with refused("SignatureDoesNotMatch", 403) as reply:
        s3.get_object(Bucket=bucket, Key=key)
    return signature_cause(server, id=reply["ResponseMetadata"]["RequestId"])


@pytest.mark.parametrize(
    ("path", "bucket", "key", "causes"),
    [
        ("/s3", "photos", "a b", ["A proxy removed `/s3`"]),
        ("/files", "photos", "k", ["and arrived with `bleepstore`.", "A proxy removed `/files`"]),
        ("", "no-port", "k", ["arrived with `127.0.0.1`", "dropped the port"]),
        ("", "normalized", "a//b", ["signed with a doubled slash"]),
        ("", "decoded", "a%20b", ["The path was decoded"]),
    ],
)
def test_changed_request_has_its_cause(server, client, path, bucket, key, causes):
    cause = cause_of_get(server, client(path), bucket, key)
    assert all(text in cause for text in causes), cause


def test_changed_accept_encoding_has_its_cause(server, client):
    s3 = client()
    s3.meta.events.register(
        "before-sign.s3", lambda request, **_: request.headers.add_header("Accept-Encoding", "gzip")
    )
    assert cause_of_get(server, s3, "encoding", "k").startswith("A proxy changed `Accept-Encoding`")


def test_link_of_version_2_with_a_decoded_path_has_its_cause(server, client):
    url = client(version="s3").generate_presigned_url("get_object", {"Bucket": "normalized", "Key": "a(1)=b"})
    cause = signature_cause(server, id=fetch(url).headers["x-amz-request-id"])
    assert cause.startswith("The path was decoded")
