"""Converts the properties of an object of Google or Azure to those of S3, and names what is lost."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Mapping

from bleepstore.errors import S3Error
from bleepstore.metadata import Checksum, Lock
from bleepstore.objects.gateway.metadata_names import served_metadata, served_name
from bleepstore.objects.gateway.upstream_changes import CONTROL, valid_headers
from bleepstore.s3.tags import object_tags
from bleepstore.storage._source_reader import SourceObject
from bleepstore.xml.shapes import Tag

from bleepstore_transfer.import_sources import Opened, storable_attributes

SHORTER_LOCK = "its locked retention is copied in GOVERNANCE mode, because an unlocked one lasts longer"


def token_of(found: SourceObject) -> str:
    """The :attr:`Item.token`: the backend's token, and a digest of what changes without it.

    A pass checks the lock of a complete entry in each run, so only a partial one needs it here.
    """
    is_locked = found.has_hold or found.retentions
    is_listed_partially = found.is_partial or found.has_kms_key
    lock = (found.has_hold, *map(tuple, found.retentions)) if is_locked and is_listed_partially else ()
    if not (found.tags or lock or found.omitted):
        return found.token
    others = repr((sorted(found.tags.items()), lock, found.omitted))
    return f"{found.token} {hashlib.sha256(others.encode()).hexdigest()[:32]}"


def properties_of(found: SourceObject, now: int) -> Opened:
    checksum = Checksum(algorithm="CRC32C", value=found.crc32c) if found.crc32c and not found.md5 else None
    attributes, too_much = storable_attributes(
        valid_headers(found.headers), served_metadata(found.metadata), checksum=checksum
    )
    tags, lost_tags = _tags(found.tags)
    lock, lost_lock = _lock(found, now)
    return Opened(
        attributes=attributes,
        tags=tags,
        etag=found.md5,
        lock=lock,
        has_kms_key=found.has_kms_key,
        omitted=(*found.omitted, *_alterations(found), *too_much, *lost_tags, *lost_lock),
    )


def _alterations(found: SourceObject) -> list[str]:
    served = {name: served_name(name) for name in found.metadata}
    uses = Counter(served.values())
    causes = {
        "only one value is copied of metadata whose names are the same in S3": [
            name for name in served if uses[served[name]] > 1
        ],
        "metadata names that a header cannot have are percent-encoded": [
            name for name in served if served[name] != name.lower()
        ],
        "control characters in headers become spaces": [
            name for name, value in found.headers.items() if CONTROL.search(value)
        ],
    }
    return [f"{cause}: {', '.join(sorted(names))}" for cause, names in causes.items() if names]


def _tags(tags: Mapping[str, str]) -> tuple[bytes | None, list[str]]:
    """The stored form of the tags that S3 allows, and a clause for each of the others."""
    stored = None
    kept: list[Tag] = []
    omitted = []
    for key, value in sorted(tags.items()):
        tag = Tag(key=key, value=value)
        try:
            stored = object_tags([*kept, tag])
        except S3Error as error:
            omitted.append(f"its tag {key} is not copied: {error.message}")
        else:
            kept.append(tag)
    return stored, omitted


def _lock(found: SourceObject, now: int) -> tuple[Lock | None, list[str]]:
    """S3 has one retention, so the longest is taken. COMPLIANCE is never extended: it cannot be undone."""
    hold = found.has_hold or None
    in_force = [retention for retention in found.retentions if retention.until > now]
    if not in_force:
        return (Lock(hold=True) if hold else None), []
    longest = max(in_force)
    lock = Lock(mode="COMPLIANCE" if longest.is_locked else "GOVERNANCE", until=longest.until, hold=hold)
    is_weaker = not longest.is_locked and any(retention.is_locked for retention in in_force)
    return lock, [SHORTER_LOCK] if is_weaker else []
