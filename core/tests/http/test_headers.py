import pytest
from bleepstore.errors import S3Error
from bleepstore.http.dates import http_date, iso_time, parse_http_date, parse_iso_time
from bleepstore.http.forwarded import TrustedProxies
from bleepstore.http.headers import (
    MAX_QUERY_PARAMETERS,
    NOT_REPEATABLE,
    content_length,
    decode_headers,
    parse_query,
)
from bleepstore.http.object_headers import (
    metadata_headers,
    object_attributes,
    reject_unsupported_headers,
    user_metadata,
)
from bleepstore.settings import Settings, StorageSettings
from hypothesis import given
from hypothesis import strategies as st


def test_repeated_headers_are_joined_in_order() -> None:
    pairs = [(b"x-amz-meta-a", b"1"), (b"b", b"\xc3\xa9"), (b"x-amz-meta-a", b"2")]
    assert decode_headers(pairs) == {"x-amz-meta-a": "1,2", "b": "\u00c3\u00a9"}


@pytest.mark.parametrize("name", sorted(NOT_REPEATABLE))
def test_repeated_single_headers_are_refused(name: str) -> None:
    with pytest.raises(S3Error) as caught:
        decode_headers([(name.encode(), b"1"), (name.encode(), b"1")])
    assert caught.value.status == 400


def test_query_names_and_values_are_decoded_strictly() -> None:
    """Wire traps 54, 12"""
    assert parse_query("uploads&a=1&a=2&p=x+y%2Bz&%C3%A9=%2F&&=v") == {
        "uploads": "",
        "a": "1",
        "p": "x y+z",
        "é": "/",
        "": "v",
    }
    assert parse_query("") == {}
    for bad in ("a=%", "a=%f", "%ff=1", "a=%c3"):
        with pytest.raises(S3Error) as caught:
            parse_query(bad)
        assert caught.value.code == "InvalidURI"


def test_number_of_query_parameters_is_bounded() -> None:
    longest = "&".join(f"a{number}" for number in range(MAX_QUERY_PARAMETERS))
    assert len(parse_query(longest)) == MAX_QUERY_PARAMETERS
    with pytest.raises(S3Error):
        parse_query("a&" * MAX_QUERY_PARAMETERS * 2)


@given(st.text())
def test_lengths_are_plain_numbers(text: str) -> None:
    number = content_length(text)
    assert number is None or (text.lstrip("0") or "0") == str(number)


def test_dates_have_the_forms_of_http_and_xml() -> None:
    """Wire trap 38"""
    assert http_date(1_767_323_045_678) == "Fri, 02 Jan 2026 03:04:05 GMT"
    assert iso_time(1_767_323_045_678) == "2026-01-02T03:04:05.000Z"


@given(st.integers(0, 253_402_300_799))
def test_dates_are_read_as_written(second: int) -> None:
    assert parse_http_date(http_date(second * 1000)) == second * 1000
    assert parse_http_date(iso_time(second * 1000)) == second * 1000


def test_all_three_http_date_formats_are_parsed() -> None:
    for text in (
        "Sun, 06 Nov 1994 08:49:37 GMT",
        "Sunday, 06-Nov-94 08:49:37 GMT",
        "Sun, 06 Nov 1994 08:49:37 -0000",
        "Sun Nov  6 08:49:37 1994",
    ):
        assert parse_http_date(text) == 784_111_777_000


@given(st.text(max_size=45))
def test_no_text_breaks_the_date_parser(text: str) -> None:
    assert parse_http_date(text) is None
    assert parse_http_date("Sun, " + text + " GMT") is None
    assert parse_http_date(text + "Z") is None


def test_date_with_an_overflowing_number_is_ignored() -> None:
    assert parse_http_date("Sun, 99999999999 Nov 1994 08:49:37 GMT") is None
    assert parse_http_date("Sun Nov  6 08:49:99999999999 1994") is None


def test_user_metadata_is_kept_with_lower_case_names() -> None:
    """Wire trap 28"""
    raw_utf8 = {"x-amz-meta-a": "1", "x-amz-meta-b": "é".encode().decode("latin-1"), "x": "y"}
    assert user_metadata(raw_utf8) == {"a": "1", "b": "é"}

    encoded_words = {"x-amz-meta-a": "=?UTF-8?B?w6k=?=", "x-amz-meta-b": "=?UTF-8?Q?=C3=A9_x?="}
    assert user_metadata(encoded_words) == {"a": "é", "b": "é x"}

    undecodable = {"x-amz-meta-a": "=?nonsense?B?!?=", "x-amz-meta-b": "\u00e9"}
    assert user_metadata(undecodable) == {"a": "=?nonsense?B?!?=", "b": "é"}


@pytest.mark.parametrize(
    "word", ["=?unicode_escape?q?=5Cud800?=", "=?unicode_escape?q?=5C%?=", "=?utf-7?q?+2AA-?="]
)
def test_encoded_word_that_is_not_valid_text_is_stored_unchanged(word: str) -> None:
    assert user_metadata({"x-amz-meta-a": word}) == {"a": word}


@given(st.text(st.characters(exclude_categories=("Cs",)), max_size=300))
def test_metadata_value_survives_encoding_and_decoding(value: str) -> None:
    """Wire trap 28"""
    header = metadata_headers({"a": value})["x-amz-meta-a"]
    assert header.isascii()
    assert header.isprintable()
    if "=?" not in value:
        assert user_metadata({"x-amz-meta-a": header}) == {"a": value}


@given(st.text(st.characters(max_codepoint=255), max_size=100))
def test_no_metadata_value_breaks_the_reader(value: str) -> None:
    user_metadata(
        {"x-amz-meta-a": value, "x-amz-meta-b": f"=?utf-8?q?{value}?=", "x-amz-meta-c": f"=?{value}?="}
    )


def test_user_metadata_is_limited_to_2_kb() -> None:
    """Wire trap 28"""
    assert user_metadata({"x-amz-meta-ab": "v" * 2046})
    with pytest.raises(S3Error) as caught:
        user_metadata({"x-amz-meta-ab": "v" * 2047})
    assert caught.value.code == "MetadataTooLarge"


def test_system_headers_are_kept_and_content_type_has_a_default() -> None:
    """Wire traps 27, 28"""
    kept = {"cache-control": "no-cache", "content-disposition": "x", "content-language": "de", "expires": "0"}
    assert object_attributes({**kept, "host": "h"}).headers == {**kept, "content-type": "binary/octet-stream"}


@pytest.mark.parametrize(
    ("sent", "stored"),
    [
        ("aws-chunked", None),
        ("aws-chunked,gzip", "gzip"),
        ("gzip, aws-chunked", "gzip"),
        ("aws-chunked, aws-chunked", None),
        ("AWS-Chunked,zstd,br", "zstd,br"),
        ("gzip , br", "gzip , br"),
        ("", None),
    ],
)
def test_only_aws_chunked_is_stripped_from_content_encoding(sent: str, stored: str | None) -> None:
    """Wire trap 5"""
    assert object_attributes({"content-encoding": sent}).headers.get("content-encoding") == stored


def test_storage_classes_are_labels() -> None:
    assert object_attributes({}).storage_class == "STANDARD"
    assert object_attributes({"x-amz-storage-class": "STANDARD_IA"}).storage_class == "STANDARD_IA"
    with pytest.raises(S3Error) as caught:
        object_attributes({"x-amz-storage-class": "standard"})
    assert caught.value.code == "InvalidStorageClass"


def test_archives_are_labels_if_the_server_accepts_them() -> None:
    headers = {"x-amz-storage-class": "GLACIER"}
    with pytest.raises(S3Error, match=r"storage.cold_classes: accept"):
        reject_unsupported_headers(headers, Settings())

    accepting = Settings(storage=StorageSettings(cold_classes="accept"))
    reject_unsupported_headers(headers, accepting)
    assert object_attributes(headers).storage_class == "GLACIER"


@pytest.mark.parametrize(
    "headers",
    [
        {"x-amz-object-lock-event-hold": "ON"},
        {"x-amz-write-offset-bytes": "0"},
    ],
)
def test_headers_of_unimplemented_features_are_refused(headers: dict[str, str]) -> None:
    """Wire trap 50"""
    with pytest.raises(S3Error) as caught:
        reject_unsupported_headers(headers, Settings())
    assert caught.value.status == 501
    assert caught.value.elements["Header"] in headers


def test_forwarded_headers_are_believed_from_trusted_proxies_only() -> None:
    """Wire trap 13"""
    proxies = TrustedProxies(("10.0.0.0/8", "::1"), trust_host=True)
    sent = {
        "host": "inner:9000",
        "x-forwarded-host": "s3.example.com",
        "x-forwarded-proto": "https",
        "x-forwarded-for": "6.6.6.6, 1.2.3.4, 10.0.0.2",
    }

    headers = dict(sent)
    assert proxies.origin("10.0.0.1", "http", headers) == ("1.2.3.4", "https")
    assert headers["host"] == "s3.example.com"

    headers = dict(sent)
    assert proxies.origin("9.9.9.9", "http", headers) == ("9.9.9.9", "http")
    assert headers == sent

    without_trust_host = TrustedProxies(("10.0.0.1",))
    assert without_trust_host.origin("10.0.0.1", "http", headers) == ("10.0.0.2", "https")
    assert headers == sent

    assert not TrustedProxies(())
    assert TrustedProxies(("10.0.0.0/8",)).trusts("::ffff:10.1.1.1")
    assert proxies.origin("::1", "http", {"x-forwarded-proto": "gopher"}) == ("::1", "http")


@pytest.mark.parametrize(
    ("text", "time"),
    [
        ("2030-01-01T00:00:00Z", 1_893_456_000_000),
        ("2030-01-01T01:00:00.999+01:00", 1_893_456_000_000),
        ("2030-01-01T00:00:00", None),
        ("2030-01-01", None),
        ("Tue, 01 Jan 2030 00:00:00 GMT", None),
        ("9999-12-31T23:59:59-01:00", None),
        ("0001-01-01T00:00:00+01:00", None),
    ],
)
def test_iso_time_needs_an_offset_and_a_year_that_can_be_sent_back(text: str, time: int | None) -> None:
    assert parse_iso_time(text) == time


@pytest.mark.parametrize(("raw", "value"), [("a%2Fb", "a/b"), ("a%252Fb", "a%2Fb"), ("%2f+%2B", "/ +")])
def test_query_is_decoded_once(raw: str, value: str) -> None:
    assert parse_query(f"name={raw}") == {"name": value}


def test_metadata_name_that_a_gateway_recorded_with_capitals_is_sent_in_lower_case() -> None:
    assert metadata_headers({"Author": "Ann"}) == {"x-amz-meta-author": "Ann"}
