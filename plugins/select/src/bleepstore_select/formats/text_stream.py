"""Decompresses and checks the text of a CSV or JSON object, and passes it to DuckDB through a pipe."""

from __future__ import annotations

import bz2
import codecs
import fcntl
import os
import re
import threading
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import chain
from typing import Any

from bleepstore_select.query_error import QueryError, record_too_large
from bleepstore_select.server_channel import PIECE, ServerChannel

PIPE_BYTES = 1024 * 1024
_LINE_END = re.compile(rb"\r\n?|\n")
_SIGNATURES = {
    b"\x1f\x8b": "is compressed with gzip: set CompressionType to GZIP",
    b"PAR1\x15": "is a Parquet file: set InputSerialization to Parquet",
    b"PK\x03\x04": "is a ZIP archive or a spreadsheet: save it as CSV",
    codecs.BOM_UTF16_LE: "is encoded as UTF-16: save it as UTF-8",
    codecs.BOM_UTF16_BE: "is encoded as UTF-16: save it as UTF-8",
    **{b"BZh%d1AY&SY" % n: "is compressed with bzip2: set CompressionType to BZIP2" for n in range(1, 10)},
}


class Pipe:
    """A pipe that DuckDB reads as the file ``path``."""

    def __init__(self, channel: ServerChannel) -> None:
        self._channel = channel
        self._reading, self._writing = os.pipe()
        self._fed = False
        self.path = f"/dev/fd/{self._reading}"
        with suppress(AttributeError, OSError):  # only Linux has larger pipes
            fcntl.fcntl(self._reading, fcntl.F_SETPIPE_SZ, PIPE_BYTES)

    def feed(self, blocks: Iterable[bytes]) -> None:
        """Start a thread that writes the blocks. It closes the pipe only after the last one."""
        self._fed = True
        threading.Thread(target=self._write, args=(blocks,), daemon=True).start()

    def close(self) -> None:
        os.close(self._reading)
        if not self._fed:
            os.close(self._writing)

    def _write(self, blocks: Iterable[bytes]) -> None:
        try:
            for block in blocks:
                rest = memoryview(block)
                while rest:
                    rest = rest[os.write(self._writing, rest) :]
        except BrokenPipeError:
            pass  # the query has ended before the object, at its LIMIT
        except QueryError as error:
            self._channel.fail(error)
        except Exception as error:
            self._channel.fail(QueryError("InternalError", f"The object could not be read: {error!r}"))
        os.close(self._writing)


def whole_text(channel: ServerChannel, compression: str, encoding: str = "utf-8") -> Iterator[bytes]:
    """The text of the object in UTF-8 without a byte order mark, in pieces of any size."""
    pieces = channel.pieces(0)
    if compression != "NONE":
        pieces = _decompressed(pieces, compression, channel)
    if encoding != "utf-8":
        pieces = _in_utf8(pieces, encoding)
    first = next(pieces, b"")
    check_start(first)
    checked = valid_utf8(chain([first], pieces), 0)
    yield next(checked, b"").removeprefix(codecs.BOM_UTF8)
    yield from checked


def _in_utf8(pieces: Iterable[bytes], encoding: str) -> Iterator[bytes]:
    decoder = codecs.getincrementaldecoder(encoding)()
    offset = 0
    try:
        for piece in pieces:
            if text := decoder.decode(piece):
                yield text.encode()
            offset += len(piece)
        yield decoder.decode(b"", final=True).encode()
    except UnicodeError as error:
        message = f"The object is not valid {encoding} near byte {offset + getattr(error, 'start', 0):,}."
        raise QueryError("InvalidTextEncoding", message) from None


def without_lines(pieces: Iterator[bytes], count: int) -> Iterator[bytes]:
    """The text after its first ``count`` lines. Quotes in these lines have no meaning."""
    after_return = False
    for piece in pieces:
        start = int(after_return and piece.startswith(b"\n"))
        while count and (line_end := _LINE_END.search(piece, start)):
            count, start = count - 1, line_end.end()
        after_return = piece.endswith(b"\r")
        if not count and start < len(piece):
            yield piece[start:]
            break
    yield from pieces


def check_start(start: bytes) -> None:
    """Check that the object begins as text in UTF-8. Raises QueryError with the cause."""
    cause = next((cause for signature, cause in _SIGNATURES.items() if start.startswith(signature)), None)
    if cause is None and b"\0" in start[:4]:
        cause = "is binary or encoded as UTF-16: save it as UTF-8"
    if cause is not None:
        raise QueryError("InvalidTextEncoding", f"UTF-8 encoding is required. The object {cause}.")


def valid_utf8(pieces: Iterable[bytes], offset: int) -> Iterator[bytes]:
    decoder = codecs.getincrementaldecoder("utf-8")()
    try:
        for piece in pieces:
            if decoder.getstate()[0] or not piece.isascii():
                decoder.decode(piece)
            offset += len(piece)
            yield piece
        decoder.decode(b"", final=True)
    except UnicodeDecodeError as error:
        message = f"The text encoding error was found near byte {offset + error.start:,}."
        raise QueryError("InvalidTextEncoding", f"UTF-8 encoding is required. {message}") from None


def _decompressed(pieces: Iterable[bytes], compression: str, channel: ServerChannel) -> Iterator[bytes]:
    """Decompress one or several concatenated streams. No piece of the result is larger than PIECE."""
    channel.decompressed = 0
    decoder: Any = None
    for data in pieces:
        more = True
        while more:
            if decoder is None:
                decoder = zlib.decompressobj(31) if compression == "GZIP" else bz2.BZ2Decompressor()
            try:
                text = decoder.decompress(data, PIECE)
            except (zlib.error, OSError) as error:
                message = f"The object is not valid {compression} ({error}). Check CompressionType."
                raise QueryError("InvalidCompressionFormat", message) from None
            if decoder.eof:
                data, decoder = decoder.unused_data, None
                more = bool(data)
            else:
                data = getattr(decoder, "unconsumed_tail", b"")
                more = bool(data or text)
            channel.decompressed += len(text)
            if text:
                yield text
    if decoder is not None:
        raise QueryError("TruncatedInput", f"The object ends in the middle of its {compression} data.")


def whole_records(pieces: Iterable[bytes], delimiter: bytes, limit: int) -> Iterator[bytes]:
    """Yield blocks that end with a delimiter, except the last one."""
    rest = b""
    for piece in pieces:
        data = rest + piece
        first = data.find(delimiter)
        if (len(data) if first < 0 else first) > limit:
            raise record_too_large(limit)
        end = 0 if first < 0 else data.rfind(delimiter) + len(delimiter)
        rest = data[end:]
        if end:
            yield data[:end]
    if rest:
        yield rest


def scanned_records(channel: ServerChannel, starts: range, delimiter: bytes, limit: int) -> Iterator[bytes]:
    """Yield blocks with the records whose first byte is in ``starts``."""
    if not starts:
        return
    offset = max(starts.start - len(delimiter), 0)
    partial = starts.start > 0
    for block in whole_records(channel.pieces(offset), delimiter, limit):
        if partial:  # the record that began before the range
            skipped = len(block.partition(delimiter)[0]) + len(delimiter)
            block, offset, partial = block[skipped:], offset + skipped, False
        if offset >= starts.stop:
            return
        last = block.find(delimiter, max(starts.stop - offset - len(delimiter), 0))
        selected = block if last < 0 else block[: last + len(delimiter)]
        if offset == 0:
            check_start(selected)
        for checked in valid_utf8([selected], offset):
            yield checked.removeprefix(codecs.BOM_UTF8) if offset == 0 else checked
        offset += len(block)
