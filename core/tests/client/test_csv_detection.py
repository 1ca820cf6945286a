"""The encoding, delimiter and title lines of CSV as spreadsheets and people save it."""

import gzip

import pytest
from bleepstore.client import detect_format
from bleepstore.client.queries import request_document


@pytest.mark.parametrize(
    ("text", "delimiter", "skip_lines", "assumed"),
    [
        ("a,b\n1,2\n", ",", 0, ()),
        ("a, b\n1, 2\n", ",", 0, ()),
        ("name\nAda\n", ",", 0, ()),
        ("a;b\r1,5;2,5\r", ";", 0, ()),
        ('a,b\n"x;y;z",2\n', ",", 0, ()),
        ("a,tags\n1,x;y\n2,y;z\n3,x;z\n", ",", 0, ("delimiter",)),
        ("a,b\n1\n1,2,3\n", ",", 0, ()),
        (",a\n0,x\n1,y\n", ",", 0, ()),
        ("name,\nAda,1\nBob,2\n", ",", 0, ()),
        ("\n\na,b\n1,2\n", ",", 0, ()),
        ("sep=,\r\na;b,c\r\n1;2,3\r\n", ",", 1, ()),
        ('\ufeff"sep=;"\na,b;c\n', ";", 1, ()),
        ("Name, first;Amount, EUR\nDoe, Jo;1,50\n", ";", 0, ("delimiter",)),
        ("Name, first;Amount, EUR\nJo;1\nAl;2\n", ";", 0, ()),
        ("size; cm,n\n1; 2,3\n", ",", 0, ("delimiter",)),
        ("amount\n1,5\n2,5\n", ",", 0, ("delimiter",)),
        ("Report\na,b\n1,2\n", ",", 1, ("skip_lines",)),
        ("Report;;\nMay, 2024;;\n;;\na;b;c\n1;2;3\n", ";", 3, ("skip_lines",)),
        ("Sales, May\n\nyear,2023,2024\nx,1,2\ny,3,4\n", ",", 2, ("skip_lines",)),
        ("sep=;\nReport\na;b\n1;2\n", ";", 2, ("skip_lines",)),
    ],
)
def test_layout_is_detected_and_guesses_are_named(text, delimiter, skip_lines, assumed):
    source = detect_format("a.csv", "", text.encode())
    assert source.delimiter == delimiter
    assert source.skip_lines == skip_lines
    assert source.assumed == assumed


@pytest.mark.parametrize(
    ("words", "encoding", "is_assumed"),
    [
        ("Köln;Crème brûlée", "windows-1252", True),
        ("Tromsø;£5", "windows-1252", True),
        ("a;café", "windows-1252", True),
        ("Łódź;Gdańsk", "windows-1250", True),
        ("Plzeň;Dvořák", "windows-1250", True),
        ("Москва;Омск", "windows-1251", True),
        ("Köln;Омск", "utf-16-le", True),
        ("Köln;Омск", "utf-16", False),
        ("Köln;Омск", "utf-32", False),
        ("Köln;Омск", "utf-8", False),
    ],
)
def test_encoding_is_detected_also_in_gzip(words, encoding, is_assumed):
    source = detect_format("a.csv.gz", "", gzip.compress(f"a;b\n{words}".encode(encoding)))
    assert source.encoding == encoding
    assert source.delimiter == ";"
    assert bool(source.assumed) == is_assumed


def test_charset_of_the_content_type_is_certain():
    source = detect_format("a", "text/csv; charset=KOI8-R", "a;Омск".encode("koi8-r"))
    assert source.encoding == "koi8-r"
    assert source.assumed == ()


def test_character_that_the_sample_cuts_is_still_utf8():
    assert detect_format("a.csv", "", ("a" + "ü" * 40_000).encode()[: 64 * 1024]).encoding == "utf-8"


def test_rows_are_not_skipped_without_a_header():
    assert detect_format("a.csv", "", b"Ada\nBob,x\nCy,y\n", has_header=False).skip_lines == 0


def test_request_for_plain_csv_has_only_elements_of_s3():
    assert b"BleepStore" not in request_document("", detect_format("a.csv", "", b"a,b\n"), "csv")
