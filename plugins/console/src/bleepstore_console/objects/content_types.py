"""Which content a browser may get to show it, and how its type is found.

Many programs upload files without a type or with a wrong one, so the first bytes decide if they are known.
Authority for them: https://mimesniff.spec.whatwg.org/#matching-a-mime-type-pattern
"""

from __future__ import annotations

import re

PDF = "application/pdf"
TEXT = "text/plain"
IMAGES = frozenset(
    {"image/png", "image/jpeg", "image/gif", "image/webp", "image/avif", "image/bmp", "image/x-icon"}
)
"""SVG is omitted, because it can have scripts."""
VIDEO = frozenset({"video/mp4", "video/webm", "video/ogg", "video/quicktime"})
AUDIO = frozenset(
    {
        *("audio/mpeg", "audio/mp4", "audio/aac", "audio/ogg", "audio/webm", "audio/flac"),
        *("audio/wav", "audio/x-wav", "audio/wave"),
    }
)
KINDS = {"image": IMAGES, "video": VIDEO, "audio": AUDIO, "pdf": frozenset({PDF})}
"""Types of content that browsers show, by the way in which a page shows them."""
UNKNOWN = frozenset({"", "application/octet-stream", "binary/octet-stream"})
"""Types that say nothing."""
GZIP = b"\x1f\x8b"
"""The first bytes of packed content."""

_SIGNATURES = (
    (b"\x89PNG\r\n\x1a\n", "image/png"),
    (b"\xff\xd8\xff", "image/jpeg"),
    (b"GIF87a", "image/gif"),
    (b"GIF89a", "image/gif"),
    (b"\0\0\1\0", "image/x-icon"),
    (b"%PDF-", PDF),
    (b"ID3", "audio/mpeg"),
    (b"\xff\xfb", "audio/mpeg"),
    (b"fLaC", "audio/flac"),
)
_RIFF = {b"WEBP": "image/webp", b"WAVE": "audio/wav"}
_BRANDS = {b"avif": "image/avif", b"avis": "image/avif", b"M4A ": "audio/mp4", b"qt  ": "video/quicktime"}
_NOT_SHOWN = frozenset({b"heic", b"heix", b"mif1", b"msf1"})
"""Brands of HEIF, which most browsers cannot show."""
_CHARSET = re.compile(r"charset=\"?([\w.:-]{1,40})", re.ASCII | re.IGNORECASE)


def essence(content_type: str) -> str:
    """A type without parameters: ``text/plain``."""
    return content_type.partition(";")[0].strip().lower()


def charset(content_type: str) -> str:
    """The encoding that a type names, or UTF-8."""
    found = _CHARSET.search(content_type)
    return found[1].lower() if found else "utf-8"


def kind_of(content_type: str) -> str | None:
    """The kind of a content type: ``image``, ``video``, ``audio``, ``pdf``, or ``None``."""
    name = essence(content_type)
    return next((kind for kind, types in KINDS.items() if name in types), None)


def detect(start: bytes, declared: str) -> str | None:
    """The type of content that begins with these bytes, if a browser can show it and the bytes are known."""
    for signature, name in _SIGNATURES:
        if start.startswith(signature):
            return name
    if start.startswith(b"RIFF"):
        return _RIFF.get(start[8:12])
    if start[4:8] == b"ftyp":
        brand = start[8:12]
        return None if brand in _NOT_SHOWN else _BRANDS.get(brand, "video/mp4")
    if start.startswith(b"BM") and start[6:10] == bytes(4):
        return "image/bmp"
    container = {b"\x1a\x45\xdf\xa3": "webm", b"OggS": "ogg"}.get(start[:4])
    if container is None:
        return None
    is_audio = essence(declared).startswith("audio/") or (
        container == "ogg" and b"theora" not in start[:4096]
    )
    return f"{'audio' if is_audio else 'video'}/{container}"
