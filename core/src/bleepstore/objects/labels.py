"""The label of a blob: the object that it was written for. ``bleepstore salvage`` needs it if rows are lost.

A label is UTF-8 text. The byte 0 separates its fields, and only the last field may contain this byte::

    1 | bucket | content type | part | encryption | key

    part         UPLOAD,NUMBER[,TOTAL]
    encryption   ALGORITHM,CIPHER,DATA KEY[,SALT,KEY CHECK,CONTEXT,KMS KEY]

Fields that do not apply are empty. Labels are short, because a file system stores a short one for free.
"""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.metadata import Attributes, Encryption
from bleepstore.objects.store import NewObject, NewPart
from bleepstore.storage import Target

VERSION = "1"
DEFAULT_TYPE = "binary/octet-stream"
"""The content type of an object without one. Labels omit it."""
# Longer values are omitted, so that a label with the longest key is below MAX_LABEL.
MAX_TYPE = 255
MAX_KMS_KEY = 300
MAX_CONTEXT = 2048

UNKNOWN_CONTEXT = "?"
"""Replaces an encryption context that is too long. It is not valid base64."""


class Part(NamedTuple):
    """The place of a blob in an object that has several."""

    upload: str
    """The id of the upload. For a large object that ``rekey`` wrote, the name of its first blob."""
    number: int
    total: int | None = None
    """The number of parts, if it is known."""


class Label(NamedTuple):
    """The content of a label."""

    bucket: str
    key: str
    content_type: str
    part: Part | None
    encryption: Encryption | None
    """``None``: the blob has plain bytes."""


def target_of_write(write: NewObject | NewPart, encryption: Encryption | None) -> Target:
    """The :func:`labelled_target` for the body of an object or a part."""
    if isinstance(write, NewObject):
        return labelled_target(write.bucket.name, write.key, write.attributes, encryption)
    upload = write.upload
    part = Part(write.upload.id, write.number)
    return labelled_target(write.bucket.name, upload.key, upload.properties.attributes, encryption, part)


def labelled_target(
    bucket: str, key: str, attributes: Attributes, encryption: Encryption | None, part: Part | None = None
) -> Target:
    """The argument of ``StorageBackend.stage`` for a new blob. ``encryption`` applies to its bytes."""
    content_type = attributes.headers.get("content-type", "")
    if content_type == DEFAULT_TYPE or not _fits(content_type, MAX_TYPE):
        content_type = ""
    place = "" if part is None else f"{part.upload},{part.number},{part.total or ''}".rstrip(",")
    cipher = "" if encryption is None else _encryption_field(encryption)
    text = f"{VERSION}\0{bucket}\0{content_type}\0{place}\0{cipher}\0{key}"
    return Target(bucket=bucket, key=key, label=text.encode(errors="replace"))


def parse_label(data: bytes) -> Label | None:
    """Decode a label. Returns ``None`` if it has another format."""
    try:
        version, bucket, content_type, place, cipher, key = data.decode().split("\0", 5)
        part = encryption = None
        if place:
            upload, number, *total = place.split(",")
            part = Part(upload, int(number), int(total[0]) if total else None)
        if cipher:
            encryption = _parse_encryption(cipher)
    except ValueError:
        return None
    return Label(bucket, key, content_type or DEFAULT_TYPE, part, encryption) if version == VERSION else None


def _fits(value: str, limit: int) -> bool:
    return "\0" not in value and len(value.encode(errors="replace")) <= limit


def _encryption_field(encryption: Encryption) -> str:
    field = f"{encryption.algorithm},{encryption.cipher},{encryption.data_key or ''}"
    if not encryption.hides_md5:
        return field
    context = encryption.context or ""
    kms_key = encryption.kms_key or ""
    return (
        f"{field},{encryption.salt or ''},{encryption.key_check or ''},"
        f"{context if len(context) <= MAX_CONTEXT else UNKNOWN_CONTEXT},"
        f"{kms_key if _fits(kms_key, MAX_KMS_KEY) else ''}"
    )


def _parse_encryption(field: str) -> Encryption:
    """Decode the encryption field of a label. Raises ValueError."""
    algorithm, cipher, *rest = field.split(",", 6)
    data_key, salt, key_check, context, kms_key = (value or None for value in [*rest, *[""] * 5][:5])
    return Encryption(
        algorithm, int(cipher), data_key, kms_key=kms_key, context=context, salt=salt, key_check=key_check
    )
