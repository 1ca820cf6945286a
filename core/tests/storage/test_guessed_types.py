"""Common files get the same content type on each system."""

import mimetypes

import pytest
from bleepstore.storage.guessed_types import guess_content_type

COMMON = {
    "docx": "application/vnd.openxmlformats-officedocument.wordprocessingml.document",
    "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
    "pptx": "application/vnd.openxmlformats-officedocument.presentationml.presentation",
    "odt": "application/vnd.oasis.opendocument.text",
    "m4a": "audio/mp4",
    "flac": "audio/flac",
    "ogg": "audio/ogg",
    "mkv": "video/x-matroska",
    "woff2": "font/woff2",
    "webp": "image/webp",
    "dng": "image/x-adobe-dng",
    "md": "text/markdown",
    "js": "text/javascript",
    "csv": "text/csv",
    "tiff": "image/tiff",
    "txt.gz": "application/gzip",
    "tgz": "application/gzip",
    "svgz": "application/gzip",
    "tar.Z": "application/x-compress",
}


@pytest.fixture(autouse=True)
def system_table(monkeypatch: pytest.MonkeyPatch) -> mimetypes.MimeTypes:
    """Leave only Python's own types, as in a slim image."""
    table = mimetypes.MimeTypes()
    monkeypatch.setattr(mimetypes, "_db", table)
    return table


def test_common_files_have_a_type_without_a_system_table() -> None:
    for ending, content_type in COMMON.items():
        assert guess_content_type(f"a/b.{ending}") == content_type
        assert guess_content_type(f"A/B.{ending.upper()}") == content_type


def test_system_table_adds_types_but_changes_no_common_one(system_table: mimetypes.MimeTypes) -> None:
    system_table.add_type("text/plain", ".js")
    system_table.add_type("application/vnd.ms-excel", ".csv")
    system_table.add_type("application/x-rare", ".rare")
    assert guess_content_type("a.js") == "text/javascript"
    assert guess_content_type("a.csv") == "text/csv"
    assert guess_content_type("a.RARE") == "application/x-rare"


@pytest.mark.parametrize("key", ["data:a.tiff", "data:a,b.tiff", "note: what? #1.tiff"])
def test_name_is_not_read_as_a_url(key: str) -> None:
    assert guess_content_type(key) == "image/tiff"


@pytest.mark.parametrize("key", ["", "md", "a/.md", "a.", "a.md/", "a.md/b", "a.txt.br", "a.html?b"])
def test_name_without_a_known_ending_has_no_type(key: str) -> None:
    assert guess_content_type(key) is None
