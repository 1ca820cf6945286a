import pytest
from bleepstore.errors import S3Error
from bleepstore.http.conditions import Verdict, check_copy_source, decide, etags, write_condition
from bleepstore.http.dates import http_date
from bleepstore.metadata.commands import Condition
from hypothesis import given
from hypothesis import strategies as st

MODIFIED = 1_767_323_045_678
ETAG = "abc"
matches = st.sampled_from([None, '"abc"', "abc", "*", '"x"', '"x", "abc"', 'W/"abc"'])
offsets = st.sampled_from([None, -1000, 0, 1000])


def headers_of(
    match: str | None, none_match: str | None, modified: int | None, unmodified: int | None
) -> dict[str, str]:
    pairs = {
        "if-match": match,
        "if-none-match": none_match,
        "if-modified-since": None if modified is None else http_date(MODIFIED + modified),
        "if-unmodified-since": None if unmodified is None else http_date(MODIFIED + unmodified),
    }
    return {name: value for name, value in pairs.items() if value is not None}


def status_by_rfc(
    match: str | None, none_match: str | None, modified: int | None, unmodified: int | None
) -> int:
    """RFC 9110 section 13.2.2, step by step."""
    if match is not None:
        if "abc" not in match and match != "*":
            return 412
    elif unmodified is not None and unmodified < 0:
        return 412
    if none_match is not None:
        return 304 if "abc" in none_match or none_match == "*" else 200
    if modified is not None and modified >= 0:
        return 304
    return 200


@given(matches, matches, offsets, offsets)
def test_reads_follow_the_precedence_of_the_rfc(
    match: str | None, none_match: str | None, modified: int | None, unmodified: int | None
) -> None:
    """Wire trap 32"""
    verdict = decide(headers_of(match, none_match, modified, unmodified), ETAG, MODIFIED)

    if verdict is None:
        status = 200
    elif verdict.not_modified:
        status = 304
    else:
        status = 412
    assert status == status_by_rfc(match, none_match, modified, unmodified)


def test_dates_have_whole_seconds() -> None:
    """Wire trap 32"""
    assert decide({"if-unmodified-since": http_date(MODIFIED)}, ETAG, MODIFIED) is None
    assert decide({"if-modified-since": http_date(MODIFIED)}, ETAG, MODIFIED) is Verdict.NOT_MODIFIED_DATE


def test_unreadable_dates_are_ignored() -> None:
    assert decide({"if-modified-since": "yesterday", "if-unmodified-since": "0"}, ETAG, MODIFIED) is None


def test_copy_sources_answer_412_and_name_the_condition() -> None:
    """Wire trap 34"""
    with pytest.raises(S3Error) as caught:
        check_copy_source({"x-amz-copy-source-if-none-match": '"abc"'}, ETAG, MODIFIED)
    assert caught.value.code == "PreconditionFailed"
    assert caught.value.status == 412
    assert caught.value.elements == {"Condition": "x-amz-copy-source-If-None-Match"}

    # If-Match is a condition for the destination, so this does not raise.
    check_copy_source({"if-match": '"other"', "x-amz-copy-source-if-match": "abc"}, ETAG, MODIFIED)


def test_write_conditions_of_s3_are_accepted() -> None:
    """Wire trap 33"""
    assert write_condition({}) == Condition()
    assert write_condition({"if-none-match": "*"}) == Condition(if_none_match=True)
    assert write_condition({"if-match": '"abc"'}) == Condition(if_match=("abc",))
    assert write_condition({"if-match": "*"}) == Condition(if_match=("*",))


@pytest.mark.parametrize(
    "headers",
    [
        {"if-none-match": '"abc"'},
        {"if-match": "*", "if-none-match": "*"},
        {"if-modified-since": "x"},
        {"if-unmodified-since": "x"},
    ],
)
def test_unsupported_write_conditions_are_not_implemented(headers: dict[str, str]) -> None:
    """Wire trap 33"""
    with pytest.raises(S3Error) as caught:
        write_condition(headers)
    assert caught.value.status == 501


def test_write_with_empty_if_match_is_refused() -> None:
    with pytest.raises(S3Error):
        write_condition({"if-match": '""'})


def test_etags_are_parsed_with_or_without_quotes() -> None:
    """Wire trap 32"""
    assert etags('"a", b ,W/"c"') == ("a", "b", "c")
    assert etags('"a", *') == ("*",)
