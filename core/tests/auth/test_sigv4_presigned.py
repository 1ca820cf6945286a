"""Presigned URLs: lifetime, signed parameters, and unsigned additions.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-query-string-auth.html
The messages that these tests compare are AWS's wording.
"""

import hashlib
import re
from typing import Any
from unittest.mock import Mock
from urllib.parse import parse_qsl, quote

import pytest
from bleepstore.auth.signatures.canonical import string_to_sign
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.auth.signatures.sigv4 import WEEK
from bleepstore.errors import S3Error
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES, rounds

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
HOST = {"Host": "localhost"}
SIGNING_PARAMETERS = ("Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature")


async def test_url_is_valid_from_the_clock_skew_to_its_last_second(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("GET", "/b/k", expires="60")
    for now in (NOW - SKEW, NOW, NOW + 60_000):
        authentication = await authenticator.authenticate(make_request("GET", target, HOST, now=now))
        assert authentication is not None

    x = make_request("GET", target, HOST, now=NOW - SKEW - 1)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"
    assert raised.value.status == 403
    assert raised.value.message == "Request is not yet valid"

    x = make_request("GET", target, HOST, now=NOW + 60_001)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"
    assert raised.value.status == 403
    assert raised.value.message == "Request has expired"
    assert raised.value.elements["X-Amz-Expires"] == "60"
    assert raised.value.elements["Expires"] == "2013-05-24T00:01:00.000Z"


@pytest.mark.parametrize("expires", ["1", str(WEEK), "0001"])
async def test_expiry_of_one_second_to_one_week_is_accepted(
    authenticator: Any, make_request: Any, presigned: Any, expires: str
) -> None:
    """Wire trap 14"""
    x = make_request("GET", presigned("GET", "/b/k", expires=expires), HOST)
    authentication = await authenticator.authenticate(x)
    assert authentication is not None


@pytest.mark.parametrize(
    ("expires", "message"),
    [
        ("", "should be a number"),
        ("-", "should be a number"),
        ("1.5", "should be a number"),
        ("1e3", "should be a number"),
        (" 1", "should be a number"),
        ("--1", "should be a number"),
        ("\u0661", "should be a number"),
        ("-1", "must be non-negative"),
        ("-5", "must be non-negative"),
        ("-007", "must be non-negative"),
        pytest.param("-" + "9" * 400, "must be non-negative", id="negative with 400 digits"),
        (str(WEEK + 1), "must be less than a week"),
        pytest.param("9" * 400, "must be less than a week", id="400 digits"),
    ],
)
async def test_expiry_out_of_range_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, expires: str, message: str
) -> None:
    """Wire trap 14"""
    x = make_request("GET", presigned("GET", "/b/k", expires=expires), HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AuthorizationQueryParametersError"
    assert raised.value.status == 400
    assert raised.value.message.startswith(f"X-Amz-Expires {message}")


@pytest.mark.parametrize("expires", ["0", "00", "-0"])
@pytest.mark.parametrize("now", [NOW - SKEW, NOW, NOW + 1])
async def test_url_with_an_expiry_of_zero_seconds_has_expired(
    authenticator: Any, make_request: Any, presigned: Any, expires: str, now: int
) -> None:
    x = make_request("GET", presigned("GET", "/b/k", expires=expires), HOST, now=now)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"
    assert raised.value.status == 403
    assert raised.value.message == "Request has expired"


@pytest.mark.parametrize("name", SIGNING_PARAMETERS)
async def test_missing_signing_parameter_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str
) -> None:
    """A request with only some of the parameters is invalid, not anonymous."""
    path, _, query = presigned("GET", "/b/k").partition("?")
    incomplete = "&".join(part for part in query.split("&") if not part.startswith(f"X-Amz-{name}="))
    assert incomplete != query

    x = make_request("GET", f"{path}?{incomplete}", HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AuthorizationQueryParametersError"


@pytest.mark.parametrize("name", SIGNING_PARAMETERS)
async def test_changed_signing_parameter_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str
) -> None:
    target = presigned("GET", "/b/k")

    for value in ("1", "%C3%A9", "%00", ""):
        changed = re.sub(f"X-Amz-{name}=[^&]*", f"X-Amz-{name}={value}", target)
        x = make_request("GET", changed, HOST)
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(x)
        assert 400 <= raised.value.status < 500


@pytest.mark.parametrize("name", SIGNING_PARAMETERS[:-1])
@pytest.mark.parametrize("first", [True, False], ids=["prepended", "appended"])
async def test_repeated_signing_parameter_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str, *, first: bool
) -> None:
    """The signature covers both values, whichever of them the handler uses."""
    path, _, query = presigned("GET", "/b/k", expires="1").partition("?")
    other_values = {"Expires": "604800", "Date": "20130524T000100Z", "SignedHeaders": "host;date"}
    repeated = f"X-Amz-{name}={other_values.get(name, 'x')}"
    target = f"{path}?{repeated}&{query}" if first else f"{path}?{query}&{repeated}"

    # The original URL has expired at this time.
    x = make_request("GET", target, {**HOST, "Date": "x"}, now=NOW + 2000)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert 400 <= raised.value.status < 500

    x = make_request("GET", target, HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.status in (400, 403)


@pytest.mark.parametrize(
    "order",
    [
        pytest.param("Algorithm Credential Date Expires SignedHeaders Signature", id="botocore"),
        pytest.param("Algorithm Credential Date SignedHeaders Expires Signature", id="awscrt"),
        pytest.param("Algorithm Credential Date Expires Signature SignedHeaders", id="aws-sdk-js"),
    ],
)
async def test_url_of_an_sdk_is_hashed_once(
    authenticator: Any, make_request: Any, presigned: Any, monkeypatch: pytest.MonkeyPatch, order: str
) -> None:
    target = presigned("GET", "/b/k?versionId=1")
    values = dict(part.split("=") for part in target.partition("?")[2].split("&"))
    names = ["versionId", *(f"X-Amz-{name}" for name in order.split())]
    query = "&".join(f"{name}={values[name]}" for name in names)
    hashing = Mock(wraps=string_to_sign)
    monkeypatch.setattr("bleepstore.auth.signatures.sigv4_verification.string_to_sign", hashing)

    authentication = await authenticator.authenticate(make_request("GET", f"/b/k?{query}", HOST))

    assert authentication is not None
    assert hashing.call_count == 1


@pytest.mark.parametrize("added", ["versionId=1", "X-Amz-Signature={signature}&versionId=1", "a", "z="])
async def test_signature_in_the_middle_covers_the_parameters_after_it(
    authenticator: Any, make_request: Any, presigned: Any, added: str
) -> None:
    target = presigned("GET", "/b/k")
    signature = dict(parse_qsl(target.partition("?")[2]))["X-Amz-Signature"]

    x = make_request("GET", f"{target}&{added.format(signature=signature)}", HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "SignatureDoesNotMatch"


async def test_only_the_first_signature_in_the_query_counts(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k")
    x = make_request("GET", target + "&X-Amz-Signature=0", HOST)
    authentication = await authenticator.authenticate(x)
    assert authentication is not None

    wrong = target.replace("?", "?X-Amz-Signature=0&")
    x = make_request("GET", wrong, HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-signature", "X-AMZ-SIGNATURE", "X-Amz-signature"])
async def test_misspelt_signature_parameter_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str
) -> None:
    target = presigned("GET", "/b/k").replace("X-Amz-Signature", name)
    x = make_request("GET", target, HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.status == 400


async def test_percent_encoded_parameter_name_is_the_same_parameter(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k").replace("X-Amz-Signature", "X%2DAmz%2DSignature")
    authentication = await authenticator.authenticate(make_request("GET", target, HOST))
    assert authentication is not None


@pytest.mark.parametrize("method", ["HEAD", "PUT", "POST", "DELETE"])
async def test_url_is_valid_for_its_method_only(
    authenticator: Any, make_request: Any, presigned: Any, method: str
) -> None:
    x = make_request(method, presigned("GET", "/b/k"), HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-tagging", "x-amz-meta-a", "acl"])
async def test_parameter_added_to_the_query_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str
) -> None:
    x = make_request("PUT", presigned("PUT", "/b/k") + f"&{name}=public-read", HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-tagging", "x-amz-date"])
async def test_unsigned_amz_header_with_a_url_is_refused(
    authenticator: Any, make_request: Any, presigned: Any, name: str
) -> None:
    """Wire traps 14, 47"""
    x = make_request("PUT", presigned("PUT", "/b/k"), {**HOST, name: "v"})
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"
    assert raised.value.elements["HeadersNotSigned"] == name


async def test_query_parameter_does_not_replace_a_signed_header(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    target = presigned("PUT", "/b/k?x-amz-acl=private")
    authentication = await authenticator.authenticate(make_request("PUT", target, HOST))
    assert authentication is not None

    x = make_request("PUT", target, {**HOST, "x-amz-acl": "public-read"})
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"


async def test_signed_header_must_be_sent_as_it_was_signed(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("PUT", "/b/k", {"content-type": "text/plain"})
    x = make_request("PUT", target, {**HOST, "Content-Type": "text/plain"})
    authentication = await authenticator.authenticate(x)
    assert authentication is not None

    for headers in (HOST, {**HOST, "Content-Type": "text/html"}):
        x = make_request("PUT", target, headers)
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(x)
        assert raised.value.code == "SignatureDoesNotMatch"


async def test_host_must_be_signed(authenticator: Any, make_request: Any, presigned: Any) -> None:
    target = presigned("GET", "/b/k", signed="date")
    x = make_request("GET", target, {**HOST, "date": ""})
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AuthorizationQueryParametersError"


async def test_url_is_valid_for_its_host_only(authenticator: Any, make_request: Any, presigned: Any) -> None:
    for host in ("localhost:80", "other.localhost", "localhost.", "LOCALHOST", ""):
        x = make_request("GET", presigned("GET", "/b/k"), {"Host": host})
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(x)
        assert raised.value.code == "SignatureDoesNotMatch"


async def test_payload_is_checked_only_if_its_hash_was_signed(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    digest = hashlib.sha256(b"body").hexdigest()
    without_hash = presigned("PUT", "/b/k")
    x = make_request("PUT", without_hash, {**HOST, "x-amz-content-sha256": digest})
    authentication = await authenticator.authenticate(x)
    assert authentication.payload == digest

    with_hash = presigned("PUT", f"/b/k?X-Amz-Content-Sha256={digest}", payload=digest)
    authentication = await authenticator.authenticate(make_request("PUT", with_hash, HOST))
    assert authentication.payload == digest

    for other in ("UNSIGNED-PAYLOAD", "0" * 64, "STREAMING-UNSIGNED-PAYLOAD-TRAILER"):
        x = make_request("PUT", with_hash, {**HOST, "x-amz-content-sha256": other})
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(x)
        assert raised.value.code == "SignatureDoesNotMatch"


async def test_checksums_in_the_query_are_signed_and_not_enforced(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("PUT", "/b/k?x-amz-checksum-crc32=AAAAAA%3D%3D")
    authentication = await authenticator.authenticate(make_request("PUT", target, HOST))
    assert authentication.query_checksums_signed

    changed = target.replace("AAAAAA", "AAAAAB")
    x = make_request("PUT", changed, HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_signature_version_2_is_refused_with_a_hint(authenticator: Any, make_request: Any) -> None:
    """Wire trap 55"""
    x = make_request("GET", "/b/k?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=c2lnbmF0dXJl&Expires=1", HOST)

    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "InvalidRequest"
    assert raised.value.status == 400
    assert raised.value.message.endswith("Please use AWS4-HMAC-SHA256.")
    assert "signature_version='s3v4'" in raised.value.__notes__[0]
    assert "c2lnbmF0dXJl" not in raised.value.__notes__[0]


TEXT = st.text(st.characters(blacklist_categories=["Cs"]), max_size=30)


@pytest.mark.ci
@settings(max_examples=rounds(60, 300), suppress_health_check=WITH_FIXTURES)
@given(
    changes=st.dictionaries(st.sampled_from(SIGNING_PARAMETERS), TEXT, min_size=1),
    additions=st.dictionaries(TEXT, TEXT),
)
async def test_randomly_changed_query_gets_4xx(
    authenticator: Any, make_request: Any, presigned: Any, changes: dict[str, str], additions: dict[str, str]
) -> None:
    path, _, query = presigned("GET", "/b/k").partition("?")
    valid = dict(parse_qsl(query))
    parameters = {**additions, **valid, **{f"X-Amz-{name}": value for name, value in changes.items()}}
    assume(parameters != valid)
    encoded = "&".join(
        f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in parameters.items()
    )

    x = make_request("GET", f"{path}?{encoded}", HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert 400 <= raised.value.status < 500


@pytest.mark.parametrize(
    ("query", "value"),
    [
        pytest.param("x-amz-meta-a=b", "b", id="plain"),
        pytest.param("X-Amz-Meta-A=%20b%20%20c", "b  c", id="upper case and spaces"),
        pytest.param("x-amz-meta-a=%C3%BC", "\xc3\xbc", id="UTF-8"),
    ],
)
async def test_signed_header_is_taken_from_the_query(
    authenticator: Any, make_request: Any, presigned: Any, query: str, value: str
) -> None:
    """Wire trap 189"""
    target = presigned("PUT", f"/b/k?{query}", {"x-amz-meta-a": value})
    authentication = await authenticator.authenticate(make_request("PUT", target, HOST))
    assert authentication.query_headers == {"x-amz-meta-a": value}

    for other in ("", "other"):
        x = make_request("PUT", target, {**HOST, "x-amz-meta-a": other})
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(x)
        assert raised.value.code == "SignatureDoesNotMatch"


async def test_signed_header_with_another_value_in_the_query_must_be_sent(
    authenticator: Any, make_request: Any, presigned: Any
) -> None:
    target = presigned("PUT", "/b/k?x-amz-acl=public-read", {"x-amz-acl": "private"})
    x = make_request("PUT", target, HOST)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_request_signed_in_headers_has_no_exceptions_of_urls(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    """Only a presigned URL may leave the SSE-C key unsigned, or take a signed header from its query."""
    target = "/b/k?x-amz-acl=private"
    headers = signed(
        "PUT", target, {"x-amz-server-side-encryption-customer-algorithm": "AES256", "x-amz-acl": "private"}
    )

    with_unsigned_key = {**headers, "x-amz-server-side-encryption-customer-key": "key"}
    x = make_request("PUT", target, with_unsigned_key)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"

    del headers["x-amz-acl"]
    x = make_request("PUT", target, headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"
