"""The encoding, delimiter and lines to skip that a person has chosen for a CSV object."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from bleepstore.client import ObjectFormat, detect_format, is_text_encoding

FIELDS = ("encoding", "delimiter", "skip")
"""The parameters of the URL."""
ENCODINGS = {
    "utf-8": "UTF-8",
    "utf-16": "UTF-16",
    "windows-1252": "Windows-1252 (Western)",
    "windows-1250": "Windows-1250 (Central European)",
    "windows-1251": "Windows-1251 (Cyrillic)",
    "windows-1253": "Windows-1253 (Greek)",
    "windows-1254": "Windows-1254 (Turkish)",
    "windows-1255": "Windows-1255 (Hebrew)",
    "windows-1256": "Windows-1256 (Arabic)",
    "windows-1257": "Windows-1257 (Baltic)",
    "iso-8859-2": "ISO 8859-2",
    "koi8-r": "KOI8-R",
    "cp850": "DOS 850",
    "mac-roman": "Mac Roman",
    "cp932": "Shift JIS",
    "gb18030": "GB 18030",
    "big5": "Big5",
    "cp949": "EUC-KR",
}
DELIMITERS = {",": "Comma", ";": "Semicolon", "\t": "Tab", "|": "Bar", " ": "Space", ":": "Colon"}


@dataclass(frozen=True)
class CsvChoices:
    """The visitor's choices for reading CSV. ``None`` stands for a value that is detected."""

    encoding: str | None = None
    delimiter: str | None = None
    skip_lines: int | None = None

    @classmethod
    def of(cls, query: Mapping[str, str]) -> CsvChoices:
        """Read the choices from a query.

        Values that the form cannot send are ignored; the form then shows the detected value.
        """
        encoding, delimiter, skip = (query.get(name, "") for name in FIELDS)
        return cls(
            encoding if is_text_encoding(encoding) and encoding.replace("-", "").isalnum() else None,
            delimiter if len(delimiter) == 1 and delimiter not in '"\r\n\0' else None,
            int(skip) if skip.isdecimal() and len(skip) < 10 else None,
        )

    async def format_of(
        self, key: str, content_type: str, start: bytes, kind: str | None = None
    ) -> ObjectFormat | None:
        """Detect the format of an object, in a thread because odd content takes tens of milliseconds."""
        return await asyncio.to_thread(
            detect_format,
            key,
            content_type,
            start,
            type=kind,
            encoding=self.encoding,
            delimiter=self.delimiter,
            skip_lines=self.skip_lines,
        )


DETECTED = CsvChoices()
