"""Reads and checks the document ``SelectObjectContentRequest``.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_SelectObjectContent.html
"""

from __future__ import annotations

import codecs
from typing import NamedTuple, NoReturn
from xml.etree.ElementTree import Element, ParseError, TreeBuilder, XMLParser

from bleepstore_select.query_error import QueryError

MAX_EXPRESSION_BYTES = 256 * 1024


class Limits(NamedTuple):
    memory: int
    record_bytes: int
    threads: int


class Serialization(NamedTuple):
    """The format of the object or of the result. The defaults are those of S3."""

    format: str
    field_delimiter: str = ","
    record_delimiter: str = "\n"
    quote: str = '"'
    escape: str = '"'
    comment: str = "#"
    header: str = "NONE"
    quoted_delimiters: bool = False
    always_quote: bool = False
    lines: bool = False
    compression: str = "NONE"
    encoding: str = "utf-8"
    skip_lines: int = 0


class SelectRequest(NamedTuple):
    expression: str
    input: Serialization
    output: Serialization
    progress: bool
    scan_start: int | None
    scan_end: int | None
    notes: bool

    def scan_range(self, size: int) -> range:
        """The offsets at which the selected records begin."""
        if self.scan_start is None:
            return range(0 if self.scan_end is None else max(size - self.scan_end, 0), size)
        return range(self.scan_start, size if self.scan_end is None else min(self.scan_end + 1, size))


class _Builder(TreeBuilder):
    def doctype(self, name: str, pubid: str | None, system: str | None) -> NoReturn:
        raise ParseError("a document type is not allowed")


def parse_request(document: bytes) -> SelectRequest:
    """Parse the XML of a request. Raises QueryError."""
    if not document:
        raise QueryError("MissingRequestBodyError", "Request Body is empty.")
    parser = XMLParser(target=_Builder())  # noqa: S314 - without a document type there are no entities
    try:
        # SDKs send the delimiter "\r\n" unescaped, and an XML parser would turn it into "\n".
        parser.feed(_with_carriage_returns(document))
        root: Element = parser.close()
    except (ParseError, ValueError, LookupError) as error:
        raise QueryError("MalformedXML", f"The request XML is not well-formed: {error}.") from None
    for element in root.iter():
        element.tag = element.tag.rpartition("}")[2]
    if root.tag not in ("SelectObjectContentRequest", "SelectRequest"):
        raise QueryError("MalformedXML", "The root element must be SelectObjectContentRequest.")
    expression = _required(root, "Expression").text or ""
    if len(expression.encode()) > MAX_EXPRESSION_BYTES:
        raise QueryError("ExpressionTooLong", "The SQL expression is longer than 256 KB.")
    _required(root, "ExpressionType")
    _choice(root, "ExpressionType", "InvalidExpressionType", "SQL")
    source = _with_own_options(root, _input(_required(root, "InputSerialization")))
    output = _output(_required(root, "OutputSerialization"))
    progress = _flag(root, "RequestProgress/Enabled")
    notes = _flag(root, "BleepStoreOptions/Notes")
    return SelectRequest(expression, source, output, progress, *_scan_range(root, source), notes)


def _with_carriage_returns(document: bytes) -> bytes:
    for delimiter in (b"\r\n", b"\r"):
        escaped = delimiter.replace(b"\r", b"&#13;")
        document = document.replace(b"Delimiter>%b</" % delimiter, b"Delimiter>%b</" % escaped)
    return document


def _required(parent: Element, name: str) -> Element:
    element = parent.find(name)
    if element is None:
        message = f"{name} is required. Please check the service documentation and try again."
        raise QueryError("MissingRequiredParameter", message)
    return element


def _choice(parent: Element, name: str, code: str, *values: str) -> str:
    """The value of an element in upper case; by default the first of ``values``."""
    value = (parent.findtext(name) or values[0]).strip().upper()
    if value not in values:
        raise QueryError(code, f"{name} must be {' or '.join(values)}.")
    return value


def _flag(parent: Element, name: str) -> bool:
    return _choice(parent, name, "InvalidRequestParameter", "FALSE", "TRUE") == "TRUE"


def _characters(
    parent: Element, name: str, default: str, max_length: int = 1, *, optional: bool = False
) -> str:
    text = parent.findtext(name)
    if text is None or not (text or optional):
        return default
    if len(text) > max_length:
        text = text.replace("\\t", "\t").replace("\\r", "\r").replace("\\n", "\n")
    if len(text) > max_length:
        raise QueryError(
            "InvalidRequestParameter", f"{name} must not have more than {max_length} character(s)."
        )
    return text


def _format(parent: Element, *names: str) -> Element:
    formats = [element for element in parent if element.tag in names]
    if len(formats) != 1:
        code = "ObjectSerializationConflict" if formats else "MissingRequiredParameter"
        raise QueryError(code, f"{parent.tag} must have exactly one of {', '.join(names)}.")
    return formats[0]


def _record_delimiter(element: Element) -> str:
    written = {"\\n": "\n", "\\r": "\r"}
    delimiter = _characters(element, "RecordDelimiter", "\n", 2)
    return written.get(delimiter, delimiter)


def _csv(element: Element) -> Serialization:
    quote = _characters(element, "QuoteCharacter", '"', optional=True)
    options = Serialization(
        "CSV",
        field_delimiter=_characters(element, "FieldDelimiter", ","),
        record_delimiter=_record_delimiter(element),
        quote=quote,
        escape=_characters(element, "QuoteEscapeCharacter", quote),
        comment=_characters(element, "Comments", "#", optional=True),
        header=_choice(element, "FileHeaderInfo", "InvalidFileHeaderInfo", "NONE", "IGNORE", "USE"),
        quoted_delimiters=_flag(element, "AllowQuotedRecordDelimiter"),
        always_quote=_choice(element, "QuoteFields", "InvalidQuoteFields", "ASNEEDED", "ALWAYS") == "ALWAYS",
    )
    if len({options.field_delimiter, options.record_delimiter, quote}) < 3:
        message = "FieldDelimiter, RecordDelimiter and QuoteCharacter must differ from each other."
        raise QueryError("InvalidRequestParameter", message)
    return options


def _input(parent: Element) -> Serialization:
    element = _format(parent, "CSV", "JSON", "Parquet")
    requested = (parent.findtext("CompressionType") or "").strip().upper()
    if requested in ("ZSTD", "LZ4", "S2", "SNAPPY"):
        message = f"MinIO's CompressionType {requested} is not implemented. Use GZIP or BZIP2."
        raise QueryError("NotImplemented", message)
    compression = _choice(parent, "CompressionType", "InvalidCompressionFormat", "NONE", "GZIP", "BZIP2")
    if element.tag == "CSV":
        options = _csv(element)
        if not (options.quote + options.escape).isascii():
            message = "QuoteCharacter and QuoteEscapeCharacter of the input must be ASCII characters."
            raise QueryError("InvalidRequestParameter", message)
        return options._replace(compression=compression)
    if element.tag == "JSON":
        _required(element, "Type")
        lines = _choice(element, "Type", "InvalidJsonType", "DOCUMENT", "LINES") == "LINES"
        return Serialization("JSON", lines=lines, compression=compression)
    if compression != "NONE":
        raise QueryError("InvalidRequestParameter", "CompressionType must be NONE for Parquet.")
    return Serialization("Parquet")


def _with_own_options(root: Element, source: Serialization) -> Serialization:
    """Apply our own options for CSV.

    ``BleepStoreOptions`` is not part of S3. ``bleepstore sql`` and the console send it.
    """
    name, lines = (root.findtext(f"BleepStoreOptions/{tag}") for tag in ("Encoding", "SkipLines"))
    if name is None and lines is None:
        return source
    if source.format != "CSV" or root.find("ScanRange") is not None:
        raise QueryError("InvalidRequestParameter", "Encoding and SkipLines need CSV without ScanRange.")
    if lines is not None and not (lines.isdecimal() and len(lines) < 10):
        raise QueryError("InvalidRequestParameter", "SkipLines must be a number from 0 to 999,999,999.")
    try:
        encoding = codecs.lookup(name or "utf-8").name
        "a".encode(encoding)  # fails for codecs that are not character sets, such as zlib
    except (LookupError, ValueError):
        raise QueryError("InvalidRequestParameter", f"The encoding {name!r:.40} is unknown.") from None
    return source._replace(encoding=encoding, skip_lines=int(lines or 0))


def _output(parent: Element) -> Serialization:
    element = _format(parent, "CSV", "JSON")
    if element.tag == "CSV":
        return _csv(element)
    return Serialization("JSON", record_delimiter=_record_delimiter(element))


def _scan_range(root: Element, source: Serialization) -> tuple[int | None, int | None]:
    if root.find("ScanRange") is None:
        return None, None
    texts = [root.findtext(f"ScanRange/{name}") for name in ("Start", "End")]
    numbers = [text.strip() for text in texts if text is not None]
    if not numbers or not all(text.isdecimal() and len(text) < 20 for text in numbers):
        raise QueryError("InvalidScanRange", "ScanRange needs Start or End as a non-negative number.")
    start, end = (None if text is None else int(text) for text in texts)
    if start is not None and end is not None and start > end:
        raise QueryError("InvalidScanRange", "ScanRange Start must not be greater than End.")
    if (
        source.compression != "NONE"
        or source.quoted_delimiters
        or (source.format == "JSON" and not source.lines)
    ):
        message = (
            "ScanRange needs uncompressed CSV without AllowQuotedRecordDelimiter, JSON LINES or Parquet."
        )
        raise QueryError("UnsupportedScanRangeInput", message)
    return start, end
