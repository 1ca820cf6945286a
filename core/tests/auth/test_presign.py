"""Presigned URLs of BleepStore are equal to those of botocore, and the authenticator accepts them."""

import calendar
import time
from typing import Any
from urllib.parse import parse_qsl, quote, urlsplit

import pytest
from bleepstore.auth.signatures.presign import presign
from bleepstore.errors import S3Error
from bleepstore.secret import Secret
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES, rounds

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
KEY_PAIR = {"access_key": "second", "secret_key": "second-secret"}
CREDENTIALS = Credentials("second", "second-secret")

TEXT = st.text(st.characters(blacklist_categories=["Cs"]), min_size=1, max_size=40)


def milliseconds(date: str) -> int:
    return calendar.timegm(time.strptime(date, "%Y%m%dT%H%M%SZ")) * 1000


def target_and_host(url: str) -> tuple[str, dict[str, str]]:
    """The target and the Host header for a URL."""
    split = urlsplit(url)
    return f"{split.path}?{split.query}", {"Host": split.netloc}


@settings(max_examples=rounds(20, 100), suppress_health_check=WITH_FIXTURES)
@given(key=TEXT, query=st.dictionaries(st.text("abc-=&+ %\u00e9", min_size=1), TEXT, max_size=3))
async def test_presigned_url_is_accepted_by_the_authenticator(
    authenticator: Any, make_request: Any, key: str, query: dict[str, str]
) -> None:
    url = presign("GET", "bucket", key, **KEY_PAIR, query=query, now=NOW)
    target, host = target_and_host(url)
    authentication = await authenticator.authenticate(make_request("GET", target, host))
    assert authentication.identity.access_key == "second"


@settings(max_examples=rounds(20, 100), suppress_health_check=WITH_FIXTURES)
@given(key=TEXT, version=st.text("abc-_=&+ %\u00e9", max_size=10), method=st.sampled_from(["GET", "PUT"]))
def test_presigned_url_equals_that_of_botocore(key: str, version: str, method: str) -> None:
    target = (
        f"http://127.0.0.1:9000/bucket/{quote(key, safe='/-._~')}?versionId={quote(version, safe='-._~')}"
    )
    request = AWSRequest(method=method, url=target)
    S3SigV4QueryAuth(CREDENTIALS, "s3", "us-east-1", expires=77).add_auth(request)
    botocore_query = dict(parse_qsl(urlsplit(request.url).query, keep_blank_values=True))

    url = presign(
        method,
        "bucket",
        key,
        **KEY_PAIR,
        expires=77,
        query={"versionId": version},
        now=milliseconds(botocore_query["X-Amz-Date"]),
    )

    assert dict(parse_qsl(urlsplit(url).query, keep_blank_values=True)) == botocore_query
    assert urlsplit(url).path == urlsplit(request.url).path


@settings(max_examples=rounds(20, 100), suppress_health_check=WITH_FIXTURES)
@given(
    key=TEXT,
    query=st.dictionaries(st.text("abc-=&+ %\u00e9", min_size=1), TEXT, max_size=3),
    metadata=st.text(st.characters(min_codepoint=32, max_codepoint=126), max_size=20),
)
async def test_authenticator_accepts_headers_signed_by_botocore(
    authenticator: Any, make_request: Any, key: str, query: dict[str, str], metadata: str
) -> None:
    """Wire traps 11, 12"""
    # The path from the serializer of botocore: encoded once, with dots and slashes unchanged.
    encoded = "&".join(
        f"{quote(name, safe='-._~')}={quote(value, safe='-._~')}" for name, value in query.items()
    )
    url = f"http://127.0.0.1:9000/bucket/{quote(key, safe='/-._~')}"
    request = AWSRequest(
        method="PUT",
        url=f"{url}?{encoded}" if encoded else url,
        data=b"body",
        headers={"x-amz-meta-a": metadata},
    )
    S3SigV4Auth(CREDENTIALS, "s3", "us-east-1").add_auth(request)
    target, host = target_and_host(request.url)
    x = make_request("PUT", target.removesuffix("?"), {**host, **dict(request.headers)})
    x.now = milliseconds(request.context["timestamp"])

    authentication = await authenticator.authenticate(x)

    assert authentication.identity.access_key == "second"


async def test_authenticator_accepts_a_date_header_signed_by_botocore(
    authenticator: Any, make_request: Any
) -> None:
    request = AWSRequest(
        method="GET", url="http://127.0.0.1:9000/bucket/k", headers={"Date": "set by the caller"}
    )
    S3SigV4Auth(CREDENTIALS, "s3", "us-east-1").add_auth(request)
    assert "X-Amz-Date" not in request.headers

    x = make_request("GET", "/bucket/k", {"Host": "127.0.0.1:9000", **dict(request.headers)})
    x.now = milliseconds(request.context["timestamp"])
    authentication = await authenticator.authenticate(x)
    assert authentication.identity.access_key == "second"


async def test_bucket_may_be_in_the_host(authenticator: Any, make_request: Any) -> None:
    """Wire trap 17"""
    url = presign(
        "GET", "my.bucket", "a/b", **KEY_PAIR, endpoint="https://s3.example:444", virtual=True, now=NOW
    )
    assert url.startswith("https://my.bucket.s3.example:444/a/b?")
    target, host = target_and_host(url)
    authentication = await authenticator.authenticate(make_request("GET", target, host))
    assert authentication is not None


async def test_request_without_a_presigned_header_is_refused(authenticator: Any, make_request: Any) -> None:
    url = presign("PUT", "b", "k", **KEY_PAIR, headers={"Content-Type": "text/plain"}, now=NOW)
    target, host = target_and_host(url)
    x = make_request("PUT", target, {**host, "content-type": "text/plain"})
    authentication = await authenticator.authenticate(x)
    assert authentication is not None

    x = make_request("PUT", target, host)
    with pytest.raises(S3Error, match="SignatureDoesNotMatch"):
        await authenticator.authenticate(x)


def test_secret_key_is_given_as_str_or_secret() -> None:
    plain = presign("GET", "b", "k", access_key="second", secret_key="second-secret", now=NOW)
    assert presign("GET", "b", "k", access_key="second", secret_key=Secret("second-secret"), now=NOW) == plain
    assert "second-secret" not in plain


@pytest.mark.parametrize(
    "wrong",
    [
        {"expires": 0},
        {"expires": 604_801},
        {"endpoint": "127.0.0.1:9000"},
        {"endpoint": "ftp://127.0.0.1"},
        {"bucket": ""},
        {"key": ""},
    ],
    ids=str,
)
def test_presign_refuses_arguments_that_no_server_accepts(wrong: dict[str, Any]) -> None:
    arguments = {"bucket": "b", "key": "k", **KEY_PAIR, **wrong}
    bucket = arguments.pop("bucket")
    key = arguments.pop("key")
    with pytest.raises(ValueError, match=r"expires|address|bucket"):
        presign("GET", bucket, key, **arguments)
