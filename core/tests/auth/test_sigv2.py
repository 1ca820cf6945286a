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
THIRD = {"awsaccesskeyid": "third"}


def signed(text: str) -> str:
    return base64.b64encode(hmac.digest(b"third-secret", text.encode(), "sha1")).decode()


@pytest.mark.parametrize("policy", ["eyJhIjogMX0=", "\u00fc", "\u4e2d"])
async def test_form_signature_covers_the_bytes_of_its_policy(accounts, ask, policy):
    authenticator = SignatureV2(accounts, headers=False)
    fields = {**THIRD, "policy": policy, "signature": signed(policy)}
    identity = await authenticator.authenticate_form(ask("POST", "/b"), fields)
    assert identity.access_key == "third"
    assert identity.signature == "AWS"
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await authenticator.authenticate_form(ask("POST", "/b"), {**fields, "policy": policy + "\u4e2d"})


@pytest.mark.parametrize("zone", ["GMT", "+0000", "-0000"])
async def test_clock_is_compared_in_utc(accounts, ask, zone, monkeypatch):
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    time.tzset()
    try:
        date = f"Fri, 24 May 2013 00:00:00 {zone}"
        text = f"GET\n\n\n{date}\n/b/k"
        headers = {"host": "localhost", "date": date, "authorization": f"AWS third:{signed(text)}"}
        authenticator = SignatureV2(accounts, headers=True)
        x = ask("GET", "/b/k", headers)
        x.bucket_name = "b"
        x.key = "k"
        x.operation = SimpleNamespace(name="GetObject", query=())
        finding = await authenticator.authenticate(x)
    finally:
        monkeypatch.undo()
        time.tzset()
    assert finding.identity.access_key == "third"


@pytest.mark.parametrize(("path", "plus_is_space"), [("k+l", False), ("k%2Bl", False), ("k%20l", True)])
async def test_signature_says_whether_a_plus_in_the_path_is_a_space(accounts, ask, path, plus_is_space):
    date = "Fri, 24 May 2013 00:00:00 GMT"
    headers = {"host": "localhost", "date": date}
    headers["authorization"] = f"AWS third:{signed(f'GET{chr(10) * 3}{date}{chr(10)}/b/{path}')}"
    x = ask("GET", "/b/k+l", headers)
    x.bucket_name = "b"
    x.key = "k+l"
    x.operation = SimpleNamespace(name="GetObject", query=())
    finding = await SignatureV2(accounts, headers=True).authenticate(x)
    assert finding.plus_is_space is plus_is_space


def presigned(ask, expires, *, now=1_369_353_600_000):
    """A presigned GET of Version 2 by its ``Expires``."""
    query = urlencode({"AWSAccessKeyId": "third", "Signature": signed(f"GET\n\n\n{expires}\n/b/k")})
    x = ask("GET", f"/b/k?{query}&Expires={quote(expires)}", {"host": "localhost"}, now=now)
    x.bucket_name = "b"
    x.key = "k"
    x.operation = SimpleNamespace(name="GetObject", query=())
    return x


@pytest.mark.parametrize(
    ("expires", "message"),
    [
        *((text, "Request has expired") for text in ("0", "-5", "1369353599")),
        *((text, "Invalid date") for text in ("", "soon", "1.5", "-", "\u0661", "9" * 400)),
    ],
)
async def test_url_that_expired_or_has_no_expiry_is_denied(accounts, ask, expires, message):
    authenticator = SignatureV2(accounts, headers=False)
    with pytest.raises(S3Error) as caught:
        await authenticator.authenticate(presigned(ask, expires))
    assert caught.value.code == "AccessDenied"
    assert caught.value.status == 403
    assert caught.value.message.startswith(message)
    assert await authenticator.authenticate(presigned(ask, "1369353601")) is not None


@pytest.mark.parametrize("path", ["/b", "/b/"])
@pytest.mark.parametrize("resource", ["/b", "/b/"])
@pytest.mark.parametrize("query", ["", "?acl"])
async def test_bucket_is_signed_with_a_slash_at_its_end_or_without(accounts, ask, path, resource, query):
    date = "Fri, 24 May 2013 00:00:00 GMT"
    text = f"GET\n\n\n{date}\n{resource}{query}"
    headers = {"host": "localhost", "date": date, "authorization": f"AWS third:{signed(text)}"}
    x = ask("GET", path + query, headers)
    x.bucket_name = "b"
    x.key = None
    x.operation = SimpleNamespace(name="ListObjects", query=())
    assert await SignatureV2(accounts, headers=True).authenticate(x) is not None
    x.bucket_name = "c"
    x.raw_path = path.replace("b", "c")
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await SignatureV2(accounts, headers=True).authenticate(x)
