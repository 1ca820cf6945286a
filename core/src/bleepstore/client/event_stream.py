"""Decodes the event stream with which a server answers SelectObjectContent.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/RESTSelectObjectAppendix.html ::

    total length | length of headers | CRC32 of these 8 bytes | headers | payload | CRC32 of all before
"""

from __future__ import annotations

import struct
from collections.abc import AsyncIterable, AsyncIterator, Callable
from zlib import crc32

from bleepstore.client.transport import REPLY_ABORTED, ClientError

MAX_MESSAGE = 24 * 1024 * 1024
"""Maximum size of a message, in bytes."""
_PRELUDE = struct.Struct(">III")
_CRC_BYTES = 4
_VALUE_BYTES = {0: 0, 1: 0, 2: 1, 3: 2, 4: 4, 5: 8, 8: 8, 9: 16}
"""Sizes of header values by type. The others, 6 and 7, begin with their length."""


async def records(
    pieces: AsyncIterable[bytes], on_note: Callable[[str], None] | None = None
) -> AsyncIterator[bytes]:
    """The payloads of the ``Records`` events. Raises ClientError for an error, damage, or a missing End."""
    buffer = bytearray()
    ended = False
    async for piece in pieces:
        buffer += piece
        while message := _take_message(buffer):
            headers, payload = message
            if headers.get(":message-type") != "event":
                code = headers.get(":error-code") or headers.get(":exception-type") or "InternalError"
                status = 500 if code == "InternalError" else 400
                raise ClientError(status, code, headers.get(":error-message", ""))
            ended = headers.get(":event-type") == "End"
            if headers.get(":event-type") == "Records":
                yield payload
            elif headers.get(":event-type") == "BleepStoreNote" and on_note is not None:
                on_note(payload.decode(errors="replace"))
    if buffer or not ended:
        raise ClientError(502, REPLY_ABORTED, "The response ended before the query was complete.")


def _take_message(buffer: bytearray) -> tuple[dict[str, str], bytes] | None:
    """Remove the first message from ``buffer`` if it is complete, and return its headers and payload."""
    if len(buffer) < _PRELUDE.size:
        return None
    length, header_length, prelude_crc = _PRELUDE.unpack_from(buffer)
    start = _PRELUDE.size + header_length
    if prelude_crc != crc32(buffer[:8]) or not start + _CRC_BYTES <= length <= MAX_MESSAGE:
        raise _damaged()
    if len(buffer) < length:
        return None
    message = bytes(buffer[: length - _CRC_BYTES])
    if crc32(message) != int.from_bytes(buffer[length - _CRC_BYTES : length]):
        raise _damaged()
    del buffer[:length]
    return _headers(message[_PRELUDE.size : start]), message[start:]


def _headers(data: bytes) -> dict[str, str]:
    headers = {}
    at = 0
    while at < len(data):
        name = data[at + 1 : at + 1 + data[at]].decode(errors="replace")
        at += 1 + data[at]
        if at >= len(data) or data[at] > max(_VALUE_BYTES):
            raise _damaged()
        size, at = _VALUE_BYTES.get(data[at]), at + 1
        if size is None:
            size, at = int.from_bytes(data[at : at + 2]), at + 2
            headers[name] = data[at : at + size].decode(errors="replace")
        at += size
    if at != len(data):
        raise _damaged()
    return headers


def _damaged() -> ClientError:
    return ClientError(502, "ReplyDamaged", "A message in the response has an invalid checksum or length.")
