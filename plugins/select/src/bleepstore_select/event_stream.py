"""The messages of the reply, and the frames between the server and the query process.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/RESTSelectObjectAppendix.html

    message: total length | header length | CRC32 of both | headers | payload | CRC32 of all before
    header:  name length (1 byte) | name | 7 | value length (2 bytes) | value
"""

from __future__ import annotations

import struct
from zlib import crc32

FRAME = struct.Struct(">cI")
"""Kind and length of a frame from the query process."""
MORE = b"M"
"""The kind of a frame with messages for the client."""
LAST = b"L"
"""The kind of the frame with the last messages."""
FAILED = b"F"
"""The kind of a frame with the code and text of an error, as JSON."""
RANGE = struct.Struct(">QQ")
"""Start and length of a read. The server answers with exactly these bytes of the object."""


def _message(headers: dict[str, str], payload: bytes = b"") -> bytes:
    encoded = b""
    for name, text in headers.items():
        value = text.encode(errors="replace")
        encoded += bytes([len(name)]) + name.encode() + struct.pack(">BH", 7, len(value)) + value
    prelude = struct.pack(">II", 16 + len(encoded) + len(payload), len(encoded))
    message = prelude + crc32(prelude).to_bytes(4) + encoded + payload
    return message + crc32(message).to_bytes(4)


def event(name: str, payload: bytes = b"", content_type: str = "") -> bytes:
    headers = {":message-type": "event", ":event-type": name}
    return _message(headers | ({":content-type": content_type} if content_type else {}), payload)


def records(payload: bytes) -> bytes:
    return event("Records", payload, "application/octet-stream")


def counters(name: str, scanned: int, processed: int, returned: int) -> bytes:
    """A ``Stats`` or ``Progress`` message."""
    numbers = {"BytesScanned": scanned, "BytesProcessed": processed, "BytesReturned": returned}
    elements = "".join(f"<{tag}>{number}</{tag}>" for tag, number in numbers.items())
    return event(name, f"<{name}>{elements}</{name}>".encode(), "text/xml")


def error(code: str, message: str) -> bytes:
    return _message({":message-type": "error", ":error-code": code, ":error-message": message})
