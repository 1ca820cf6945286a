"""Translates the writes of MinIO's bucket replication to those of ``replica_protocol``.

So a version keeps its id and its time, and needs the permissions of a replica from another BleepStore.
Authority: the requests of MinIO's server, which ``test_replication_from_minio.py`` runs.
"""

from __future__ import annotations

from datetime import datetime
from uuid import UUID

from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange
from bleepstore.metadata.replication import Replica
from bleepstore.s3.authorization import authorize
from bleepstore.s3.other_servers import replica_protocol
from bleepstore.s3.other_servers.foreign_names import REPLICATION_STATUS

_REQUEST = "x-minio-source-replication-request"
_MODIFIED = "x-minio-source-mtime"
_ETAG = "x-minio-source-etag"
_MARKER = "x-minio-source-deletemarker"
_TRANSLATED = frozenset(
    {
        *(REPLICATION_STATUS, _REQUEST, _MODIFIED, _ETAG, _MARKER),
        "x-minio-replication-actual-object-size",  # the sum of the parts
        # These order the later changes of a version, which are refused.
        *(f"x-minio-source-replication-{name}-timestamp" for name in ("tagging", "retention", "legalhold")),
    }
)
_OPERATIONS = ("PutObject", "CreateMultipartUpload", "CompleteMultipartUpload", "DeleteObject")


async def translate_replica(x: Exchange) -> None:
    """Replace MinIO's headers, if the request is a write of its replication. Raises S3Error."""
    headers = x.headers
    operation = x.operation.name
    if operation == "UploadPart":  # the request that completes the upload creates the replica
        x.headers = {name: value for name, value in headers.items() if name != _REQUEST}
    has_status = headers.get(REPLICATION_STATUS) == "REPLICA" or operation == "CompleteMultipartUpload"
    # The holder of a presigned URL could add MinIO's headers, because they need not be signed.
    if headers.get(_REQUEST) != "true" or not has_status or "authorization" not in headers:
        return
    version = _version(x)
    if version is None or operation not in _OPERATIONS:
        return
    translated = {name: value for name, value in headers.items() if name not in _TRANSLATED}
    query = {**x.query, "versionId": version}
    is_marker = operation == "DeleteObject" and headers.get(_MARKER) == "true"
    if is_marker:
        del query["versionId"]
    if is_marker or operation != "DeleteObject":
        modified = 0 if operation == "CreateMultipartUpload" else _modified(x)
        replica = Replica(version=version, modified=modified)
        translated[replica_protocol.REPLICA] = replica_protocol.dump(replica, headers.get(_ETAG, ""))
    x.headers = translated
    x.query = query
    if operation == "DeleteObject":
        await authorize(x)  # a new delete marker needs another right than the deletion of a version


def _version(x: Exchange) -> str | None:
    """The id of the version. ``null`` is not a valid id of a replica, and becomes the UUID of zeros."""
    # MinIO sends the id only when an upload begins, so the id of the upload ends with it.
    version = x.query.get("versionId", "") if x.upload is None else x.upload.id[-32:]
    try:
        return str(UUID(int=0) if version == "null" else UUID(version))
    except ValueError:
        return None


def _modified(x: Exchange) -> int:
    """The time of the source version, in milliseconds. Raises S3Error InvalidArgument."""
    text = x.headers.get(_MODIFIED, "")
    try:
        moment = datetime.fromisoformat(text)
        if moment.tzinfo is not None:
            return int(moment.timestamp()) * 1000 + moment.microsecond // 1000
    except ValueError:
        pass
    raise invalid_argument(f"{_MODIFIED} must be an RFC 3339 timestamp.", _MODIFIED, text[:100])
