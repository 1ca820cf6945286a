"""The version that a request asks for: its id, and the headers of the error if it is a delete marker.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/versioning-workflows.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/DeleteMarker.html
"""

from __future__ import annotations

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.http.dates import http_date
from bleepstore.metadata import DeleteMarker
from bleepstore.metadata.version_ids import NULL_VERSION
from bleepstore.objects.name_rules import is_version_id

VERSION_ID = "x-amz-version-id"
DELETE_MARKER = "x-amz-delete-marker"


def version_id(x: Exchange) -> str | None:
    """The ``versionId`` of the query. Raises S3Error InvalidArgument if it is not valid."""
    version = x.query.get("versionId")
    if version is not None:
        check_version_id(version)
    return version


def check_version_id(version: str) -> None:
    """Check the form of a version id. Raises S3Error InvalidArgument."""
    if is_version_id(version):
        return
    message = "Invalid version id specified" if version else "Version id cannot be the empty string"
    raise invalid_argument(message, "versionId", version)


def latest_marker(marker: DeleteMarker) -> dict[str, str]:
    """The headers of a 404 if the latest version is a delete marker."""
    return {DELETE_MARKER: "true", VERSION_ID: marker.version or NULL_VERSION}


def named_marker(marker: DeleteMarker) -> dict[str, str]:
    """The headers of a 405 if the requested version is a delete marker."""
    return {DELETE_MARKER: "true", "last-modified": http_date(marker.modified), "allow": "DELETE"}
