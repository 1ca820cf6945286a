"""Reads text that starts with a byte order mark, as Notepad and PowerShell write it."""

from __future__ import annotations

import codecs

_ENCODINGS = (
    (codecs.BOM_UTF32_LE, "utf-32"),  # before UTF-16, whose mark is the beginning of this one
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
)
_MISREAD = codecs.BOM_UTF8.decode("cp1252")
"""The mark of UTF-8 after a program has read the file as Windows-1252, as the AWS CLI does on Windows."""


def decode_text(content: bytes) -> str:
    """The text without its mark. It is UTF-8 unless the mark says otherwise. Raises UnicodeDecodeError."""
    encoding = next((name for mark, name in _ENCODINGS if content.startswith(mark)), "utf-8")
    return without_mark(content.decode(encoding))


def without_mark(text: str) -> str:
    """The text without a byte order mark at its start."""
    if text.startswith(_MISREAD):
        try:
            return text.encode("cp1252").decode("utf-8-sig")  # the other characters were misread too
        except UnicodeError:
            return text
    return text.removeprefix("\ufeff")
