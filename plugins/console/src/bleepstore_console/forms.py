"""Reads the texts of a form, within limits and in turns.

Authority: https://url.spec.whatwg.org/#urlencoded-parsing
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable
from typing import NamedTuple
from urllib.parse import unquote_to_bytes

from bleepstore.client import ClientError
from bleepstore.client.pages import in_turns
from python_multipart.multipart import parse_options_header
from starlette.datastructures import FormData, Headers, UploadFile
from starlette.formparsers import MultiPartException, MultiPartParser
from starlette.requests import Request

from bleepstore_console.field_values import from_field

KIB = 1024
SLICE = 8 * KIB
"""Bytes that a parser gets at once. The worst input of this size takes a few milliseconds."""
MAX_CONTENT_TYPE = 512


class FormLimits(NamedTuple):
    """The largest form of a kind. Sizes are bytes as they are sent."""

    fields: int
    size: int
    field_size: int = 64 * KIB


SMALL_FORM = FormLimits(fields=10, size=64 * KIB)


def too_large(reason: str, status: int = 400) -> ClientError:
    """The error for a form beyond its limits."""
    return ClientError(
        status, "InvalidRequest", f"Nothing was changed, because the form is too large. {reason}"
    )


def form_type(request: Request) -> tuple[bytes, bytes]:
    """The content type of a request, and its boundary."""
    kind, options = parse_options_header(request.headers.get("content-type", "")[:MAX_CONTENT_TYPE])
    return kind, options.get(b"boundary", b"")


async def slices(request: Request) -> AsyncGenerator[bytes, None]:
    """The body in pieces for a parser. Other tasks run between them."""
    async for data in request.stream():
        async for start in in_turns(range(0, len(data), SLICE)):
            yield data[start : start + SLICE]


async def read_form(
    request: Request, limits: FormLimits, reserve: Callable[[int], None] = lambda _: None
) -> FormData:
    """The fields of a form. ``reserve`` is called with the size of each piece. Raises ClientError."""

    async def pieces() -> AsyncGenerator[bytes, None]:
        size = 0
        async for piece in slices(request):
            size += len(piece)
            if size > limits.size:
                raise too_large(f"It can have {limits.size // KIB:,} KiB.", 413)
            reserve(len(piece))
            yield piece

    kind, boundary = form_type(request)
    if kind == b"application/x-www-form-urlencoded":
        return await _read_encoded(pieces(), limits)
    if kind != b"multipart/form-data":
        return FormData()
    # Without the client's charset: Python has codecs that are slow, and others that are not for text.
    headers = Headers(raw=[(b"content-type", b'multipart/form-data; boundary="%b"' % boundary)])
    parser = MultiPartParser(
        headers, pieces(), max_files=0, max_fields=limits.fields, max_part_size=limits.field_size
    )
    try:
        return await parser.parse()
    except (MultiPartException, ValueError) as error:
        raise ClientError(400, "MalformedForm", f"Nothing was changed: {error}") from None


async def _read_encoded(pieces: AsyncGenerator[bytes, None], limits: FormLimits) -> FormData:
    fields: list[tuple[str, str | UploadFile]] = []
    field = bytearray()
    separators = 0
    async for piece in pieces:
        separators += piece.count(b"&")
        if separators >= limits.fields:
            raise too_large(f"It can have {limits.fields:,} fields.")
        for position, part in enumerate(piece.split(b"&")):
            if position and field:
                fields.append(await _name_and_value(field))
                field.clear()
            field += part
            if len(field) > limits.field_size:
                raise too_large(f"A field can have {limits.field_size // KIB:,} KiB.")
    if field:
        fields.append(await _name_and_value(field))
    return FormData(fields)


async def _name_and_value(field: bytearray) -> tuple[str, str]:
    name, _, value = bytes(field).replace(b"+", b" ").partition(b"=")
    return await _decoded(name), from_field(await _decoded(value))


async def _decoded(text: bytes) -> str:
    if len(text) <= SLICE:
        return unquote_to_bytes(text).decode(errors="replace")
    decoded = bytearray()
    start = 0
    async for limit in in_turns(range(SLICE, len(text) + 2 * SLICE, SLICE)):
        escape = text.find(b"%", limit - 2, limit)  # it would be cut
        end = limit if escape < 0 else escape
        decoded += unquote_to_bytes(text[start:end])
        start = end
    return decoded.decode(errors="replace")
