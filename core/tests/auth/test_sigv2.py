"""Signature Version 2: cases that boto3 and the examples in the documentation do not cover.

Whole requests are in ``tests/access/iam/test_legacy_signatures.py``.
"""

import base64
import hmac
import time
from types import SimpleNamespace
from urllib.parse import quote, urlencode

import pytest
from bleepstore.auth.signatures.sigv2 import SignatureV2
from bleepstore.errors import S3Error

pytestmark = pytest.mark.anyio


def signature_of(text: str) -> str:
    return base64.b64encode(hmac.digest(b"third-secret", text.encode(), "sha1")).decode()


@pytest.mark.parametrize("policy", ["eyJhIjogMX0=", "\u00fc", "\u4e2d"])
async def test_form_signature_covers_the_bytes_of_its_policy(accounts, make_request, policy):
    authenticator = SignatureV2(accounts, headers=False)
    fields = {"awsaccesskeyid": "third", "policy": policy, "signature": signature_of(policy)}
    identity = await authenticator.authenticate_form(make_request("POST", "/b"), fields)
    assert identity.access_key == "third"
    assert identity.signature == "AWS"

    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await authenticator.authenticate_form(
            make_request("POST", "/b"), {**fields, "policy": policy + "\u4e2d"}
        )


@pytest.mark.parametrize("zone", ["GMT", "+0000", "-0000"])
async def test_clock_is_compared_in_utc(accounts, make_request, zone, monkeypatch):
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    time.tzset()

    try:
        date = f"Fri, 24 May 2013 00:00:00 {zone}"
        text = f"GET\n\n\n{date}\n/b/k"
        headers = {"host": "localhost", "date": date, "authorization": f"AWS third:{signature_of(text)}"}
        authenticator = SignatureV2(accounts, headers=True)
        x = make_request("GET", "/b/k", headers)
        x.bucket_name = "b"
        x.key = "k"
        x.operation = SimpleNamespace(name="GetObject", query=())
        authentication = await authenticator.authenticate(x)
    finally:
        monkeypatch.undo()
        time.tzset()

    assert authentication.identity.access_key == "third"


@pytest.mark.parametrize(
    ("signed_path", "plus_is_space"), [("k+l", False), ("k%2Bl", False), ("k%20l", True)]
)
async def test_signature_says_whether_a_plus_in_the_path_is_a_space(
    accounts, make_request, signed_path, plus_is_space
):
    date = "Fri, 24 May 2013 00:00:00 GMT"
    text = f"GET\n\n\n{date}\n/b/{signed_path}"
    headers = {"host": "localhost", "date": date, "authorization": f"AWS third:{signature_of(text)}"}
    x = make_request("GET", "/b/k+l", headers)
    x.bucket_name = "b"
    x.key = "k+l"
    x.operation = SimpleNamespace(name="GetObject", query=())

    authentication = await SignatureV2(accounts, headers=True).authenticate(x)

    assert authentication.plus_is_space is plus_is_space


def presigned_request(make_request, expires, *, now=1_369_353_600_000):
    """A GET that is presigned with Version 2 and has this ``Expires``."""
    query = urlencode({"AWSAccessKeyId": "third", "Signature": signature_of(f"GET\n\n\n{expires}\n/b/k")})
    x = make_request("GET", f"/b/k?{query}&Expires={quote(expires)}", {"host": "localhost"}, now=now)
    x.bucket_name = "b"
    x.key = "k"
    x.operation = SimpleNamespace(name="GetObject", query=())
    return x


@pytest.mark.parametrize(
    ("expires", "message"),
    [
        ("0", "Request has expired"),
        ("-5", "Request has expired"),
        ("1369353599", "Request has expired"),
        ("", "Invalid date"),
        ("soon", "Invalid date"),
        ("1.5", "Invalid date"),
        ("-", "Invalid date"),
        ("\u0661", "Invalid date"),
        pytest.param("9" * 400, "Invalid date", id="400 digits"),
    ],
)
async def test_url_that_expired_or_has_no_expiry_is_denied(accounts, make_request, expires, message):
    authenticator = SignatureV2(accounts, headers=False)
    x = presigned_request(make_request, expires)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"
    assert raised.value.status == 403
    assert raised.value.message.startswith(message)

    authentication = await authenticator.authenticate(presigned_request(make_request, "1369353601"))
    assert authentication is not None


@pytest.mark.parametrize("path", ["/b", "/b/"])
@pytest.mark.parametrize("resource", ["/b", "/b/"])
@pytest.mark.parametrize("query", ["", "?acl"])
async def test_bucket_is_signed_with_or_without_a_trailing_slash(
    accounts, make_request, path, resource, query
):
    date = "Fri, 24 May 2013 00:00:00 GMT"
    text = f"GET\n\n\n{date}\n{resource}{query}"
    headers = {"host": "localhost", "date": date, "authorization": f"AWS third:{signature_of(text)}"}
    x = make_request("GET", path + query, headers)
    x.bucket_name = "b"
    x.key = None
    x.operation = SimpleNamespace(name="ListObjects", query=())
    authentication = await SignatureV2(accounts, headers=True).authenticate(x)
    assert authentication is not None

    x.bucket_name = "c"
    x.raw_path = path.replace("b", "c")
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await SignatureV2(accounts, headers=True).authenticate(x)
