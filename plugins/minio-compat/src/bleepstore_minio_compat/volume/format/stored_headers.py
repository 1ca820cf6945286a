"""The headers that MinIO stores with a version (`MetaUsr`), including its ETag, tags and lock."""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from urllib.parse import parse_qsl

from bleepstore_minio_compat.volume.format.reasons import damaged, unknown_format
from bleepstore_minio_compat.volume.format.records import Retention, Version

_USER_PREFIX = "x-amz-meta-"
_HEADERS = (
    "content-type",
    "content-encoding",
    "content-language",
    "content-disposition",
    "cache-control",
    "expires",
)
_MODE, _UNTIL, _HOLD = (f"x-amz-object-lock-{name}" for name in ("mode", "retain-until-date", "legal-hold"))
_KNOWN = {*_HEADERS, _MODE, _UNTIL, _HOLD, "etag", "x-amz-tagging", "x-amz-storage-class"}


def with_headers(version: Version, stored: Mapping[str, str]) -> Version:
    headers = {name.lower(): value for name, value in stored.items()}
    for name in headers:
        if name not in _KNOWN and not name.startswith(_USER_PREFIX):
            raise unknown_format(f"the version has the header {name[:80]!r}")
    return replace(
        version,
        etag=headers.get("etag", ""),
        headers={name: headers[name] for name in _HEADERS if headers.get(name)},
        metadata={
            name[len(_USER_PREFIX) :]: text for name, text in headers.items() if name.startswith(_USER_PREFIX)
        },
        tags=_tags(headers.get("x-amz-tagging", "")),
        retention=_retention(headers.get(_MODE, ""), headers.get(_UNTIL, "")),
        legal_hold=_legal_hold(headers.get(_HOLD, "")),
        storage_class=headers.get("x-amz-storage-class") or "STANDARD",
    )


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
