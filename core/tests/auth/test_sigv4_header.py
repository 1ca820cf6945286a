"""The Authorization header: required parts, optional parts, and unsigned headers.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-auth-using-authorization-header.html
"""

from typing import Any

import pytest
from bleepstore.auth.signatures.signature_times import SKEW
from bleepstore.auth.signatures.sigv4 import _USUAL_HEADER, SignatureV4, _read_authorization
from bleepstore.errors import S3Error
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.runs.chance import WITH_FIXTURES, rounds

pytestmark = pytest.mark.anyio
NOW = 1_369_353_600_000


async def refusal(authenticator: SignatureV4, x: Any) -> S3Error:
    with pytest.raises(S3Error) as caught:
        await authenticator.authenticate(x)
    return caught.value


async def test_unsigned_request_is_left_to_other_authenticators(authenticator: Any, ask: Any) -> None:
    assert await authenticator.authenticate(ask("GET", "/b/k", {"Host": "localhost"})) is None


async def test_signed_request_is_attributed_to_its_account(authenticator: Any, ask: Any, signed: Any) -> None:
    x = ask("GET", "/b/k", signed("GET", "/b/k", key=("second", "second-secret")))
    found = await authenticator.authenticate(x)
    assert found.identity.access_key == "second"
    assert found.identity.account.email == "second@example.com"


@pytest.mark.parametrize("spaces", [",", ", ", " ,  "])
async def test_spaces_between_authorization_fields_are_ignored(
    authenticator: Any, ask: Any, signed: Any, spaces: str
) -> None:
    """Wire trap 54"""
    headers = signed("GET", "/b/k")
    headers["authorization"] = headers["authorization"].replace(", ", spaces)
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        ("Signature=", "Nothing=", "AuthorizationHeaderMalformed"),
        ("SignedHeaders=", "Nothing=", "AuthorizationHeaderMalformed"),
        ("Credential=", "Nothing=", "AuthorizationHeaderMalformed"),
        ("/us-east-1/", "/", "AuthorizationHeaderMalformed"),
        ("/us-east-1/", "/mars-1/", "AuthorizationHeaderMalformed"),
        ("/s3/", "/sqs/", "AuthorizationHeaderMalformed"),
        ("aws4_request", "aws5_request", "AuthorizationHeaderMalformed"),
        ("/20130524/", "/20130525/", "AuthorizationHeaderMalformed"),
        ("SignedHeaders=host;", "SignedHeaders=", "AuthorizationHeaderMalformed"),
        ("SignedHeaders=host;", "SignedHeaders=Host;", "AuthorizationHeaderMalformed"),
        ("SignedHeaders=host;", "SignedHeaders=host;\xe9;", "AuthorizationHeaderMalformed"),
        ("AKIAIOSFODNN7EXAMPLE", "AKIAIOSFODNN7EXAMPLF", "InvalidAccessKeyId"),
        ("AKIAIOSFODNN7EXAMPLE", "", "InvalidAccessKeyId"),
        ("AKIAIOSFODNN7EXAMPLE", "\xe9", "InvalidAccessKeyId"),
        ("AKIAIOSFODNN7EXAMPLE", "second", "SignatureDoesNotMatch"),
        ("Signature=", "Signature=0", "SignatureDoesNotMatch"),
        ("Signature=", "Signature=\xe9\xff", "SignatureDoesNotMatch"),
        ("AWS4-HMAC-SHA256 ", "AWS4-HMAC-SHA512 ", "InvalidArgument"),
        ("AWS4-HMAC-SHA256 ", "Basic ", "InvalidArgument"),
        ("AWS4-HMAC-SHA256 ", "AWS ", "InvalidRequest"),
    ],
)
async def test_malformed_authorization_header_is_refused(
    authenticator: Any, ask: Any, signed: Any, old: str, new: str, code: str
) -> None:
    headers = signed("GET", "/b/k")
    assert old in headers["authorization"]
    headers["authorization"] = headers["authorization"].replace(old, new)
    assert (await refusal(authenticator, ask("GET", "/b/k", headers))).code == code


async def test_empty_signature_is_refused(authenticator: Any, ask: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k")
    headers["authorization"] = headers["authorization"].partition("Signature=")[0] + "Signature="
    assert (await refusal(authenticator, ask("GET", "/b/k", headers))).code == "SignatureDoesNotMatch"


async def test_request_for_a_wrong_region_is_told_the_right_one(accounts: Any, ask: Any, signed: Any) -> None:
    """Wire trap 16"""
    authenticator = SignatureV4(accounts, "eu-west-3")
    error = await refusal(authenticator, ask("GET", "/b/k", signed("GET", "/b/k")))
    assert error.code == "AuthorizationHeaderMalformed"
    assert error.status == 400
    assert error.elements["Region"] == "eu-west-3"
    assert error.headers["x-amz-bucket-region"] == "eu-west-3"
    assert "the region 'us-east-1' is wrong; expecting 'eu-west-3'" in error.message


@pytest.mark.parametrize("operation", ["ListBuckets", "GetBucketLocation"])
async def test_region_lookups_may_be_signed_for_us_east_1(
    accounts: Any, ask: Any, signed: Any, operation: str
) -> None:
    """Wire trap 16"""
    authenticator = SignatureV4(accounts, "eu-west-3")
    x = ask("GET", "/b?location", signed("GET", "/b?location"), operation=operation)
    assert await authenticator.authenticate(x)
    other = ask("GET", "/b?location", signed("GET", "/b?location", region="mars-1"), operation=operation)
    assert (await refusal(authenticator, other)).code == "AuthorizationHeaderMalformed"


@pytest.mark.parametrize("late", [SKEW, -SKEW])
async def test_clock_skew_of_at_most_15_minutes_is_accepted(
    authenticator: Any, ask: Any, signed: Any, late: int
) -> None:
    """Wire trap 14"""
    headers = signed("GET", "/b/k")
    assert await authenticator.authenticate(ask("GET", "/b/k", headers, now=NOW + late))
    further = late + (1 if late > 0 else -1)
    error = await refusal(authenticator, ask("GET", "/b/k", headers, now=NOW + further))
    assert error.code == "RequestTimeTooSkewed"
    assert error.status == 403
    assert error.elements["MaxAllowedSkewMilliseconds"] == "900000"


async def test_date_header_is_read_in_both_formats(authenticator: Any, ask: Any, signed: Any) -> None:
    """If the caller sets a Date header, botocore signs the header as it is, and its time in the other
    format."""
    for date in ("Fri, 24 May 2013 00:00:00 GMT", "20130524T000000Z"):
        names = "date;host;x-amz-content-sha256"
        headers = signed("GET", "/b/k", {"date": date}, signed=names)
        del headers["x-amz-date"]
        assert await authenticator.authenticate(ask("GET", "/b/k", headers))


async def test_x_amz_date_has_priority_over_date(authenticator: Any, ask: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k", {"date": "Thu, 01 Jan 1970 00:00:00 GMT"})
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))
    bent = {**headers, "x-amz-date": "20130524T000001Z"}
    assert (await refusal(authenticator, ask("GET", "/b/k", bent))).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    "date", ["", "yesterday", "20130230T000000Z", "20130524T250000Z", "20130524T000000", "\u0662" * 16]
)
async def test_invalid_date_is_refused(authenticator: Any, ask: Any, signed: Any, date: str) -> None:
    headers = {**signed("GET", "/b/k"), "x-amz-date": date}
    assert (await refusal(authenticator, ask("GET", "/b/k", headers))).code == "AccessDenied"


async def test_missing_payload_hash_is_refused(authenticator: Any, ask: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k")
    del headers["x-amz-content-sha256"]
    assert (await refusal(authenticator, ask("GET", "/b/k", headers))).code == "InvalidRequest"


@pytest.mark.parametrize("payload", ["", "UNSIGNED", "STREAMING-NOTHING", "0" * 63, "g" * 64, "\u212a" * 64])
async def test_invalid_payload_hash_is_refused(
    authenticator: Any, ask: Any, signed: Any, payload: str
) -> None:
    """Wire trap 2"""
    headers = {**signed("PUT", "/b/k"), "x-amz-content-sha256": payload}
    assert (await refusal(authenticator, ask("PUT", "/b/k", headers))).code == "InvalidArgument"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-meta-a", "x-amz-anything"])
async def test_unsigned_amz_header_is_denied(authenticator: Any, ask: Any, signed: Any, name: str) -> None:
    """Wire trap 47"""
    headers = {**signed("PUT", "/b/k"), name: "v"}
    error = await refusal(authenticator, ask("PUT", "/b/k", headers))
    assert error.code == "AccessDenied"
    assert error.status == 403
    assert error.elements["HeadersNotSigned"] == name


async def test_unsigned_payload_hash_header_is_accepted(authenticator: Any, ask: Any, signed: Any) -> None:
    """Wire trap 47"""
    headers = signed("PUT", "/b/k", signed="host;x-amz-date")
    assert await authenticator.authenticate(ask("PUT", "/b/k", headers))
    bent = {**headers, "x-amz-content-sha256": "0" * 64}
    assert (await refusal(authenticator, ask("PUT", "/b/k", bent))).code == "SignatureDoesNotMatch"


async def test_an_encoding_that_a_proxy_rewrote_is_read_as_it_was_signed(
    authenticator: Any, ask: Any, signed: Any
) -> None:
    """Wire trap 48"""
    headers = {**signed("GET", "/b/k", {"accept-encoding": "identity"}), "accept-encoding": "gzip, br"}
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))
    other = {**signed("GET", "/b/k", {"accept-encoding": "zstd"}), "accept-encoding": "gzip, br"}
    assert (await refusal(authenticator, ask("GET", "/b/k", other))).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    ("dropped", "added", "is_valid"),
    [
        ({"content-length": "0"}, {}, True),
        ({"expect": "100-continue"}, {}, True),
        ({"expect": "100-Continue"}, {}, True),
        ({"content-length": "0", "expect": "100-continue", "accept-encoding": "identity"}, {}, True),
        ({"content-length": "5"}, {}, False),
        ({"content-length": "0"}, {"content-length": "5"}, False),
        ({"content-length": "0"}, {"transfer-encoding": "chunked"}, False),
        ({"if-match": "0"}, {}, False),
    ],
)
async def test_signed_header_may_be_dropped_only_if_the_request_means_the_same(
    authenticator, ask, signed, dropped, added, is_valid
):
    headers = {name: value for name, value in signed("PUT", "/b/k", dropped).items() if name not in dropped}
    assert all(name in headers["authorization"] for name in dropped)
    request = ask("PUT", "/b/k", headers | added)
    if is_valid:
        assert await authenticator.authenticate(request)
    else:
        assert (await refusal(authenticator, request)).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("where", ["header", "query"])
async def test_session_token_is_an_invalid_token(
    authenticator: Any, ask: Any, signed: Any, presigned: Any, where: str
) -> None:
    """Wire trap 54"""
    if where == "header":
        x = ask("GET", "/b/k", signed("GET", "/b/k", {"x-amz-security-token": "FwoG"}))
    else:
        x = ask("GET", presigned("GET", "/b/k?X-Amz-Security-Token=FwoG"), {"Host": "localhost"})
    error = await refusal(authenticator, x)
    assert error.code == "InvalidToken"
    assert error.status == 400


async def test_empty_session_token_is_ignored(authenticator: Any, ask: Any, signed: Any) -> None:
    """Wire trap 54"""
    headers = signed("GET", "/b/k", {"x-amz-security-token": ""})
    assert await authenticator.authenticate(ask("GET", "/b/k", headers))


@pytest.mark.parametrize(
    ("signed_target", "sent"),
    [
        ("/b/k", "/b/K"),
        ("/b/k", "/b//k"),
        ("/b/k", "/b/./k"),
        ("/b/k", "/b/k/"),
        ("/b/k", "/b/k?acl"),
        ("/b/k?acl", "/b/k"),
        ("/b/k?versionId=1", "/b/k?versionId=2"),
        ("/b/k?versionId=1", "/b/k?versionId=1&versionId=2"),
        ("/b/k?versionId=1", "/b/k?versionid=1"),
        ("/b/k%2Bl", "/b/k%20l"),
        ("/b/k%20l", "/b/k%2Bl"),
        ("/b/k%20l%2Bm", "/b/k%2Bl+m"),
        ("/b/k%252Fl", "/b/k%2Fl"),
        ("/b/k%2525", "/b/k%25"),
        ("/b?prefix=a%2525", "/b?prefix=a%25"),
        ("/b?prefix=a%2Bb", "/b?prefix=a+b"),
    ],
)
async def test_signature_does_not_match_another_target(
    authenticator: Any, ask: Any, signed: Any, signed_target: str, sent: str
) -> None:
    """Wire trap 11"""
    x = ask("GET", sent, signed("GET", signed_target))
    assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    ("signed_target", "sent"),
    [
        ("/b/k%20l", "/b/k%20l"),
        ("/b/%3D%40%2B%26%24%3B%21%28%29%27", "/b/=@+&$;!()'"),
        ("/b/%C3%A9", "/b/%c3%a9"),
        ("/b/~", "/b/%7E"),
        ("/b/a%2Fb", "/b/a%2fb"),
        ("/b/a/b", "/b/a%2Fb"),
        ("/b?prefix=a%20b&uploads=", "/b?uploads&prefix=a+b"),
        ("/b?a=1&a=2", "/b?a=2&a=1"),
        ("/b?x-id=ListObjects", "/b?x-id=ListObjects"),
    ],
)
async def test_equivalent_spellings_of_a_target_have_one_signature(
    authenticator: Any, ask: Any, signed: Any, signed_target: str, sent: str
) -> None:
    """Wire traps 11, 12"""
    assert await authenticator.authenticate(ask("GET", sent, signed("GET", signed_target)))


@pytest.mark.parametrize(
    ("signed_target", "sent", "plus_is_space"),
    [
        ("/b/k%20l", "/b/k%20l", False),
        ("/b/k%20l", "/b/k+l", True),
        ("/b/k%20l%2Bm", "/b/k+l%2Bm", True),
        ("/b/k%2Bl", "/b/k+l", False),
        ("/b/k%2Bl", "/b/k%2Bl", False),
    ],
)
async def test_signature_says_whether_a_plus_in_the_path_is_a_space(
    authenticator: Any, ask: Any, signed: Any, signed_target: str, sent: str, plus_is_space: bool
) -> None:
    finding = await authenticator.authenticate(ask("GET", sent, signed("GET", signed_target)))
    assert finding.plus_is_space is plus_is_space


@pytest.mark.parametrize("method", ["HEAD", "PUT", "POST", "DELETE", "get"])
async def test_signature_does_not_match_another_method(
    authenticator: Any, ask: Any, signed: Any, method: str
) -> None:
    x = ask(method, "/b/k", signed("GET", "/b/k"))
    assert (await refusal(authenticator, x)).code == "SignatureDoesNotMatch"


async def test_mismatch_error_has_the_string_to_sign_and_no_secret(
    authenticator: Any, ask: Any, signed: Any
) -> None:
    headers = {**signed("GET", "/b/k"), "host": "elsewhere"}
    error = await refusal(authenticator, ask("GET", "/b/k", headers))
    assert error.elements["CanonicalRequest"].startswith("GET\n/b/k\n\nhost:elsewhere\n")
    assert error.elements["StringToSign"].startswith("AWS4-HMAC-SHA256\n20130524T000000Z\n")
    right = signed("GET", "/b/k", {"host": "elsewhere"})["authorization"].rpartition("=")[2]
    assert right not in str(error.elements) + error.message
    assert "wJalr" not in str(error.elements) + error.message


async def test_a_request_for_two_mechanisms_is_refused(
    authenticator: Any, ask: Any, signed: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("GET", "/b/k")
    x = ask("GET", target, signed("GET", target))
    assert (await refusal(authenticator, x)).code == "InvalidArgument"


LATIN = st.text(st.characters(max_codepoint=255, blacklist_characters="\r\n\0"), max_size=60)


@settings(max_examples=rounds(60, 300), suppress_health_check=WITH_FIXTURES)
@given(
    authorization=st.one_of(
        LATIN,
        LATIN.map("AWS4-HMAC-SHA256".__add__),
        st.builds(
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request"
            ",SignedHeaders={},Signature={}".format,
            st.one_of(LATIN, LATIN.map("host;".__add__)),
            LATIN,
        ),
        st.builds("AWS4-HMAC-SHA256 Credential={},SignedHeaders=host,Signature=0".format, LATIN),
    ),
    date=st.one_of(st.none(), LATIN, st.just("20130524T000000Z")),
    payload=st.one_of(st.none(), LATIN, st.just("UNSIGNED-PAYLOAD")),
)
async def test_random_authorization_header_gets_4xx(
    authenticator: Any, ask: Any, authorization: str, date: str | None, payload: str | None
) -> None:
    headers = {"host": "localhost", "authorization": authorization}
    if date is not None:
        headers["x-amz-date"] = date
    if payload is not None:
        headers["x-amz-content-sha256"] = payload
    error = await refusal(authenticator, ask("GET", "/b/k", headers))
    assert 400 <= error.status < 500


@given(st.lists(st.text("a=, \t\xa0", max_size=4), min_size=3, max_size=3), st.sampled_from([",", ", "]))
def test_usual_header_is_read_as_by_the_general_parser(values: list[str], comma: str) -> None:
    fields = map("{}={}".format, ("Credential", "SignedHeaders", "Signature"), values)
    header = f"AWS4-HMAC-SHA256 {comma.join(fields)}"
    if (usual := _USUAL_HEADER(header)) is not None:
        assert usual.groups() == _read_authorization(header)
    else:
        assert set("".join(values)) - set("a=")
