"""Presigned URLs: lifetime, signed parameters, and unsigned additions.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-query-string-auth.html
"""

import hashlib
from typing import Any

import pytest
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.auth.signatures.sigv4 import WEEK
from bleepstore.errors import S3Error
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES, rounds

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000
HOST = {"Host": "localhost"}
NAMES = ("Algorithm", "Credential", "Date", "Expires", "SignedHeaders", "Signature")


async def refusal(authenticator: Any, x: Any) -> S3Error:
    with pytest.raises(S3Error) as caught:
        await authenticator.authenticate(x)
    return caught.value


async def test_url_is_valid_from_the_clock_skew_to_its_last_second(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("GET", "/b/k", expires="60")
    for now in (NOW - SKEW, NOW, NOW + 60_000):
        assert await authenticator.authenticate(ask("GET", target, HOST, now=now))
    early = await refusal(authenticator, ask("GET", target, HOST, now=NOW - SKEW - 1))
    assert early.code == "AccessDenied"
    assert early.status == 403
    assert early.message == "Request is not yet valid"
    late = await refusal(authenticator, ask("GET", target, HOST, now=NOW + 60_001))
    assert late.code == "AccessDenied"
    assert late.status == 403
    assert late.message == "Request has expired"
    assert late.elements["X-Amz-Expires"] == "60"
    assert late.elements["Expires"] == "2013-05-24T00:01:00.000Z"


@pytest.mark.parametrize("expires", ["1", str(WEEK), "0001"])
async def test_expiry_of_one_second_to_one_week_is_accepted(
    authenticator: Any, ask: Any, presigned: Any, expires: str
) -> None:
    """Wire trap 14"""
    assert await authenticator.authenticate(ask("GET", presigned("GET", "/b/k", expires=expires), HOST))


@pytest.mark.parametrize(
    ("expires", "message"),
    [
        *((text, "should be a number") for text in ("", "-", "1.5", "1e3", " 1", "--1", "\u0661")),
        *((text, "must be non-negative") for text in ("-1", "-5", "-007", "-" + "9" * 400)),
        *((text, "must be less than a week") for text in (str(WEEK + 1), "9" * 400)),
    ],
)
async def test_expiry_out_of_range_is_refused(
    authenticator: Any, ask: Any, presigned: Any, expires: str, message: str
) -> None:
    """Wire trap 14"""
    error = await refusal(authenticator, ask("GET", presigned("GET", "/b/k", expires=expires), HOST))
    assert error.code == "AuthorizationQueryParametersError"
    assert error.status == 400
    assert error.message.startswith(f"X-Amz-Expires {message}")


@pytest.mark.parametrize("expires", ["0", "00", "-0"])
@pytest.mark.parametrize("now", [NOW - SKEW, NOW, NOW + 1])
async def test_url_with_an_expiry_of_zero_seconds_has_expired(
    authenticator: Any, ask: Any, presigned: Any, expires: str, now: int
) -> None:
    error = await refusal(authenticator, ask("GET", presigned("GET", "/b/k", expires=expires), HOST, now=now))
    assert error.code == "AccessDenied"
    assert error.status == 403
    assert error.message == "Request has expired"


@pytest.mark.parametrize("name", NAMES)
async def test_missing_signing_parameter_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str
) -> None:
    """A request with only some of the parameters is invalid, not anonymous."""
    path, _, query = presigned("GET", "/b/k").partition("?")
    rest = "&".join(part for part in query.split("&") if not part.startswith(f"X-Amz-{name}="))
    assert rest != query
    error = await refusal(authenticator, ask("GET", f"{path}?{rest}", HOST))
    assert error.code == "AuthorizationQueryParametersError"


@pytest.mark.parametrize("name", NAMES)
async def test_changed_signing_parameter_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str
) -> None:
    head, mark, rest = presigned("GET", "/b/k").partition(f"X-Amz-{name}=")
    for new in ("1", "%C3%A9", "%00", ""):
        _, ampersand, more = rest.partition("&")
        error = await refusal(authenticator, ask("GET", head + mark + new + ampersand + more, HOST))
        assert 400 <= error.status < 500


@pytest.mark.parametrize("name", NAMES[:-1])
@pytest.mark.parametrize("first", [True, False])
async def test_repeated_signing_parameter_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str, *, first: bool
) -> None:
    """The signature covers both values, whichever of them the handler uses."""
    path, _, query = presigned("GET", "/b/k", expires="1").partition("?")
    more = {"Expires": "604800", "Date": "20130524T000100Z", "SignedHeaders": "host;date"}.get(name, "x")
    again = f"X-Amz-{name}={more}"
    target = f"{path}?{again}&{query}" if first else f"{path}?{query}&{again}"
    error = await refusal(authenticator, ask("GET", target, {**HOST, "Date": "x"}, now=NOW + 2000))
    assert 400 <= error.status < 500
    assert (await refusal(authenticator, ask("GET", target, HOST))).status in (400, 403)


async def test_only_the_first_signature_in_the_query_counts(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k")
    assert await authenticator.authenticate(ask("GET", target + "&X-Amz-Signature=0", HOST))
    wrong = target.replace("?", "?X-Amz-Signature=0&")
    assert (await refusal(authenticator, ask("GET", wrong, HOST))).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-signature", "X-AMZ-SIGNATURE", "X-Amz-signature"])
async def test_misspelt_signature_parameter_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str
) -> None:
    target = presigned("GET", "/b/k").replace("X-Amz-Signature", name)
    assert (await refusal(authenticator, ask("GET", target, HOST))).status == 400


async def test_percent_encoded_parameter_name_is_the_same_parameter(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    target = presigned("GET", "/b/k").replace("X-Amz-Signature", "X%2DAmz%2DSignature")
    assert await authenticator.authenticate(ask("GET", target, HOST))


@pytest.mark.parametrize("method", ["HEAD", "PUT", "POST", "DELETE"])
async def test_url_is_valid_for_its_method_only(
    authenticator: Any, ask: Any, presigned: Any, method: str
) -> None:
    x = ask(method, presigned("GET", "/b/k"), HOST)
    assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-tagging", "x-amz-meta-a", "acl"])
async def test_parameter_added_to_the_query_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str
) -> None:
    x = ask("PUT", presigned("PUT", "/b/k") + f"&{name}=public-read", HOST)
    assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-tagging", "x-amz-date"])
async def test_unsigned_amz_header_beside_a_url_is_refused(
    authenticator: Any, ask: Any, presigned: Any, name: str
) -> None:
    """Wire traps 14, 47"""
    error = await refusal(authenticator, ask("PUT", presigned("PUT", "/b/k"), {**HOST, name: "v"}))
    assert error.code == "AccessDenied"
    assert error.elements["HeadersNotSigned"] == name


async def test_query_parameter_does_not_replace_a_signed_header(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    target = presigned("PUT", "/b/k?x-amz-acl=private")
    assert await authenticator.authenticate(ask("PUT", target, HOST))
    error = await refusal(authenticator, ask("PUT", target, {**HOST, "x-amz-acl": "public-read"}))
    assert error.code == "AccessDenied"


async def test_signed_header_must_be_sent_as_it_was_signed(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("PUT", "/b/k", {"content-type": "text/plain"})
    assert await authenticator.authenticate(ask("PUT", target, {**HOST, "Content-Type": "text/plain"}))
    for headers in (HOST, {**HOST, "Content-Type": "text/html"}):
        assert (await refusal(authenticator, ask("PUT", target, headers))).code == "SignatureDoesNotMatch"


async def test_host_must_be_signed(authenticator: Any, ask: Any, presigned: Any) -> None:
    target = presigned("GET", "/b/k", signed="date")
    error = await refusal(authenticator, ask("GET", target, {**HOST, "date": ""}))
    assert error.code == "AuthorizationQueryParametersError"


async def test_url_is_valid_for_its_host_only(authenticator: Any, ask: Any, presigned: Any) -> None:
    for host in ("localhost:80", "other.localhost", "localhost.", "LOCALHOST", ""):
        x = ask("GET", presigned("GET", "/b/k"), {"Host": host})
        assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


async def test_payload_is_checked_only_if_its_hash_was_signed(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    digest = hashlib.sha256(b"body").hexdigest()
    free = presigned("PUT", "/b/k")
    found = await authenticator.authenticate(ask("PUT", free, {**HOST, "x-amz-content-sha256": digest}))
    assert found.payload == digest
    bound = presigned("PUT", f"/b/k?X-Amz-Content-Sha256={digest}", payload=digest)
    assert (await authenticator.authenticate(ask("PUT", bound, HOST))).payload == digest
    for other in ("UNSIGNED-PAYLOAD", "0" * 64, "STREAMING-UNSIGNED-PAYLOAD-TRAILER"):
        x = ask("PUT", bound, {**HOST, "x-amz-content-sha256": other})
        assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


async def test_checksums_in_the_query_are_signed_and_not_enforced(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("PUT", "/b/k?x-amz-checksum-crc32=AAAAAA%3D%3D")
    assert (await authenticator.authenticate(ask("PUT", target, HOST))).query_checksums_signed
    bent = target.replace("AAAAAA", "AAAAAB")
    assert (await refusal(authenticator, ask("PUT", bent, HOST))).code == "SignatureDoesNotMatch"


async def test_signature_version_2_is_refused_with_a_hint(authenticator: Any, ask: Any) -> None:
    """Wire trap 55"""
    x = ask("GET", "/b/k?AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=c2lnbmF0dXJl&Expires=1", HOST)
    error = await refusal(authenticator, x)
    assert error.code == "InvalidRequest"
    assert error.status == 400
    assert error.message.endswith("Please use AWS4-HMAC-SHA256.")
    assert "signature_version='s3v4'" in error.__notes__[0]
    assert "c2lnbmF0dXJl" not in error.__notes__[0]


TEXT = st.text(st.characters(blacklist_categories=["Cs"]), max_size=30)


@pytest.mark.ci
@settings(max_examples=rounds(60, 300), suppress_health_check=WITH_FIXTURES)
@given(changes=st.dictionaries(st.sampled_from(NAMES), TEXT, min_size=1), more=st.dictionaries(TEXT, TEXT))
async def test_randomly_changed_query_gets_4xx(
    authenticator: Any, ask: Any, presigned: Any, changes: dict[str, str], more: dict[str, str]
) -> None:
    from urllib.parse import parse_qsl, quote

    path, _, query = presigned("GET", "/b/k").partition("?")
    right = dict(parse_qsl(query))
    given = {**more, **right, **{f"X-Amz-{name}": value for name, value in changes.items()}}
    assume(given != right)
    encoded = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in given.items())
    error = await refusal(authenticator, ask("GET", f"{path}?{encoded}", HOST))
    assert 400 <= error.status < 500


@pytest.mark.parametrize(
    ("query", "value"),
    [("x-amz-meta-a=b", "b"), ("X-Amz-Meta-A=%20b%20%20c", "b  c"), ("x-amz-meta-a=%C3%BC", "\xc3\xbc")],
)
async def test_signed_header_is_taken_from_the_query(
    authenticator: Any, ask: Any, presigned: Any, query: str, value: str
) -> None:
    """Wire trap 189"""
    target = presigned("PUT", f"/b/k?{query}", {"x-amz-meta-a": value})
    found = await authenticator.authenticate(ask("PUT", target, HOST))
    assert found.query_headers == {"x-amz-meta-a": value}
    for other in ("", "other"):
        x = ask("PUT", target, {**HOST, "x-amz-meta-a": other})
        assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


async def test_signed_header_with_another_value_in_the_query_must_be_sent(
    authenticator: Any, ask: Any, presigned: Any
) -> None:
    target = presigned("PUT", "/b/k?x-amz-acl=public-read", {"x-amz-acl": "private"})
    assert (await refusal(authenticator, ask("PUT", target, HOST))).code == "SignatureDoesNotMatch"


async def test_request_signed_in_headers_has_no_exceptions_of_urls(
    authenticator: Any, ask: Any, signed: Any
) -> None:
    algorithm = "x-amz-server-side-encryption-customer-algorithm"
    target = "/b/k?x-amz-acl=private"
    headers = signed("PUT", target, {algorithm: "AES256", "x-amz-acl": "private"})
    x = ask("PUT", target, {**headers, algorithm.replace("algorithm", "key"): "key"})
    assert (await refusal(authenticator, x)).code == "AccessDenied"
    del headers["x-amz-acl"]
    assert (await refusal(authenticator, ask("PUT", target, headers))).code == "SignatureDoesNotMatch"
