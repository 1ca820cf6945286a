"""Object attributes in request headers: parses those that are stored, and refuses those not implemented.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html
User metadata (``x-amz-meta-*``) has lower-case names and at most 2 KB. Clients send values that are not ASCII
as raw UTF-8 or as RFC 2047 words. They are stored as text, and replies contain them as RFC 2047 words.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

from bleepstore.errors import S3Error
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import Attributes, Encryption
from bleepstore.objects.checksums import HEADERS
from bleepstore.settings import Settings

if TYPE_CHECKING:
    from bleepstore.exchange import Services

META = "x-amz-meta-"
MAX_METADATA_BYTES = 2048
"""Maximum size of the user metadata of an object: names and values in UTF-8."""
MAX_ENCODED_BYTES = 4 * MAX_METADATA_BYTES
"""Maximum size of encoded user metadata. RFC 2047 needs up to three characters for a byte, and divides the
text into words of at most 75 characters."""
DEFAULT_CONTENT_TYPE = "binary/octet-stream"
SYSTEM_HEADERS = (
    "content-type",
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "expires",
    "x-amz-website-redirect-location",
)
"""Headers that are stored with an object and returned with it."""
REDIRECT_PREFIXES = ("/", "http://", "https://")

STORAGE_CLASSES = frozenset(
    {"STANDARD", "REDUCED_REDUNDANCY", "STANDARD_IA", "ONEZONE_IA", "INTELLIGENT_TIERING", "GLACIER_IR"}
)
"""Storage classes that are stored and returned, but have no other effect."""
ARCHIVE_CLASSES = frozenset({"GLACIER", "DEEP_ARCHIVE"})
"""Storage classes that are accepted in the same way only if ``storage.cold_classes`` is ``accept``. On AWS,
and with ``archive`` in a store for tests, their objects can be read only after RestoreObject."""
FOREIGN_CLASSES = frozenset(
    {
        *("EXPRESS_ONEZONE", "OUTPOSTS", "SNOW", "FSX_OPENZFS", "FSX_ONTAP"),
        *("AWS_BACKUP_WARM", "AWS_BACKUP_LOW_COST_WARM"),
    }
)
"""The other classes in botocore's model. Only a lenient server for tests accepts them."""
COLD_CLASSES = (
    "this server has no archive tier. Set storage.cold_classes: accept to record the class as a label; the "
    "object stays readable without a restore"
)

UNSUPPORTED = frozenset(
    {
        "x-amz-object-lock-event-hold",
        "x-amz-object-lock-event-hold-duration-days",
        "x-amz-object-lock-event-hold-duration-years",
        "x-amz-rdma-token",
        "x-amz-write-offset-bytes",
    }
)
"""Headers for features that are not implemented. They are refused, because the client would not notice that
the feature is missing."""
_CLASS = "x-amz-storage-class"
_CHECKED = UNSUPPORTED | {_CLASS}


def object_attributes(
    headers: Mapping[str, str],
    encryption: Encryption | None = None,
    services: Services | None = None,
    default_class: str = "STANDARD",
) -> Attributes:
    """The attributes that PutObject, CreateMultipartUpload and CopyObject with REPLACE store.

    The checksum is not included.

    Raises S3Error MetadataTooLarge, InvalidStorageClass, InvalidRedirectLocation.
    """
    kept = {name: headers[name] for name in SYSTEM_HEADERS if headers.get(name)}
    if "content-type" not in kept:
        kept["content-type"] = DEFAULT_CONTENT_TYPE
    if "content-encoding" in kept:
        encoding = stored_encoding(kept.pop("content-encoding"))
        if encoding:
            kept["content-encoding"] = encoding
    target = kept.get("x-amz-website-redirect-location")
    if target is not None:
        check_redirect(target)
    return Attributes(
        headers=kept,
        metadata=user_metadata(headers),
        storage_class=storage_class(headers, services, default_class),
        encryption=encryption,
    )


def check_redirect(target: str) -> None:
    """Raises S3Error InvalidRedirectLocation unless a website redirect is a path or an HTTP URL."""
    if not target.startswith(REDIRECT_PREFIXES):
        raise S3Error("InvalidRedirectLocation")


def stored_encoding(header: str) -> str:
    """A Content-Encoding without ``aws-chunked``, which describes the request and not the object."""
    if "aws-chunked" not in header.lower():
        return header
    codings = [coding.strip() for coding in header.split(",")]
    return ",".join(c for c in codings if c and c.lower() != "aws-chunked")


_WORD = re.compile(r"=\?([^?]*)\?([bq])\?([^?]*)\?=", re.IGNORECASE)
"""An encoded word (RFC 2047 section 2). No part contains question marks, so a search takes linear time."""
# The charsets that an encoded word may name. Python's other codecs, such as ``unicode_escape``, are excluded.
_CHARSET = re.compile(
    r"utf-8|us-ascii|iso-8859-\d{1,2}|windows-125\d|koi8-[ru]|shift_jis|euc-(jp|kr)|iso-2022-(jp|kr)"
    r"|gb2312|gbk|gb18030|big5",
    re.IGNORECASE,
)


def storage_class(
    headers: Mapping[str, str], services: Services | None = None, default: str = "STANDARD"
) -> str:
    """The requested storage class. Call :func:`reject_unsupported_headers` first.

    Raises S3Error InvalidStorageClass.
    """
    name = headers.get(_CLASS)
    if not name or is_storage_class(name, services):
        return name or default
    raise S3Error("InvalidStorageClass", StorageClassRequested=name)


def is_storage_class(name: str, services: Services | None) -> bool:
    """Whether requests may name this class. Without ``services``, a lenient server is like any other."""
    if name in FOREIGN_CLASSES:
        return services is not None and is_lenient(services)
    return name in STORAGE_CLASSES or name in ARCHIVE_CLASSES


def user_metadata(headers: Mapping[str, str]) -> dict[str, str]:
    """The decoded ``x-amz-meta-*`` headers, by name without the prefix. Raises S3Error MetadataTooLarge."""
    sent = {name[len(META) :]: value for name, value in headers.items() if name.startswith(META)}
    if not sent:
        return sent
    _check_size(sent, MAX_ENCODED_BYTES)
    metadata = {name: decode_metadata_value(value) for name, value in sent.items()}
    _check_size(metadata, MAX_METADATA_BYTES)
    return metadata


def _check_size(metadata: Mapping[str, str], maximum: int) -> None:
    size = sum(len(name) + len(value.encode()) for name, value in metadata.items())
    if size > maximum:
        raise S3Error("MetadataTooLarge", Size=str(size), MaxSizeAllowed=str(MAX_METADATA_BYTES))


def with_lower_names(metadata: Mapping[str, str]) -> dict[str, str]:
    """User metadata as S3 shows it. The row of a gateway can have the capitals of a name in the cloud."""
    return {name.lower(): value for name, value in metadata.items()}


def metadata_headers(metadata: Mapping[str, str]) -> dict[str, str]:
    """User metadata as reply headers."""
    return {META + name.lower(): _encode_value(value) for name, value in metadata.items()}


def utf8_metadata_headers(metadata: Mapping[str, str]) -> dict[str, str]:
    """User metadata as reply headers in raw UTF-8. Values that a header cannot hold are still encoded."""
    headers = metadata_headers(metadata)
    for name, value in metadata.items():
        if value.isprintable() and value == value.strip():
            headers[META + name.lower()] = value.encode().decode("latin-1")
    return headers


def decode_metadata_value(value: str) -> str:
    if not value.isascii():
        try:
            return value.encode("latin-1").decode()
        except UnicodeDecodeError:
            return value
    return _decode_words(value) if "=?" in value else value


def _decode_words(value: str) -> str:
    """Decode the encoded words in a value. If one of them is invalid, return the value unchanged."""
    texts: list[str] = []
    end = 0
    try:
        for word in _WORD.finditer(value):
            between = value[end : word.start()]
            if not (texts and between.isspace()):  # RFC 2047 section 6.2: ignore space between words
                texts.append(between)
            texts.append(_decode_word(*word.groups()))
            end = word.end()
    except (LookupError, ValueError):
        return value
    return "".join((*texts, value[end:]))


def _decode_word(charset: str, encoding: str, text: str) -> str:
    """Decode a word of RFC 2047. Raises ValueError, LookupError."""
    charset = charset.partition("*")[0]  # without the language (RFC 2231 section 5)
    if not _CHARSET.fullmatch(charset):
        raise LookupError(charset)
    if encoding in "bB":
        octets = binascii.a2b_base64(text + "=" * (-len(text) % 4))
    else:
        octets = binascii.a2b_qp(text, header=True)
    return octets.decode(charset)


def _encode_value(value: str) -> str:
    if (
        value.isascii() and value.isprintable() and value == value.strip()
    ):  # clients remove spaces at the ends
        return value
    return f"=?UTF-8?B?{base64.b64encode(value.encode()).decode()}?="


def reject_unsupported_headers(headers: Mapping[str, str], settings: Settings) -> None:
    """Refuse headers for features that are not implemented. Raises S3Error NotImplemented."""
    if _CHECKED.isdisjoint(headers):
        return
    for name in headers:
        if name in UNSUPPORTED:
            raise S3Error("NotImplemented", Header=name)
    if headers.get(_CLASS) in ARCHIVE_CLASSES and settings.storage.cold_classes == "refuse":
        raise S3Error("NotImplemented", f"{_CLASS}: {headers[_CLASS]}: {COLD_CLASSES}.", Header=_CLASS)


def reject_mfa(headers: Mapping[str, str]) -> None:
    """Refuse an MFA code with NotImplemented: the client would think that it was checked."""
    if headers.get("x-amz-mfa"):
        message = "MFA delete is not implemented. Send the request without x-amz-mfa."
        raise S3Error("NotImplemented", message, Header="x-amz-mfa")


def declared_algorithm(headers: Mapping[str, str]) -> str | None:
    """The algorithm of the checksum that the client sends in a header or trailer."""
    for header, algorithm in HEADERS.items():
        if header in headers:
            return algorithm
    return HEADERS.get(headers.get("x-amz-trailer", "").strip().lower())
