"""Reply headers about versions.

A bucket that never had versioning has none, unless the request names a version.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/DeleteMarker.html
"""

from __future__ import annotations

from bleepstore.exchange import Exchange
from bleepstore.metadata import BucketRecord, Committed, ObjectRecord
from bleepstore.metadata.version_ids import NULL_VERSION, VERSIONING
from bleepstore.s3.headers.lifecycle_headers import expiration_headers
from bleepstore.s3.requested_version import VERSION_ID


def read_version(x: Exchange, record: ObjectRecord) -> dict[str, str]:
    """The headers of a reply about an existing object."""
    if "versionId" in x.query or VERSIONING in x.loaded_bucket.documents:
        return {VERSION_ID: record.version or NULL_VERSION}
    return {}


async def written_version(x: Exchange, committed: Committed, tags: bytes | None) -> dict[str, str]:
    """The headers of a reply to a write, with the date on which a lifecycle rule deletes the object.

    The version ``null`` has no header here, as on S3.
    """
    headers = await expiration_headers(x, committed.size, committed.modified, tags)
    if committed.version is not None:
        headers[VERSION_ID] = committed.version
    return headers


def source_version(bucket: BucketRecord, record: ObjectRecord, named: str | None) -> dict[str, str]:
    """The headers about the source in the reply to a copy."""
    version = record.version or named
    if version is None and VERSIONING in bucket.documents:
        version = NULL_VERSION
    return {} if version is None else {"x-amz-copy-source-version-id": version}
