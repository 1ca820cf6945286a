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


async def test_unsigned_request_is_left_to_other_authenticators(
    authenticator: Any, make_request: Any
) -> None:
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", {"Host": "localhost"}))
    assert authentication is None


async def test_signed_request_is_attributed_to_its_account(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    x = make_request("GET", "/b/k", signed("GET", "/b/k", key=("second", "second-secret")))
    authentication = await authenticator.authenticate(x)
    assert authentication.identity.access_key == "second"
    assert authentication.identity.account.email == "second@example.com"


@pytest.mark.parametrize("spaces", [",", ", ", " ,  "])
async def test_spaces_between_authorization_fields_are_ignored(
    authenticator: Any, make_request: Any, signed: Any, spaces: str
) -> None:
    """Wire trap 54"""
    headers = signed("GET", "/b/k")
    headers["authorization"] = headers["authorization"].replace(", ", spaces)
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [
        pytest.param("Signature=", "Nothing=", "AuthorizationHeaderMalformed", id="no signature"),
        pytest.param("SignedHeaders=", "Nothing=", "AuthorizationHeaderMalformed", id="no signed headers"),
        pytest.param("Credential=", "Nothing=", "AuthorizationHeaderMalformed", id="no credential"),
        pytest.param("/us-east-1/", "/", "AuthorizationHeaderMalformed", id="no region"),
        pytest.param("/us-east-1/", "/mars-1/", "AuthorizationHeaderMalformed", id="other region"),
        pytest.param("/s3/", "/sqs/", "AuthorizationHeaderMalformed", id="other service"),
        pytest.param("aws4_request", "aws5_request", "AuthorizationHeaderMalformed", id="other terminator"),
        pytest.param("/20130524/", "/20130525/", "AuthorizationHeaderMalformed", id="other day"),
        pytest.param(
            "SignedHeaders=host;", "SignedHeaders=", "AuthorizationHeaderMalformed", id="host not signed"
        ),
        pytest.param(
            "SignedHeaders=host;",
            "SignedHeaders=Host;",
            "AuthorizationHeaderMalformed",
            id="upper-case header name",
        ),
        pytest.param(
            "SignedHeaders=host;",
            "SignedHeaders=host;\xe9;",
            "AuthorizationHeaderMalformed",
            id="non-ASCII header name",
        ),
        pytest.param("AKIAIOSFODNN7EXAMPLE", "AKIAIOSFODNN7EXAMPLF", "InvalidAccessKeyId", id="unknown key"),
        pytest.param("AKIAIOSFODNN7EXAMPLE", "", "InvalidAccessKeyId", id="empty key"),
        pytest.param("AKIAIOSFODNN7EXAMPLE", "\xe9", "InvalidAccessKeyId", id="non-ASCII key"),
        pytest.param("AKIAIOSFODNN7EXAMPLE", "second", "SignatureDoesNotMatch", id="key of another account"),
        pytest.param("Signature=", "Signature=0", "SignatureDoesNotMatch", id="longer signature"),
        pytest.param("Signature=", "Signature=\xe9\xff", "SignatureDoesNotMatch", id="non-ASCII signature"),
        pytest.param("AWS4-HMAC-SHA256 ", "AWS4-HMAC-SHA512 ", "InvalidArgument", id="other algorithm"),
        pytest.param("AWS4-HMAC-SHA256 ", "Basic ", "InvalidArgument", id="Basic"),
        pytest.param("AWS4-HMAC-SHA256 ", "AWS ", "InvalidRequest", id="version 2"),
    ],
)
async def test_malformed_authorization_header_is_refused(
    authenticator: Any, make_request: Any, signed: Any, old: str, new: str, code: str
) -> None:
    headers = signed("GET", "/b/k")
    assert old in headers["authorization"]
    headers["authorization"] = headers["authorization"].replace(old, new)

    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == code


async def test_empty_signature_is_refused(authenticator: Any, make_request: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k")
    headers["authorization"] = headers["authorization"].partition("Signature=")[0] + "Signature="
    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_error_for_a_wrong_region_names_the_right_region(
    accounts: Any, make_request: Any, signed: Any
) -> None:
    """Wire trap 16"""
    authenticator = SignatureV4(accounts, "eu-west-3")

    x = make_request("GET", "/b/k", signed("GET", "/b/k"))
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "AuthorizationHeaderMalformed"
    assert raised.value.status == 400
    assert raised.value.elements["Region"] == "eu-west-3"
    assert raised.value.headers["x-amz-bucket-region"] == "eu-west-3"
    # The message has AWS's wording.
    assert "the region 'us-east-1' is wrong; expecting 'eu-west-3'" in raised.value.message


@pytest.mark.parametrize("operation", ["ListBuckets", "GetBucketLocation"])
async def test_region_lookups_may_be_signed_for_us_east_1(
    accounts: Any, make_request: Any, signed: Any, operation: str
) -> None:
    """Wire trap 16"""
    authenticator = SignatureV4(accounts, "eu-west-3")
    x = make_request("GET", "/b?location", signed("GET", "/b?location"), operation=operation)
    authentication = await authenticator.authenticate(x)
    assert authentication is not None

    other = make_request(
        "GET", "/b?location", signed("GET", "/b?location", region="mars-1"), operation=operation
    )
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(other)
    assert raised.value.code == "AuthorizationHeaderMalformed"


@pytest.mark.parametrize(
    ("largest_skew", "excessive_skew"),
    [
        pytest.param(SKEW, SKEW + 1, id="client is behind"),
        pytest.param(-SKEW, -SKEW - 1, id="client is ahead"),
    ],
)
async def test_clock_skew_of_at_most_15_minutes_is_accepted(
    authenticator: Any, make_request: Any, signed: Any, largest_skew: int, excessive_skew: int
) -> None:
    """Wire trap 14"""
    headers = signed("GET", "/b/k")
    x = make_request("GET", "/b/k", headers, now=NOW + largest_skew)
    authentication = await authenticator.authenticate(x)
    assert authentication is not None

    x = make_request("GET", "/b/k", headers, now=NOW + excessive_skew)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "RequestTimeTooSkewed"
    assert raised.value.status == 403
    assert raised.value.elements["MaxAllowedSkewMilliseconds"] == "900000"


async def test_date_header_is_read_in_both_formats(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    """If the caller sets a Date header, botocore signs the header as it is, and its time in the other
    format."""
    for date in ("Fri, 24 May 2013 00:00:00 GMT", "20130524T000000Z"):
        names = "date;host;x-amz-content-sha256"
        headers = signed("GET", "/b/k", {"date": date}, signed=names)
        del headers["x-amz-date"]
        authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
        assert authentication is not None


async def test_x_amz_date_has_priority_over_date(authenticator: Any, make_request: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k", {"date": "Thu, 01 Jan 1970 00:00:00 GMT"})
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None

    changed = {**headers, "x-amz-date": "20130524T000001Z"}
    x = make_request("GET", "/b/k", changed)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    "date", ["", "yesterday", "20130230T000000Z", "20130524T250000Z", "20130524T000000", "\u0662" * 16]
)
async def test_invalid_date_is_refused(authenticator: Any, make_request: Any, signed: Any, date: str) -> None:
    headers = {**signed("GET", "/b/k"), "x-amz-date": date}
    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "AccessDenied"


async def test_missing_payload_hash_is_refused(authenticator: Any, make_request: Any, signed: Any) -> None:
    headers = signed("GET", "/b/k")
    del headers["x-amz-content-sha256"]
    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "InvalidRequest"


@pytest.mark.parametrize("payload", ["", "UNSIGNED", "STREAMING-NOTHING", "0" * 63, "g" * 64, "\u212a" * 64])
async def test_invalid_payload_hash_is_refused(
    authenticator: Any, make_request: Any, signed: Any, payload: str
) -> None:
    """Wire trap 2"""
    headers = {**signed("PUT", "/b/k"), "x-amz-content-sha256": payload}
    x = make_request("PUT", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "InvalidArgument"


@pytest.mark.parametrize("name", ["x-amz-acl", "x-amz-copy-source", "x-amz-meta-a", "x-amz-anything"])
async def test_unsigned_amz_header_is_denied(
    authenticator: Any, make_request: Any, signed: Any, name: str
) -> None:
    """Wire trap 47"""
    headers = {**signed("PUT", "/b/k"), name: "v"}

    x = make_request("PUT", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "AccessDenied"
    assert raised.value.status == 403
    assert raised.value.elements["HeadersNotSigned"] == name


async def test_unsigned_payload_hash_header_is_accepted(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    """Wire trap 47"""
    headers = signed("PUT", "/b/k", signed="host;x-amz-date")
    authentication = await authenticator.authenticate(make_request("PUT", "/b/k", headers))
    assert authentication is not None

    changed = {**headers, "x-amz-content-sha256": "0" * 64}
    x = make_request("PUT", "/b/k", changed)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_accept_encoding_rewritten_by_a_proxy_is_accepted_if_signed_as_identity(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    """Wire trap 48"""
    headers = {**signed("GET", "/b/k", {"accept-encoding": "identity"}), "accept-encoding": "gzip, br"}
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None

    other = {**signed("GET", "/b/k", {"accept-encoding": "zstd"}), "accept-encoding": "gzip, br"}
    x = make_request("GET", "/b/k", other)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize(
    ("dropped", "added", "is_valid"),
    [
        pytest.param({"content-length": "0"}, {}, True, id="length of zero"),
        pytest.param({"expect": "100-continue"}, {}, True, id="Expect"),
        pytest.param({"expect": "100-Continue"}, {}, True, id="Expect in upper case"),
        pytest.param(
            {"content-length": "0", "expect": "100-continue", "accept-encoding": "identity"},
            {},
            True,
            id="several headers",
        ),
        pytest.param({"content-length": "5"}, {}, False, id="length of a body"),
        pytest.param({"content-length": "0"}, {"content-length": "5"}, False, id="zero replaced by a length"),
        pytest.param(
            {"content-length": "0"}, {"transfer-encoding": "chunked"}, False, id="zero replaced by chunks"
        ),
        pytest.param({"if-match": "0"}, {}, False, id="If-Match"),
    ],
)
async def test_signed_header_may_be_dropped_only_if_the_request_means_the_same(
    authenticator, make_request, signed, dropped, added, is_valid
):
    headers = signed("PUT", "/b/k", dropped)
    for name in dropped:
        assert name in headers["authorization"]
        del headers[name]
    request = make_request("PUT", "/b/k", headers | added)

    if is_valid:
        authentication = await authenticator.authenticate(request)
        assert authentication is not None
    else:
        with pytest.raises(S3Error) as raised:
            await authenticator.authenticate(request)
        assert raised.value.code == "SignatureDoesNotMatch"


@pytest.mark.parametrize("where", ["header", "query"])
async def test_session_token_is_an_invalid_token(
    authenticator: Any, make_request: Any, signed: Any, presigned: Any, where: str
) -> None:
    """Wire trap 54"""
    if where == "header":
        x = make_request("GET", "/b/k", signed("GET", "/b/k", {"x-amz-security-token": "FwoG"}))
    else:
        x = make_request("GET", presigned("GET", "/b/k?X-Amz-Security-Token=FwoG"), {"Host": "localhost"})

    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert raised.value.code == "InvalidToken"
    assert raised.value.status == 400


async def test_empty_session_token_is_ignored(authenticator: Any, make_request: Any, signed: Any) -> None:
    """Wire trap 54"""
    headers = signed("GET", "/b/k", {"x-amz-security-token": ""})
    authentication = await authenticator.authenticate(make_request("GET", "/b/k", headers))
    assert authentication is not None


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
    authenticator: Any, make_request: Any, signed: Any, signed_target: str, sent: str
) -> None:
    """Wire trap 11"""
    x = make_request("GET", sent, signed("GET", signed_target))
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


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
    authenticator: Any, make_request: Any, signed: Any, signed_target: str, sent: str
) -> None:
    """Wire traps 11, 12"""
    authentication = await authenticator.authenticate(make_request("GET", sent, signed("GET", signed_target)))
    assert authentication is not None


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
    authenticator: Any, make_request: Any, signed: Any, signed_target: str, sent: str, plus_is_space: bool
) -> None:
    authentication = await authenticator.authenticate(make_request("GET", sent, signed("GET", signed_target)))
    assert authentication.plus_is_space is plus_is_space


@pytest.mark.parametrize("method", ["HEAD", "PUT", "POST", "DELETE", "get"])
async def test_signature_does_not_match_another_method(
    authenticator: Any, make_request: Any, signed: Any, method: str
) -> None:
    x = make_request(method, "/b/k", signed("GET", "/b/k"))
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "SignatureDoesNotMatch"


async def test_mismatch_error_has_the_string_to_sign_and_no_secret(
    authenticator: Any, make_request: Any, signed: Any
) -> None:
    headers = {**signed("GET", "/b/k"), "host": "elsewhere"}
    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.elements["CanonicalRequest"].startswith("GET\n/b/k\n\nhost:elsewhere\n")
    assert raised.value.elements["StringToSign"].startswith("AWS4-HMAC-SHA256\n20130524T000000Z\n")

    valid_headers = signed("GET", "/b/k", {"host": "elsewhere"})
    _, _, valid_signature = valid_headers["authorization"].rpartition("=")
    error_text = str(raised.value.elements) + raised.value.message
    assert valid_signature not in error_text
    assert "wJalr" not in error_text  # the start of the secret key


async def test_request_signed_in_both_header_and_query_is_refused(
    authenticator: Any, make_request: Any, signed: Any, presigned: Any
) -> None:
    """Wire trap 14"""
    target = presigned("GET", "/b/k")
    x = make_request("GET", target, signed("GET", target))
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)
    assert raised.value.code == "InvalidArgument"


LATIN = st.text(st.characters(max_codepoint=255, blacklist_characters="\r\n\0"), max_size=60)


@settings(max_examples=rounds(60, 300), suppress_health_check=WITH_FIXTURES)
@given(
    authorization=st.one_of(
        LATIN,
        st.builds("AWS4-HMAC-SHA256{}".format, LATIN),
        st.builds(
            "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request"
            ",SignedHeaders={},Signature={}".format,
            st.one_of(LATIN, st.builds("host;{}".format, LATIN)),
            LATIN,
        ),
        st.builds("AWS4-HMAC-SHA256 Credential={},SignedHeaders=host,Signature=0".format, LATIN),
    ),
    date=st.one_of(st.none(), LATIN, st.just("20130524T000000Z")),
    payload=st.one_of(st.none(), LATIN, st.just("UNSIGNED-PAYLOAD")),
)
async def test_random_authorization_header_gets_4xx(
    authenticator: Any, make_request: Any, authorization: str, date: str | None, payload: str | None
) -> None:
    headers = {"host": "localhost", "authorization": authorization}
    if date is not None:
        headers["x-amz-date"] = date
    if payload is not None:
        headers["x-amz-content-sha256"] = payload

    x = make_request("GET", "/b/k", headers)
    with pytest.raises(S3Error) as raised:
        await authenticator.authenticate(x)

    assert 400 <= raised.value.status < 500


@given(st.lists(st.text("a=, \t\xa0", max_size=4), min_size=3, max_size=3), st.sampled_from([",", ", "]))
def test_usual_header_is_read_as_by_the_general_parser(values: list[str], comma: str) -> None:
    credential, names, signature = values
    header = (
        f"AWS4-HMAC-SHA256 Credential={credential}{comma}SignedHeaders={names}{comma}Signature={signature}"
    )

    match = _USUAL_HEADER(header)

    if match is not None:
        assert match.groups() == _read_authorization(header)
    else:
        # Only a comma or white space in a value may need the general parser.
        unusual_characters = set("".join(values)) - set("a=")
        assert unusual_characters
