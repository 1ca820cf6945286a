"""Parses the ``Range`` header (RFC 9110 section 14), and the range of a copy source.

S3 supports a single range in bytes. It ignores invalid headers, other units and several ranges, and returns
the whole object. A range that begins after the object's last byte gets a 416, and one that only ends after it
is shortened. The range of a copy source is refused in all these cases.
"""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.errors import S3Error


class Span(NamedTuple):
    """A part of an object: ``length`` bytes from ``start``."""

    start: int
    length: int

    def content_range(self, size: int) -> str:
        """The ``Content-Range`` of a 206."""
        return f"bytes {self.start}-{self.start + self.length - 1}/{size}"


class Unsatisfiable(Exception):
    """The range is outside the object. :func:`invalid_range` creates the reply."""


def parse_range(header: str | None, size: int) -> Span | None:
    """The requested span of an object of ``size`` bytes. ``None``: the whole object.

    Raises :class:`Unsatisfiable`, also for any valid range of an empty object.
    """
    if header is None:
        return None
    unit, equals, ranges = header.partition("=")
    if not equals or unit.strip().lower() != "bytes":
        return None

    first, dash, last = ranges.partition("-")
    first = first.strip()
    last = last.strip()
    if not dash or not (first or last):
        return None
    if not _is_number_or_empty(first) or not _is_number_or_empty(last):
        return None  # this includes several ranges, whose comma is not a digit

    # "-500" means the last 500 bytes.
    if not first:
        length = min(int(last), size)
        if length == 0:
            raise Unsatisfiable
        return Span(size - length, length)

    # "500-999" includes both ends, and "500-" extends to the end of the object.
    start = int(first)
    end = int(last) if last else size - 1
    if last and end < start:
        return None
    if start >= size:
        raise Unsatisfiable
    end = min(end, size - 1)
    return Span(start, end - start + 1)


def invalid_range(header: str, size: int) -> S3Error:
    """The error with status 416 for an :class:`Unsatisfiable` range of an object of ``size`` bytes."""
    return S3Error(
        "InvalidRange",
        headers={"content-range": f"bytes */{size}"},
        RangeRequested=header,
        ActualObjectSize=str(size),
    )


def parse_copy_range(header: str, size: int) -> Span:
    """The span in ``x-amz-copy-source-range``, for a source of ``size`` bytes.

    Raises S3Error InvalidArgument for every invalid range, also for one that ends after the source.
    """
    first, _dash, last = header.removeprefix("bytes=").partition("-")
    has_both_ends = first != "" and last != ""
    are_numbers = _is_number_or_empty(first) and _is_number_or_empty(last)
    if not (header.startswith("bytes=") and has_both_ends and are_numbers):
        raise S3Error(
            "InvalidArgument",
            "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last "
            "are the zero-based offsets of the first and last bytes to copy",
            ArgumentName="x-amz-copy-source-range",
            ArgumentValue=header,
        )

    start = int(first)
    end = int(last)
    if not start <= end < size:
        raise S3Error(
            "InvalidArgument",
            f"Range specified is not valid for source object of size: {size}",
            ArgumentName="x-amz-copy-source-range",
            ArgumentValue=header,
        )
    return Span(start, end - start + 1)


def _is_number_or_empty(text: str) -> bool:
    return text == "" or (text.isascii() and text.isdecimal() and len(text) <= 20)
