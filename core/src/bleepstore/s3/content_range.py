"""Refuses a write whose ``Content-Range`` shows that the body is only a piece of the data.

Authority: RFC 9110 section 14.5. S3 cannot write a piece of an object. If the header were ignored, a resumed
upload (``curl -C``) would replace the object with its last bytes.
"""

from __future__ import annotations

import re

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.metadata import MetadataEngine, UploadRecord
from bleepstore.objects.store import Received

CONTENT_RANGE = "content-range"
MIN_PART_BYTES = 5 * 1024 * 1024
"""Minimum size of all parts except the last."""

_RANGE = r"bytes[ =]([0-9]{1,20})-([0-9]{1,20})/([0-9]{1,20}|\*)"
_EMPTY = ("bytes */0", "bytes 0--1/0")  # the second is what clients compute from "size - 1"


def check_content_range(header: str, size: int | None, *, part: int | None = None) -> None:
    """Check that a body of ``size`` bytes is a whole object, or a whole ``part``.

    ``size`` is ``None`` if it is not known yet. Raises S3Error InvalidArgument.
    """
    if header in _EMPTY and not size:
        return
    match = re.fullmatch(_RANGE, header.lower())
    if match is None:
        raise _refusal(header)
    start = int(match[1])
    end = int(match[2]) + 1
    length = end - start
    if size is not None and size != length:
        raise _refusal(header)

    is_last = match[3] == str(end)
    if start == 0 and is_last:
        return
    if part is None:
        raise _refusal(header)

    # An uploader may send the place of a part within the whole object. That place must be possible.
    has_valid_start = start == 0 if part == 1 else start >= (part - 1) * MIN_PART_BYTES
    may_be_last = is_last or (match[3] == "*" and part > 1)
    has_valid_length = may_be_last or length >= MIN_PART_BYTES
    if not (has_valid_start and has_valid_length):
        raise _refusal(header)


async def check_start_of_part(header: str, metadata: MetadataEngine, upload: UploadRecord, part: int) -> None:
    """Refuse the rest of a resumed part. It looks like a last part, but does not follow the earlier ones."""
    match = re.fullmatch(_RANGE, header.lower())
    if match is None:
        return
    start = int(match[1])
    is_last = match[3] == str(int(match[2]) + 1)
    if start == 0 or not is_last:
        return
    sizes = [stored.size for stored in await metadata.parts(upload.segments) if stored.number < part]
    # Parts may arrive in any order, so the place is known only if all earlier ones are stored.
    if len(sizes) == part - 1 and sum(sizes) != start:
        raise _refusal(header)


async def check_received_range(header: str, received: Received, *, part: int | None = None) -> None:
    """Check a body whose size was not known in advance, and discard it if it is refused."""
    try:
        check_content_range(header, received.content.size, part=part)
    except S3Error:
        await received.discard()
        raise


def _refusal(header: str) -> S3Error:
    message = (
        "Content-Range must cover all of the data, because a write cannot be resumed or sent in pieces. "
        "Send all bytes in one request, or use a multipart upload without this header."
    )
    return invalid_argument(message, "Content-Range", header[:100])
