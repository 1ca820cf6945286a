"""Escapes keys and metadata that Azure does not accept, and restores them. The README describes the rules.

Names of blobs and of metadata are escaped as by ``XmlConvert.EncodeName`` of .NET: ``_xHHHH_`` is a UTF-16
code unit. Only characters that Azure does not accept are escaped, and text that looks like an escape. Values
of metadata become RFC 2047 encoded words, as in S3 itself.

Authority: "Naming and Referencing Containers, Blobs, and Metadata" of the Blob service's REST API.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from bleepstore.storage import KeyTooLong, Unsupported
from bleepstore.storage.names import decoded_word, encoded_word, is_word
from bleepstore.storage.native import RESERVED

MAX_LENGTH = 1024
"""Longest name of a blob in UTF-16 code units, with the prefix."""
SEGMENTS = 254
"""Maximum number of segments of a name. All further slashes are escaped."""
METADATA_BYTES = 8 * 1024
"""Maximum size of all names and values of the metadata of a blob."""

STORE = f"{RESERVED}/store"
"""The store marker."""
STAGING = f"{RESERVED}/staging"
UPLOADS = f"{RESERVED}/uploads"

_ESCAPE = re.compile(r"_x([0-9A-Fa-f]{4})_")
_LIKE_ESCAPE = r"_(?=x[0-9A-Fa-f]{4})"
_REWRITTEN = re.compile(r"[\x00-\x1f\x7f-\x9f\ue000-\uf8ff\ufdd0-\ufdef\ufffe\uffff\\]|\.(?=/|$)")
"""Control characters, noncharacters, backslashes (Azure makes them slashes), dots at the end of a segment."""
_IN_KEYS = re.compile(f"{_REWRITTEN.pattern}|{_LIKE_ESCAPE}", re.DOTALL)
_UNDECIDED = re.compile(r"(?:\.|_(?:x[0-9A-Fa-f]{0,3})?)\Z")
"""The end of a prefix, if only the characters after it decide whether it is escaped."""
_IN_NAMES = re.compile(rf"[^A-Za-z0-9_]|^[0-9]|{_LIKE_ESCAPE}", re.DOTALL)
_PLAIN_VALUE = re.compile(r"[!-~]|[!-~][ -~]*[!-~]")


def _escape(match: re.Match[str]) -> str:
    units = match[0].encode("utf-16-be", "surrogatepass")
    return "".join(f"_x{units[n : n + 2].hex()}_" for n in range(0, len(units), 2))


def _unescape(text: str) -> str:
    if "_x" not in text:
        return text
    text = _ESCAPE.sub(lambda match: chr(int(match[1], 16)), text)
    return text.encode("utf-16-be", "surrogatepass").decode("utf-16-be", "surrogatepass")


# --- blobs ------------------------------------------------------------------------------------------


def name_of(bucket: str, key: str, max_length: int = MAX_LENGTH) -> str:
    """The blob's name for a key. Raises KeyTooLong above ``max_length`` code units, and Unsupported."""
    name = f"{bucket}/{_escape_key(key)}"
    try:
        length = len(name.encode("utf-16-be")) // 2
    except UnicodeEncodeError as error:
        raise Unsupported("the key is not valid Unicode") from error
    if length > max_length:
        raise KeyTooLong(
            f"it is {length} characters long including the bucket name and escapes, but the limit is "
            f"{max_length}"
        )
    return name


def _escape_key(key: str) -> str:
    text = _IN_KEYS.sub(_escape, key)
    if text.count("/") >= SEGMENTS - 1 - _RESERVE:
        head = text.split("/", SEGMENTS - 1 - _RESERVE)
        text = "/".join(head[:-1]) + "/" + head[-1].replace("/", "_x002f_")
    return text


_RESERVE = 20
"""Number of segments that the bucket and the prefix may have."""


def key_of(name: str) -> tuple[str, str] | None:
    """Bucket and key of a blob's name, or ``None`` if it is not the name of any key."""
    bucket, slash, rest = name.partition("/")
    if not slash or not bucket or not rest or bucket == RESERVED:
        return None
    key = _unescape(rest)
    try:
        return (bucket, key) if name_of(bucket, key) == name else None
    except Unsupported:
        return None


def check_unescaped(full_name: str) -> None:
    """Check that the service keeps a name as it is. Raises Unsupported, KeyTooLong."""
    if len(order(full_name)) // 2 > MAX_LENGTH:
        raise KeyTooLong(f"Azure allows {MAX_LENGTH} characters, including the prefix")
    if full_name.count("/") >= SEGMENTS:
        raise Unsupported(f"Azure allows {SEGMENTS} segments, including the prefix")
    if full_name.startswith("/") or _REWRITTEN.search(full_name):
        raise Unsupported(
            "Azure rewrites or refuses backslashes, control and private-use characters, a leading slash, and "
            "a dot at the end of a segment"
        )


def beginning(prefix: str) -> str:
    """The longest prefix that the names of all keys with ``prefix`` have after escaping."""
    end = len(prefix)
    while undecided := _UNDECIDED.search(prefix, max(end - len("_x000"), 0), end):
        end = undecided.start()
    return _escape_key(prefix[:end])


def order(name: str) -> bytes:
    """The sort key of a name: Azure compares UTF-16 code units."""
    return name.encode("utf-16-be", "surrogatepass")


# --- metadata ---------------------------------------------------------------------------------------


def metadata_out(metadata: Mapping[str, str]) -> dict[str, str]:
    """Escape user metadata. Azure requires names that are C# identifiers. Raises Unsupported."""
    escaped = {_name_out(name): _value_out(value) for name, value in metadata.items()}
    if "" in escaped:
        raise Unsupported("metadata has an empty name")
    if sum(len(name) + len(value) for name, value in escaped.items()) > METADATA_BYTES:
        raise Unsupported(f"the escaped metadata exceeds the {METADATA_BYTES} bytes that Azure allows")
    return escaped


def metadata_in(metadata: Mapping[str, str | None]) -> dict[str, str]:
    """Restore the user metadata that the client sent. In a listing, the SDK has ``None`` for empty values."""
    return {_name_in(name): decoded_word(value or "") for name, value in metadata.items()}


def _name_out(name: str) -> str:
    is_valid = name.isascii() and name.isidentifier()
    return name if is_valid and _name_in(name) == name else _IN_NAMES.sub(_escape, name)


def _name_in(stored: str) -> str:
    """Undo the escapes of a name. Another program's name, such as ``res_x1080_y720``, only looks escaped."""
    name = _unescape(stored)
    fits_in_header = max(name, default="") <= "\xff"
    return name if fits_in_header and _IN_NAMES.sub(_escape, name) == stored else stored


def _value_out(value: str) -> str:
    return value if _PLAIN_VALUE.fullmatch(value) and not is_word(value) else encoded_word(value)
