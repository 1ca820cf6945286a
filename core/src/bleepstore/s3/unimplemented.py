"""Operations that the kernel does not implement.

They answer 501, so that a request for a sub-resource never lists or deletes the bucket or object. The
operations of features and of S3 Select have rows here too, which their plugins replace.

Tools for provisioning and backup first read all configurations of a bucket, and fail if one answers 501. So a
request to read a configuration that no plugin stores gets the same reply as on AWS for a bucket without
it: an empty document, or a 404 with a specific code. Provisioning tools also write documents that disable a
feature: these requests succeed and change nothing. Their shapes contain only the elements that are allowed
while it is disabled.

Authority: the pages of these operations in https://docs.aws.amazon.com/AmazonS3/latest/API/
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from bleepstore import xml
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Operation, Reply
from bleepstore.optional.parts import part_with
from bleepstore.s3.documents import XML_TYPE, read_text
from bleepstore.s3.router import BUCKET, OBJECT, READ, row
from bleepstore.xml.elements import NAMESPACE, Shape


def _empty(name: str, content: str = "") -> Handler:
    """A handler that replies with an empty document."""
    rest = f">{content}</{name}>" if content else "/>"
    body = f'<?xml version="1.0" encoding="UTF-8"?>\n<{name} xmlns="{NAMESPACE}"{rest}'.encode()

    async def read(x: Exchange) -> Reply:
        return Reply(headers={"content-type": XML_TYPE}, body=body)

    return read


def _absent(code: str) -> Handler:
    async def read(x: Exchange) -> Reply:
        raise S3Error(code, BucketName=x.bucket_name or "")

    return read


class AbacStatus(Shape):
    """PutBucketAbac: access control by the tags of buckets."""

    status: str | None = None


class AccelerateConfiguration(Shape):
    """PutBucketAccelerateConfiguration."""

    status: str | None = None


def _taken(shape: type[Any]) -> Handler:
    async def put(x: Exchange) -> Reply:
        # The first call accepts any valid document. The second one fails for elements that enable the
        # feature.
        text = await read_text(x)
        document = await xml.read_in_turns(shape, text)
        try:
            await xml.read_in_turns(shape, text, skipped=())
            asks = getattr(document, "status", None) == "Enabled"
        except S3Error:
            asks = True
        if asks:
            message = f"{x.operation.name} can only disable the feature: this server does not implement it."
            raise S3Error("NotImplemented", message)
        return Reply()

    return put


SWITCHED_OFF: dict[str, Handler] = {
    "PutBucketAbac": _taken(AbacStatus),
    "PutBucketAccelerateConfiguration": _taken(AccelerateConfiguration),
}
"""Handlers by operation."""


UNCONFIGURED: dict[str, Handler] = {
    "GetBucketAbac": _empty("AbacStatus", "<Status>Disabled</Status>"),
    "GetBucketAccelerateConfiguration": _empty("AccelerateConfiguration"),
    "GetBucketMetadataConfiguration": _absent("MetadataConfigurationNotFound"),
    **SWITCHED_OFF,
}
"""Handlers for buckets without the configuration, by operation."""

_ROWS = (
    # One configuration.
    row("GetBucketAbac", "GET", BUCKET, "abac"),
    row("PutBucketAbac", "PUT", BUCKET, "abac"),
    row("GetBucketAccelerateConfiguration", "GET", BUCKET, "accelerate"),
    row("PutBucketAccelerateConfiguration", "PUT", BUCKET, "accelerate"),
    # Tables of metadata, and sessions.
    row(
        "GetBucketMetadataConfiguration",
        "GET",
        BUCKET,
        "metadataConfiguration",
        action="GetBucketMetadataTableConfiguration",
    ),
    row(
        "CreateBucketMetadataConfiguration",
        "POST",
        BUCKET,
        "metadataConfiguration",
        action="CreateBucketMetadataTableConfiguration",
    ),
    row(
        "DeleteBucketMetadataConfiguration",
        "DELETE",
        BUCKET,
        "metadataConfiguration",
        action="DeleteBucketMetadataTableConfiguration",
    ),
    row("GetBucketMetadataTableConfiguration", "GET", BUCKET, "metadataTable"),
    row("CreateBucketMetadataTableConfiguration", "POST", BUCKET, "metadataTable"),
    row("DeleteBucketMetadataTableConfiguration", "DELETE", BUCKET, "metadataTable"),
    row("UpdateBucketMetadataAnnotationTableConfiguration", "PUT", BUCKET, "metadataAnnotationTable"),
    row("UpdateBucketMetadataInventoryTableConfiguration", "PUT", BUCKET, "metadataInventoryTable"),
    row("UpdateBucketMetadataJournalTableConfiguration", "PUT", BUCKET, "metadataJournalTable"),
    row("CreateSession", "GET", BUCKET, "session"),
    # Of one object.
    row("GetObjectTorrent", "GET", OBJECT, "torrent", right=READ),
    row("RestoreObject", "POST", OBJECT, "restore"),
    # Features and S3 Select.
    row("GetBucketAnalyticsConfiguration", "GET", BUCKET, "analytics", "id"),
    row("PutBucketAnalyticsConfiguration", "PUT", BUCKET, "analytics"),
    row("ListBucketAnalyticsConfigurations", "GET", BUCKET, "analytics"),
    row("DeleteBucketAnalyticsConfiguration", "DELETE", BUCKET, "analytics"),
    row("GetBucketInventoryConfiguration", "GET", BUCKET, "inventory", "id"),
    row("PutBucketInventoryConfiguration", "PUT", BUCKET, "inventory"),
    row("ListBucketInventoryConfigurations", "GET", BUCKET, "inventory"),
    row("DeleteBucketInventoryConfiguration", "DELETE", BUCKET, "inventory"),
    row("GetBucketLifecycleConfiguration", "GET", BUCKET, "lifecycle", aliases=("GetBucketLifecycle",)),
    row("PutBucketLifecycleConfiguration", "PUT", BUCKET, "lifecycle", aliases=("PutBucketLifecycle",)),
    row("DeleteBucketLifecycle", "DELETE", BUCKET, "lifecycle", action="PutLifecycleConfiguration"),
    row("GetBucketLogging", "GET", BUCKET, "logging"),
    row("PutBucketLogging", "PUT", BUCKET, "logging"),
    row(
        "GetBucketNotificationConfiguration",
        "GET",
        BUCKET,
        "notification",
        aliases=("GetBucketNotification",),
    ),
    row(
        "PutBucketNotificationConfiguration",
        "PUT",
        BUCKET,
        "notification",
        aliases=("PutBucketNotification",),
    ),
    row("GetBucketReplication", "GET", BUCKET, "replication"),
    row("PutBucketReplication", "PUT", BUCKET, "replication"),
    row("DeleteBucketReplication", "DELETE", BUCKET, "replication"),
    row("GetBucketWebsite", "GET", BUCKET, "website"),
    row("PutBucketWebsite", "PUT", BUCKET, "website"),
    row("DeleteBucketWebsite", "DELETE", BUCKET, "website"),
    row("SelectObjectContent", "POST", OBJECT, "select", right=READ, action="GetObject"),
)
ROWS = tuple(replace(row, handler=UNCONFIGURED.get(row.name)) for row in _ROWS)
FALLBACK_ROWS = tuple(row for row in ROWS if part_with("subresources", row.query[0]))
"""The operations of :mod:`bleepstore.optional.parts`."""


def not_implemented(operation: Operation) -> S3Error:
    """The error for a row without a handler."""
    part = part_with("subresources", operation.query[0]) if operation in FALLBACK_ROWS else None
    message = part.needed_by(operation.name) if part else f"{operation.name} is not implemented."
    return S3Error("NotImplemented", message)
