"""Requests that SDKs cannot send: every answer is an S3 error document, never a hang, never a 500.

Authority: RFC 9112 for the framing of messages, and
https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html for codes.
"""

import hashlib
import hmac
import uuid
from base64 import b64encode
from urllib.parse import quote

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.support.accounts import FIRST
from tests.support.runs.chance import WITH_FIXTURES, rounds
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.sigv4_by_hand import EMPTY, UNSIGNED

# --- requests that are not HTTP -------------------------------------------------------------------------

HOST = b"Host: 127.0.0.1\r\n"


@pytest.mark.parametrize(
    ("raw", "status"),
    [
        (b"\r\n\r\n\x00\x01\x02\r\n\r\n", None),
        (b"GET\r\n\r\n", None),
        (b"GET / HTTP/9.9\r\n" + HOST + b"\r\n", 400),
        (b"GET  /  HTTP/1.1\r\n" + HOST + b"\r\n", None),  # RFC 9112 section 3 lets it be read
        (b"HELLO / HTTP/1.1\r\n" + HOST + b"\r\n", 405),
        (b"GET no-slash HTTP/1.1\r\n" + HOST + b"\r\n", 400),
        (b"GET / HTTP/1.1\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\n" + HOST * 2 + b"\r\n", 400),
        (b"GET / HTTP/1.1\r\n" + HOST + b"no colon here\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\n" + HOST + b"x: \x00\r\n\r\n", 400),
        (b"GET /\xff\xfe HTTP/1.1\r\n" + HOST + b"\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Content-Length: -1\r\n\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Content-Length: 1e9\r\n\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Content-Length: " + b"9" * 40 + b"\r\n\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Content-Length: 1\r\nContent-Length: 2\r\n\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", 400),
        (b"PUT /b/k HTTP/1.1\r\n" + HOST + b"Transfer-Encoding: zip\r\n\r\n", 501),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", None),
    ],
    ids=lambda value: ascii(value)[:50],
)
def test_malformed_http_is_answered_with_an_error_document(wire, raw, status):
    found, _ = wire.raw(raw).error()
    assert 400 <= found < 500 or found == 501
    assert status in (None, found)


def test_a_megabyte_of_headers_is_too_large(wire):
    line = b"x-amz-meta-a: " + b"v" * 8000 + b"\r\n"
    reply = wire.raw(b"GET / HTTP/1.1\r\n" + HOST + line * 131)
    assert reply.error() == (400, "RequestHeaderSectionTooLarge")


def test_a_request_line_without_end_is_too_large(wire):
    assert wire.raw(b"GET /" + b"a" * 100_000).error() == (400, "RequestHeaderSectionTooLarge")


def test_a_thousand_headers_are_too_many(wire):
    many = b"".join(b"x-amz-meta-%d: v\r\n" % n for n in range(1000))
    assert wire.raw(b"GET / HTTP/1.1\r\n" + HOST + many + b"\r\n").error()[0] == 400


def test_a_thousand_query_parameters_are_too_many(wire, bucket):
    query = "&".join(f"a{n}=1" for n in range(1000))
    assert wire.raw(f"GET {bucket}?{query} HTTP/1.1\r\nHost: {wire.host}\r\n\r\n".encode()).error()[0] == 400


@settings(max_examples=rounds(12, 60), suppress_health_check=WITH_FIXTURES)
@given(
    method=st.sampled_from(["GET", "PUT", "POST", "DELETE", "HEAD", "OPTIONS", "PATCH", "get"]),
    path=st.binary(max_size=60).map(lambda raw: raw.decode("latin-1").replace("\r", "").replace("\n", "")),
    query=st.text("abc=&%+?;/\x7f\u00e9", max_size=30),
    headers=st.dictionaries(
        st.sampled_from(["Range", "If-Match", "x-amz-date", "Authorization", "x-amz-copy-source", "Expect"]),
        st.text(st.characters(blacklist_categories=["Cs", "Cc"]), max_size=40),
        max_size=3,
    ),
)
def test_no_request_is_answered_with_a_fault_of_the_server(wire, method, path, query, headers):
    given = {"Host": wire.host, "Connection": "close", **headers}
    raw = request_bytes(method, f"/{path}?{query}", given)
    reply = wire.raw(raw, head=method == "HEAD")
    assert reply.status < 500 or reply.status in (501, 503)
    if reply.status >= 400 and method != "HEAD":
        reply.error()


# --- pipelining ---------------------------------------------------------------------------------------


def test_pipelined_requests_are_answered_in_order(wire, bucket):
    """Wire trap 10"""
    requests = b""
    for n in range(10):
        body = str(n).encode()
        requests += request_bytes("PUT", f"{bucket}/k", wire.signed("PUT", f"{bucket}/k", body).headers, body)
        requests += request_bytes("GET", f"{bucket}/k", wire.signed("GET", f"{bucket}/k").headers)
    with wire.connect() as connection:
        connection.send(requests)
        for n in range(10):
            assert connection.reply().status == 200
            assert connection.reply().body == str(n).encode()


def test_an_error_in_between_does_not_disturb_the_others(wire, bucket):
    bad = wire.signed("PUT", f"{bucket}/k", b"signed")
    good = wire.signed("GET", f"{bucket}?list-type=2")
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", f"{bucket}/k", bad.headers, b"change"))
        connection.send(request_bytes("GET", f"{bucket}?list-type=2", good.headers))
        assert connection.reply().error() == (400, "XAmzContentSHA256Mismatch")
        listing = connection.reply()
    assert listing.status == 200
    assert b"<KeyCount>0</KeyCount>" in listing.body


# --- paths and keys -----------------------------------------------------------------------------------


@pytest.mark.parametrize("tail", ["%", "%2", "%zz", "%FF", "a%C0%AFb", "%ED%A0%80", "%F8%88%80%80%80"])
def test_keys_that_do_not_decode_are_an_invalid_uri(wire, bucket, tail):
    assert wire.ask("PUT", f"{bucket}/{tail}", b"x").error() == (400, "InvalidURI")
    assert wire.ask("GET", f"{bucket}/{tail}").error() == (400, "InvalidURI")


TRICKS = [
    "..",
    ".",
    "../../../../etc/passwd",
    "%2e%2e/%2e%2e/etc/passwd",
    "a/../b",
    "./a",
    "/etc/passwd",
    "..%2F..%2Fetc%2Fpasswd",
    "..%5C..%5Cwindows",
    "a//../..//b",
    "metadata.db",
    "%01%02%7F",
    "CON",
    "~root",
    "$HOME",
    "a" * 255 + "/" + "b" * 255,
]


@pytest.mark.parametrize("trick", TRICKS, ids=[ascii(trick)[:30] for trick in TRICKS])
def test_keys_that_look_like_paths_are_keys(wire, bucket, trick):
    """Wire trap 25"""
    body = trick.encode()
    assert wire.ask("PUT", f"{bucket}/{trick}", body).status == 200
    assert wire.read(f"{bucket}/{trick}") == body
    assert b"<KeyCount>1</KeyCount>" in wire.ask("GET", f"{bucket}?list-type=2&encoding-type=url").body
    assert wire.ask("DELETE", f"{bucket}/{trick}").status == 204
    assert wire.read(f"{bucket}/{trick}") is None


def test_keys_that_look_like_paths_touch_no_file_outside(wire, bucket):
    data = wire.server.directory
    before = sorted(path.name for path in data.iterdir())
    name = f"escaped-{uuid.uuid4().hex}"
    for up in range(1, 8):
        assert wire.ask("PUT", f"{bucket}/{'../' * up}{name}", bytes(100_000)).status == 200
    assert sorted(path.name for path in data.iterdir()) == before
    assert not list(data.parent.rglob(name))


@pytest.mark.parametrize("name", ["..", ".", "%2e%2e", "a%2Fb", "A_B", "%00", "a" * 300, "%FF"])
def test_invalid_bucket_names_are_refused(wire, name):
    status, code = wire.ask("PUT", f"/{name}", b"").error()
    assert (status, code) in [(400, "InvalidBucketName"), (400, "InvalidURI")]


@pytest.mark.parametrize(
    ("query", "method"),
    [
        ("partNumber=0&uploadId=x", "PUT"),
        ("partNumber=-1&uploadId=x", "PUT"),
        ("partNumber=abc&uploadId=x", "PUT"),
        ("partNumber=99999999999999999999&uploadId=x", "PUT"),
        ("partNumber=1&uploadId=../../../etc", "PUT"),
        ("partNumber=1&uploadId=%00", "PUT"),
        ("uploadId=../../etc", "GET"),
        ("uploadId=x&max-parts=abc", "GET"),
        ("uploadId=%27%3B--", "DELETE"),
        ("versionId=../../x", "GET"),
        ("versionId=%00", "DELETE"),
        ("partNumber=abc", "GET"),
        ("partNumber=%C2%B2", "GET"),
    ],
)
def test_arguments_of_objects_that_make_no_sense_are_refused(wire, bucket, query, method):
    assert wire.ask("PUT", f"{bucket}/k", b"x").status == 200
    status, _ = wire.ask(method, f"{bucket}/k?{query}", b"x" if method == "PUT" else None).error()
    assert status in (400, 404, 416)
    assert wire.read(f"{bucket}/k") == b"x"


@pytest.mark.parametrize(
    "query",
    [
        "max-keys=abc",
        "max-keys=-1",
        "max-keys=99999999999999999999",
        "max-keys=%C2%B2",
        "list-type=2&continuation-token=../..",
        "list-type=2&continuation-token=%00%FF",
        "list-type=2&encoding-type=xml",
        "uploads&max-uploads=abc",
        "versions&version-id-marker=x",
        "versions&max-keys=abc",
        "prefix=%FF",
    ],
)
def test_arguments_of_listings_that_make_no_sense_are_refused(wire, bucket, query):
    assert wire.ask("GET", f"{bucket}?{query}").error()[0] == 400


@pytest.mark.parametrize(
    "value", ["bytes=" + "9" * 400 + "-", "bytes=0-" + "9" * 400, "bytes=" + "0-1," * 500]
)
def test_ranges_with_absurd_numbers_are_answered(wire, bucket, value):
    assert wire.ask("PUT", f"{bucket}/k", b"0123456789").status == 200
    reply = wire.ask("GET", f"{bucket}/k", Range=value)
    if reply.status == 416:
        assert reply.error() == (416, "InvalidRange")
    else:
        assert reply.status in (200, 206)
        assert reply.body == b"0123456789"


# --- copy sources ---------------------------------------------------------------------------------------

SOURCES = [
    "",
    "/",
    "//",
    "bucket",
    "bucket/",
    "/bucket",
    "..",
    "../..",
    "../../etc/passwd",
    "/../k",
    "%",
    "%zz/k",
    "bucket/%FF",
    "bucket/%",
    "bucket/k?versionId=",
    "bucket/k?versionId=../..",
    "bucket/k?foo=bar",
    "http://127.0.0.1/bucket/k",
    "arn:aws:s3:::bucket/k",
    "bucket/" + "k" * 2000,
    "%00/%00",
]


@pytest.mark.parametrize("source", SOURCES, ids=[ascii(source)[:30] for source in SOURCES])
def test_copy_sources_that_name_nothing_are_refused(wire, bucket, source):
    """Wire trap 34"""
    status, _ = wire.ask("PUT", f"{bucket}/copy", b"", x_amz_copy_source=source).error()
    assert status in (400, 403, 404) or (source.startswith("arn:") and status == 501)
    assert wire.read(f"{bucket}/copy") is None


def test_copy_source_with_dot_segments_is_not_normalised(wire, bucket):
    assert wire.ask("PUT", f"{bucket}/k", b"x").status == 200
    reply = wire.ask("PUT", f"{bucket}/copy", b"", x_amz_copy_source=f"{bucket}/../{bucket[1:]}/k")
    assert reply.error() == (404, "NoSuchKey")


# --- bodies -----------------------------------------------------------------------------------------------


def test_a_truncated_body_is_incomplete_and_nothing_is_stored(wire, bucket):
    """Wire trap 3"""
    headers = wire.signed("PUT", f"{bucket}/k", payload=UNSIGNED, Content_Length="1000").headers
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", f"{bucket}/k", headers, b"x" * 500))
        connection.finish()
        assert connection.reply().error() == (400, "IncompleteBody")
    assert wire.read(f"{bucket}/k") is None


def test_a_truncated_body_leaves_the_old_object(wire, bucket):
    """Wire traps 3, 44"""
    assert wire.ask("PUT", f"{bucket}/k", b"old").status == 200
    headers = wire.signed("PUT", f"{bucket}/k", payload=UNSIGNED, Content_Length="3000000").headers
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", f"{bucket}/k", headers, b"x" * 2_000_000))
        connection.finish()
        assert connection.reply().error() == (400, "IncompleteBody")
    assert wire.read(f"{bucket}/k") == b"old"


def test_a_put_without_length_is_missing_its_length(wire, bucket):
    """Wire trap 4"""
    assert wire.ask("PUT", f"{bucket}/k").error() == (411, "MissingContentLength")


def test_a_chunked_put_without_decoded_length_is_not_implemented(wire, bucket):
    """Wire trap 4"""
    chunked = {"Transfer_Encoding": "chunked"}
    reply = wire.ask("PUT", f"{bucket}/k", b"1\r\nx\r\n0\r\n\r\n", UNSIGNED, **chunked)
    assert reply.error() == (501, "NotImplemented")
    assert b"<Header>Transfer-Encoding</Header>" in reply.body


def test_an_object_over_5_gib_is_too_large_before_it_is_sent(wire, bucket):
    size = str(5 * 1024**3 + 1)
    headers = wire.signed("PUT", f"{bucket}/k", payload=UNSIGNED, Content_Length=size).headers
    reply = wire.raw(request_bytes("PUT", f"{bucket}/k", headers))
    assert reply.error() == (400, "EntityTooLarge")


def test_a_body_other_than_its_hash_is_a_mismatch(wire, bucket):
    """Wire trap 1"""
    payload = hashlib.sha256(b"signed").hexdigest()
    assert wire.ask("PUT", f"{bucket}/k", b"sent", payload).error() == (400, "XAmzContentSHA256Mismatch")
    assert wire.read(f"{bucket}/k") is None


@pytest.mark.parametrize("payload", ["", "x", "0" * 63, "g" * 64, "STREAMING-NONSENSE", "UNSIGNED"])
def test_invalid_payload_hash_is_refused(wire, bucket, payload):
    """Wire trap 2"""
    assert wire.ask("PUT", f"{bucket}/k", b"sent", payload).error()[0] == 400
    assert wire.read(f"{bucket}/k") is None


def test_metadata_that_is_not_utf8_does_no_harm(wire, bucket):
    reply = wire.ask("PUT", f"{bucket}/k", b"x", x_amz_meta_a="\udcff\udcfe")
    if reply.status == 200:
        assert wire.read(f"{bucket}/k") == b"x"
    else:
        assert reply.error()[0] in (400, 403)


# --- Expect: 100-continue -----------------------------------------------------------------------------


def test_expect_100_continue_is_answered(wire, bucket):
    """Wire trap 9"""
    headers = wire.signed("PUT", f"{bucket}/k", b"body").headers
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", f"{bucket}/k", {**headers, "Expect": "100-continue"}))
        assert connection.continues()
        connection.send(b"body")
        assert connection.reply().status == 200
    assert wire.read(f"{bucket}/k") == b"body"


def test_expect_100_continue_is_answered_for_an_empty_body(wire, bucket):
    """Wire trap 9"""
    headers = wire.signed("PUT", f"{bucket}/k", b"").headers
    with wire.connect() as connection:
        connection.send(request_bytes("PUT", f"{bucket}/k", {**headers, "Expect": "100-continue"}))
        assert connection.continues()
        assert connection.reply().status == 200


def test_denied_put_is_refused_before_its_body_is_sent(wire, bucket):
    """Wire trap 9"""
    headers = {"Host": wire.host, "Content-Length": "1000000000", "Expect": "100-continue"}
    reply = wire.raw(request_bytes("PUT", f"{bucket}/k", headers))
    assert reply.error() == (403, "AccessDenied")


# --- authentication -----------------------------------------------------------------------------------


def test_commas_without_spaces_in_the_authorization_are_read(wire, bucket):
    """Wire trap 54"""
    headers = wire.signed("GET", bucket).headers
    headers["Authorization"] = headers["Authorization"].replace(", ", ",")
    assert wire.raw(request_bytes("GET", bucket, headers)).status == 200


def test_two_authorizations_are_refused(wire, bucket):
    headers = wire.signed("GET", bucket).headers
    twice = {**headers, "authorization": headers["Authorization"]}
    assert wire.raw(request_bytes("GET", bucket, twice)).error()[0] == 400


def test_an_amz_header_that_is_not_signed_is_denied(wire, bucket):
    """Wire trap 47"""
    headers = {**wire.signed("PUT", f"{bucket}/k", b"x").headers, "x-amz-acl": "public-read"}
    reply = wire.raw(request_bytes("PUT", f"{bucket}/k", headers, b"x"))
    assert reply.error() == (403, "AccessDenied")
    assert b"<HeadersNotSigned>x-amz-acl</HeadersNotSigned>" in reply.body


@pytest.mark.parametrize(
    "change",
    [
        ("Credential=", "Credential=/"),
        ("us-east-1", "mars-1"),
        ("/s3/", "/sqs/"),
        ("aws4_request", "aws5_request"),
        ("SignedHeaders=host;", "SignedHeaders="),
        ("SignedHeaders=", "SignedHeaders=;;"),
        ("Signature=", "Signature=zz"),
        ("Signature=", "Nothing="),
    ],
    ids=lambda change: change[1],
)
def test_malformed_authorization_header_is_refused(wire, bucket, change):
    headers = wire.signed("GET", bucket).headers
    headers["Authorization"] = headers["Authorization"].replace(*change)
    assert wire.raw(request_bytes("GET", bucket, headers)).error()[0] in (400, 403)


@pytest.mark.parametrize(
    "date", ["", "yesterday", "20260230T000000Z", "20260101T000000", "9" * 300, "\u0662"]
)
def test_invalid_date_is_refused(wire, bucket, date):
    headers = {**wire.signed("GET", bucket).headers, "x-amz-date": date}
    assert wire.raw(request_bytes("GET", bucket, headers)).error()[0] in (400, 403)


def test_a_presigned_url_made_by_hand_is_valid(wire, bucket):
    assert wire.ask("PUT", f"{bucket}/k", b"x").status == 200
    target = wire.signer.presign("GET", wire.host, f"{bucket}/k")
    assert wire.raw(request_bytes("GET", target, {"Host": wire.host})).body == b"x"
    doubled = target + "&X-Amz-Expires=1"
    assert wire.raw(request_bytes("GET", doubled, {"Host": wire.host})).error()[0] in (400, 403)


def test_version_2_is_accepted_in_the_query_and_refused_in_headers_with_a_hint(wire, bucket):
    """Wire trap 55"""
    headers = {"Host": wire.host, "Date": "Tue, 24 Nov 2026 00:00:00 GMT"}
    header = request_bytes("GET", bucket, {**headers, "Authorization": "AWS bleepstore:c2lnbmF0dXJl"})
    reply = wire.raw(header)
    assert reply.error() == (400, "InvalidRequest")
    assert b"Please use AWS4-HMAC-SHA256" in reply.body
    expires = "4102444800"
    digest = hmac.digest(FIRST.secret_key.encode(), f"GET\n\n\n{expires}\n{bucket}/".encode(), "sha1")
    signature = quote(b64encode(digest), safe="")
    query = f"{bucket}?AWSAccessKeyId={FIRST.access_key}&Signature={signature}&Expires={expires}"
    assert wire.raw(request_bytes("GET", query, headers)).status == 200
    assert wire.raw(request_bytes("GET", f"{query}&acl", headers)).error() == (403, "SignatureDoesNotMatch")


def test_empty_body_with_its_hash_is_stored(wire, bucket):
    assert wire.ask("PUT", f"{bucket}/k", b"", EMPTY).status == 200
    assert wire.read(f"{bucket}/k") == b""


def test_a_bare_plus_in_a_copy_source_is_a_space(wire, bucket):
    assert wire.ask("PUT", f"{bucket}/a%20b", b"space").status == 200
    assert wire.ask("PUT", f"{bucket}/a%2Bb", b"plus").status == 200
    for source, body in (("a+b", b"space"), ("a%2Bb", b"plus")):
        assert wire.ask("PUT", f"{bucket}/copy", b"", x_amz_copy_source=f"{bucket}/{source}").status == 200
        assert wire.read(f"{bucket}/copy") == body


def test_a_bare_plus_is_itself_where_no_key_has_a_space_there(wire, bucket):
    """Wire trap 34."""
    assert wire.ask("PUT", f"{bucket}/a%2Bb", b"plus").status == 200
    assert wire.ask("PUT", f"{bucket}/copy", b"", x_amz_copy_source=f"{bucket}/a+b").status == 200
    assert wire.read(f"{bucket}/copy") == b"plus"
