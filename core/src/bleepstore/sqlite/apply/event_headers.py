"""The headers of a version, for its event. The version may be gone when the event is delivered."""

from __future__ import annotations

import json
import sqlite3

from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.sqlite.rows import load_attributes

_CURRENT = "SELECT attributes FROM current WHERE bucket_id = ? AND key = ? AND version IS ?"
_OLDER = "SELECT attributes FROM history WHERE bucket_id = ? AND key = ? AND version IS ? LIMIT 1"


def event_headers(db: sqlite3.Connection, bucket: int, key: str, version: str | None) -> str | None:
    """The :attr:`bleepstore.events.Event.headers` as a JSON object, with nothing about encryption."""
    place = bucket, key.encode(), None if version == NULL_VERSION else version
    row = db.execute(_CURRENT, place).fetchone() or db.execute(_OLDER, place).fetchone()
    if row is None:
        return None
    attributes = load_attributes(row[0])
    headers = {f"x-amz-meta-{name}": value for name, value in attributes.metadata.items()}
    headers.update(attributes.headers)
    if attributes.storage_class != "STANDARD":
        headers["x-amz-storage-class"] = attributes.storage_class
    return json.dumps(headers, sort_keys=True)
