"""The headers that MinIO stores with a version (`MetaUsr`), including its ETag, tags and lock."""

import re
from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from urllib.parse import parse_qsl

from bleepstore_minio_compat.volume.format.reasons import damaged, unknown_format
from bleepstore_minio_compat.volume.format.records import Retention, Version

_USER_PREFIX = "x-amz-meta-"
_USER_PREFIXES = (_USER_PREFIX, "x-minio-meta-")
_NAME = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_NOT_TEXT = re.compile(r"[\x00-\x08\x0a-\x1f\x7f\ud800-\udfff]")
_HTTP_DATE = re.compile(r"[0-9]:[0-9]{2}:[0-9]{2}")
_HEADERS = (
    "content-type",
    "content-encoding",
    "content-language",
    "content-disposition",
    "cache-control",
    "expires",
)
_MODE, _UNTIL, _HOLD = (f"x-amz-object-lock-{name}" for name in ("mode", "retain-until-date", "legal-hold"))
_KNOWN = {
    *_HEADERS,
    _MODE,
    _UNTIL,
    _HOLD,
    "etag",
    "x-amz-tagging",
    "x-amz-storage-class",
    "x-amz-replication-status",
}


def with_headers(version: Version, stored: Mapping[str, str]) -> Version:
    headers = _checked(stored)
    # MinIO stores the `Expires` of a presigned URL as well, but sends only a date.
    if not _HTTP_DATE.search(headers.get("expires", "")):
        headers.pop("expires", None)
    return replace(
        version,
        etag=headers.get("etag", ""),
        headers={name: headers[name] for name in _HEADERS if headers.get(name)},
        metadata={
            name.removeprefix(_USER_PREFIX): value
            for name, value in headers.items()
            if name.startswith(_USER_PREFIXES)
        },
        tags=_tags(headers.get("x-amz-tagging", "")),
        retention=_retention(headers.get(_MODE, ""), headers.get(_UNTIL, "")),
        legal_hold=_legal_hold(headers.get(_HOLD, "")),
        storage_class=headers.get("x-amz-storage-class") or "STANDARD",
    )


def _checked(stored: Mapping[str, str]) -> dict[str, str]:
    headers: dict[str, str] = {}
    for stored_name, value in stored.items():
        name = stored_name.lower()
        if not _NAME.fullmatch(stored_name) or not (name in _KNOWN or name.startswith(_USER_PREFIXES)):
            raise unknown_format(f"the version has the header {stored_name[:80]!r}")
        if _NOT_TEXT.search(value):
            raise unknown_format(f"the header {name[:80]} has control characters or is not UTF-8")
        if headers.setdefault(name, value) != value:
            raise damaged(f"the header {name[:80]} has two values")
    return headers


def _tags(query: str) -> dict[str, str]:
    try:
        return dict(parse_qsl(query, keep_blank_values=True, errors="strict"))
    except ValueError:
        raise damaged("the tags are not valid UTF-8") from None


def _retention(mode: str, until: str) -> Retention | None:
    if not mode:
        return None
    try:
        date = datetime.fromisoformat(until)
        if date.tzinfo and mode.upper() in ("GOVERNANCE", "COMPLIANCE"):
            return Retention(mode.upper(), date.astimezone(UTC))
    except (ValueError, OverflowError):
        pass
    raise damaged(f"the retention {mode[:80]!r} until {until[:80]!r} is not valid")


def _legal_hold(status: str) -> bool:
    if status.upper() not in ("", "ON", "OFF"):
        raise damaged(f"the legal hold {status[:80]!r} is not valid")
    return status.upper() == "ON"
