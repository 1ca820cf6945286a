"""The file name of a key: the key itself if that is a valid path, otherwise an escaped name.

::

    BUCKET/
      a/b.txt                       the object a/b.txt
      .bleepstore-escaped/a%2F      the object a/

An escaped name is the percent-encoded key. Letters, digits, ``-``, ``_`` and ``~`` are not encoded. The name
is split into segments of 200 characters, and all except the last one end in ``+``. If the file system is
case-insensitive, upper-case letters are encoded, too.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from urllib.parse import quote, unquote

ESCAPED = ".bleepstore-escaped"
OURS = ".bleepstore-"
"""Names in the folder of a bucket that begin with this are reserved."""
SEGMENT = 255
"""Maximum of bytes in a file name."""
CHUNK = 200

_UPPER = re.compile(r"%[0-9A-F]{2}|[A-Z]")


def escape_reason(key: str) -> str | None:
    """Why a key cannot be used as a path, or ``None`` if it can."""
    segments = key.split("/")
    if "" in segments:
        return "the key begins or ends with a slash, or has two slashes in a row"
    if "." in segments or ".." in segments:
        return "the key has a segment that is . or .."
    if "\0" in key:
        return "the key contains a NUL character"
    if segments[0].startswith(OURS):
        return f"names that begin with {OURS} are reserved for the export"
    if any(len(segment.encode()) > SEGMENT for segment in segments):
        return f"the key has a segment longer than {SEGMENT} bytes"
    return None


def escaped(key: str, *, caseless: bool = False) -> str:
    """The escaped path of a key, relative to the folder of the bucket.

    ``caseless``: the paths of different keys also differ if the case of letters is ignored.
    """
    text = quote(key, safe="").replace(".", "%2E")
    if caseless:  # percent-encoded bytes always have upper-case digits, and stay as they are
        text = _UPPER.sub(lambda found: f"%{ord(found[0]):02X}" if len(found[0]) == 1 else found[0], text)
    chunks = [text[at : at + CHUNK] for at in range(0, len(text), CHUNK)]
    return "/".join([ESCAPED, *(f"{chunk}+" for chunk in chunks[:-1]), chunks[-1]])


def key_of(segments: Sequence[str]) -> str | None:
    """The key of a file at this path in the folder of a bucket. ``None``: it is not an object."""
    if segments[0] != ESCAPED:
        return None if segments[0].startswith(OURS) else "/".join(segments)
    try:
        key = unquote("".join(segment.removesuffix("+") for segment in segments[1:]), errors="strict")
    except UnicodeDecodeError:
        return None
    return key if key and "/".join(segments) in escapes(key) else None


def escapes(key: str) -> tuple[str, str]:
    """Both escaped paths that a key can have."""
    return escaped(key), escaped(key, caseless=True)
