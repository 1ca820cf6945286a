"""The stored form of lifecycle rules: a line with the value of a header, and then their document."""

from __future__ import annotations

from bleepstore.errors import invalid_argument

MINIMUM = "x-amz-transition-default-minimum-object-size"
"""Header of requests and replies. Terraform fails if replies do not have it."""
MINIMUMS = ("all_storage_classes_128K", "varies_by_storage_class")
"""The values of this header, the default first. They differ only for archive classes, which this server
stores like others."""


def checked_minimum(minimum: str) -> str:
    if minimum not in MINIMUMS:
        raise invalid_argument("The default minimum object size is not valid.", MINIMUM, minimum)
    return minimum


def stored_document(minimum: str, text: bytes) -> bytes:
    return minimum.encode() + b"\n" + text
