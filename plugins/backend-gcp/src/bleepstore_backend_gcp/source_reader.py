"""Describes objects for an import, with their CRC-32C, holds and retentions.

Authority: the resources "Objects" and "Buckets" of the JSON API, "Object Retention Lock" and "Bucket Lock".
"""

from __future__ import annotations

import base64
from collections.abc import Iterator
from datetime import datetime
from functools import cached_property, partial
from typing import Any

from bleepstore.storage import BackendFailed, BlobMissing, Unavailable
from bleepstore.storage._cloud_bucket import required
from bleepstore.storage._source_reader import (
    Gap,
    Retention,
    Skipped,
    SourceObject,
    SourceReader,
    milliseconds,
)
from google.cloud.storage import Blob as Object

from bleepstore_backend_gcp import objects
from bleepstore_backend_gcp.bucket import PAGE, GcpBucket
from bleepstore_backend_gcp.client import Attempts
from bleepstore_backend_gcp.faults import ERRORS, kind

_FIELDS = objects.FIELDS.replace(
    ")", ",temporaryHold,eventBasedHold,retention,retentionExpirationTime,customTime,contexts)"
)
_NO_TIME = "0001-"
"""Emulators send the year 1 for a time that is not set."""
_UNKNOWN_POLICY = Gap(
    "lock of the bucket's retention policy",
    "cannot tell whether it is locked, so its retentions count as GOVERNANCE: allow storage.buckets.get",
)


class GcpSourceReader(SourceReader):
    def __init__(self, backend: GcpBucket) -> None:
        super().__init__()
        self._backend = backend

    def pages(self, begins: str, size: int | None = None) -> Iterator[list[SourceObject | Skipped]]:
        listing = self._backend.bucket.list_blobs(
            prefix=begins, fields=_FIELDS, page_size=size or PAGE, **Attempts(self._backend.section).arguments
        )
        for page in listing.pages:
            yield [self.entry(item.name, partial(self._describe, item, is_listed=True)) for item in page]

    def look(self, name: str) -> SourceObject | None:
        item = self._backend.bucket.blob(name)
        try:
            item.reload(**Attempts(self._backend.section).arguments)
        except ERRORS as error:
            if kind(error) is not BlobMissing:
                raise
            reply: Any = getattr(error, "response", None)
            if "json" not in reply.headers.get("content-type", ""):
                raise BackendFailed("HTTP 404, but not from Cloud Storage: check the proxy") from error
            return None
        return self._describe(item, is_listed=False)

    def _describe(self, item: Object, *, is_listed: bool) -> SourceObject:
        resource = item._properties
        # `updated` also changes with the storage class.
        created = milliseconds(required(item.time_created, "date"))
        has_kms_key = bool(item.kms_key_name)
        has_md5 = item.md5_hash and not has_kms_key
        extras = {
            "its Custom-Time is not copied": _time(resource.get("customTime")),
            "its object contexts are not copied": (resource.get("contexts") or {}).get("custom"),
        }
        return SourceObject(
            name=item.name,
            size=required(item.size, "size"),
            modified=created,
            token=objects.state_of(item),
            md5=base64.b64decode(item.md5_hash).hex() if has_md5 else "",
            crc32c=item.crc32c or "",
            headers=objects.headers_of(item),
            metadata=objects.metadata_of(item),
            retentions=self._retentions(resource, created),
            has_hold=bool(item.temporary_hold or item.event_based_hold),
            has_kms_key=has_kms_key,
            is_partial=is_listed and has_kms_key,  # listings omit its digests
            omitted=tuple(clause for clause, value in extras.items() if value),
        )

    def _retentions(self, resource: dict[str, Any], created: int) -> tuple[Retention, ...]:
        """The object's own retention, and that of the bucket's policy."""
        own = resource.get("retention") or {}
        own_until = _time(own.get("retainUntilTime"))
        retentions = [Retention(own_until, own.get("mode") == "Locked")] if own_until else []

        # This is the later of the two dates.
        expiration = _time(resource.get("retentionExpirationTime"))
        if expiration > own_until:
            retentions.append(Retention(expiration, bool(self._policy.get("isLocked"))))
        elif expiration and self._policy.get("isLocked"):
            retentions.append(Retention(created + int(self._policy["retentionPeriod"]) * 1000, True))
        return tuple(retentions)

    @cached_property
    def _policy(self) -> dict[str, Any]:
        """The retention policy of the bucket. The role Storage Object Viewer does not allow reading it."""
        bucket = self._backend.bucket.client.bucket(self._backend.section.bucket)
        try:
            bucket.reload(**Attempts(self._backend.section).arguments)
        except ERRORS as error:
            if kind(error) is Unavailable:
                raise
            self.gaps.append(_UNKNOWN_POLICY)
            return {}
        return dict(bucket._properties.get("retentionPolicy") or {})


def _time(text: str | None) -> int:
    """Milliseconds since 1970, or 0. The SDK cannot parse all forms of RFC 3339 that users set."""
    if not text or text.startswith(_NO_TIME):
        return 0
    return milliseconds(datetime.fromisoformat(text))
