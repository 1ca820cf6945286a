"""How content is shown, decided by its beginning."""

import asyncio
import gzip

import pytest
from bleepstore_console.objects.content_types import detect
from bleepstore_console.objects.files import shown_type
from bleepstore_console.objects.previews import shown
from bleepstore_console.objects.text_formats import indented, table

PNG = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"


def preview(content, key="k", declared="binary/octet-stream", is_cut=False):
    return asyncio.run(shown(content, key, declared, len(content), is_cut=is_cut))


@pytest.mark.parametrize(
    ("start", "declared", "found"),
    [
        (PNG, "", "image/png"),
        (b"\xff\xd8\xff\xe0", "", "image/jpeg"),
        (b"RIFF\0\0\0\0WEBPVP8 ", "", "image/webp"),
        (b"RIFF\0\0\0\0WAVEfmt ", "", "audio/wav"),
        (b"\0\0\0\x20ftypisom", "", "video/mp4"),
        (b"\0\0\0\x20ftypavif", "", "image/avif"),
        (b"\0\0\0\x20ftypheic", "", None),
        (b"\x1a\x45\xdf\xa3", "audio/webm", "audio/webm"),
        (b"\x1a\x45\xdf\xa3", "", "video/webm"),
        (b"OggS", "", "audio/ogg"),
        (b"%PDF-1.7", "text/plain", "application/pdf"),
        (b"BM words", "", None),
        (b"<svg xmlns=", "image/svg+xml", None),
        (b"", "image/png", None),
    ],
)
def test_type_is_detected_by_first_bytes(start, declared, found):
    assert detect(start, declared) == found


def test_image_without_type_is_shown_as_image():
    shown = preview(PNG)
    assert shown.kind == "image"
    assert shown.type == "image/png"
    assert shown.note == ""


@pytest.mark.parametrize("start", [PNG + b"\0\0\x80\0" * 2, b"GIF89a" + b"\0\x80" * 2], ids=["PNG", "GIF"])
def test_image_that_unpacks_to_gigabytes_is_loaded_only_on_request(start):
    assert preview(start).is_large


def test_image_with_type_of_text_is_shown_as_image_with_a_note():
    shown = preview(PNG, declared="text/plain")
    assert shown.kind == "image"
    assert "type is text/plain" in shown.note
    assert "content is image/png" in shown.note


def test_page_with_type_of_image_is_shown_as_text_with_a_note():
    shown = preview(b"<script>alert(1)</script>", declared="image/png")
    assert shown.kind == "text"
    assert shown.text == "<script>alert(1)</script>"
    assert "type is image/png" in shown.note
    assert "content is text." in shown.note


@pytest.mark.parametrize(
    "declared", ["text/html", "image/svg+xml", "application/xhtml+xml", "text/markdown", ""]
)
def test_markup_is_text(declared):
    assert preview(b"<svg onload=alert(1)>", declared=declared).kind == "text"


def test_binary_content_has_no_preview():
    assert preview(b"\0\1\2", "k.txt", "text/plain").kind == "none"
    assert preview(b"\x80\x81\x82").kind == "none"


def test_cut_character_at_the_end_does_not_make_text_binary():
    start = "grün".encode()[:3]
    assert preview(start, is_cut=True).text == "gr"
    assert preview(start).kind == "none"


@pytest.mark.parametrize(
    ("content", "declared", "text", "encoding"),
    [
        ("grün".encode("utf-16"), "", "grün", "utf-16"),
        ("\ufeffgrün".encode(), "", "grün", "utf-8"),
        ("grün".encode("latin-1"), "text/plain", "grün", "windows-1252"),
        ("зелёный".encode("koi8-r"), "text/plain; charset=KOI8-R", "зелёный", "koi8-r"),
        ("зелёный".encode("cp1251"), "text/plain", "зелёный", "windows-1251"),
        (b"words", "text/plain; charset=unknown", "words", "windows-1252"),
    ],
)
def test_text_is_decoded(content, declared, text, encoding):
    shown = preview(content, declared=declared)
    assert shown.text == text
    assert shown.type == f"text/plain; charset={encoding}"


def test_json_is_indented_and_keeps_its_values():
    text = '{"a":[1.000000000000000000001,{}, []],"a": "x: [1,2]\\"", "b":null}'
    lines = ["{", '  "a": [', "    1.000000000000000000001,", "    {},", "    []", "  ],"]
    lines += ['  "a": "x: [1,2]\\"",', '  "b": null', "}"]
    assert asyncio.run(indented(text, is_cut=False)) == "\n".join(lines)


def test_beginning_of_json_is_indented():
    assert asyncio.run(indented('{"a": [1, "tex', is_cut=True)) == '{\n  "a": [\n    1,\n    "tex'


@pytest.mark.parametrize("text", ['{"a": 1}\n{"a": 2}', "{a}", "words", "", "[1, 2"])
def test_text_that_is_not_json_is_not_indented(text):
    assert asyncio.run(indented(text, is_cut=False)) is None


def test_json_lines_are_not_indented():
    assert asyncio.run(indented('{"a": 1}\n{"a": 2}\n{"a', is_cut=True)) is None


def test_deep_json_has_a_bounded_size():
    text = "[" * 65_536
    assert len(asyncio.run(indented(text, is_cut=True))) < 50 * len(text)
    assert asyncio.run(indented(text + "]" * 65_536, is_cut=False)) is None


def test_csv_is_a_table():
    shown = preview(b'name,size\n"a, b",1\n\nc,2\n', "list.csv")
    assert shown.kind == "table"
    assert shown.rows == [["name", "size"], ["a, b", "1"], ["c", "2"]]
    assert table("a;b\n1;2", ";", is_cut=False) == [["a", "b"], ["1", "2"]]


def test_last_row_of_a_cut_csv_is_left_out():
    assert table("a,b\n1,2\n3", ",", is_cut=True) == [["a", "b"], ["1", "2"]]


def test_csv_without_columns_is_text():
    assert preview(b"words", "list.csv").kind == "text"


@pytest.mark.parametrize(
    ("content_type", "sent"),
    [
        ("image/png", "image/png"),
        ("IMAGE/PNG; x=1", "image/png"),
        ("application/pdf", "application/pdf"),
        ("text/plain", "text/plain; charset=utf-8"),
        ("text/plain; charset=utf-16\r\nx: y", "text/plain; charset=utf-16"),
        ("text/html", None),
        ("image/svg+xml", None),
        ("text/xml", None),
        ("application/javascript", None),
        ("multipart/x-mixed-replace", None),
        ("", None),
    ],
)
def test_browser_gets_only_types_that_run_nothing(content_type, sent):
    assert shown_type(content_type) == sent


@pytest.mark.full
def test_packed_text_is_unpacked_up_to_a_limit():
    from bleepstore_console.objects.previews import START, _unpacked

    assert _unpacked(gzip.compress(b"words"), is_cut=False) == (b"words", False)
    start, is_cut = _unpacked(gzip.compress(bytes(100_000_000)), is_cut=False)
    assert len(start) == START
    assert is_cut is True
    assert _unpacked(b"\x1f\x8b words", is_cut=False) == (b"\x1f\x8b words", False)
