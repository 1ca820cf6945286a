"""CreateMultipartUpload and AbortMultipartUpload.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html
"""

from __future__ import annotations

import secrets

from bleepstore.auth.policies.acl_controls import owner_and_acl
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.dates import parse_http_date
from bleepstore.http.object_headers import object_attributes, reject_unsupported_headers
from bleepstore.metadata import ObjectProperties, Reason, Refused, UploadRecord
from bleepstore.metadata.commands import AbortUpload, CreateUpload
from bleepstore.objects.checksums import upload_type
from bleepstore.s3.authorization import IF_INITIATED, authorize_again, is_idempotent_abort
from bleepstore.s3.documents import document
from bleepstore.s3.headers.checksum_headers import requested_algorithm
from bleepstore.s3.headers.encryption_headers import encryption_headers, requested_encryption
from bleepstore.s3.headers.lifecycle_headers import abort_headers
from bleepstore.s3.headers.lock_headers import lock_from_headers
from bleepstore.s3.other_servers.replica_headers import default_class, reject_existing_replica
from bleepstore.s3.other_servers.replica_protocol import UUID
from bleepstore.s3.tags import tags_from_header
from bleepstore.s3.upload.part import pending_upload
from bleepstore.xml.shapes import InitiateMultipartUploadResult


async def create_multipart_upload(x: Exchange) -> Reply:
    """Begin an upload.

    The upload gets all properties of the future object, such as its ACL, tags and lock.
    """
    assert x.key is not None
    bucket = x.loaded_bucket
    reject_unsupported_headers(x.headers, x.services.settings)
    encryption, customer_key = requested_encryption(x)
    attributes = object_attributes(x.headers, encryption, x.services, default_class(x))
    algorithm, kind = _checksum(x)
    owner, acl = await owner_and_acl(x)
    await reject_existing_replica(x)
    account = x.identity.account
    command = CreateUpload(
        **x.services.stamp(),
        bucket=bucket.id,
        key=x.key,
        # Increases with time, so that listings are in order of creation. The random end cannot be guessed.
        upload=x.services.new_id() + (_replica_version(x) or secrets.token_hex(16)),
        properties=ObjectProperties(
            owner=owner,
            acl=acl,
            tags=tags_from_header(x.headers.get("x-amz-tagging")),
            attributes=attributes,
            lock=await lock_from_headers(x),
        ),
        initiator=account.id if account is not None else owner,
        algorithm=algorithm,
        checksum_type=kind,
    )
    if customer_key is None:
        upload = await x.services.objects.create_upload(bucket, command)
    else:
        upload = await x.services.objects.create_upload_with_key(bucket, command, customer_key)
    reply = document(InitiateMultipartUploadResult(bucket=bucket.name, key=x.key, upload_id=upload.id))
    reply.headers |= encryption_headers(x, upload.properties.attributes.encryption, context=True)
    reply.headers |= await abort_headers(x, upload.created)
    if algorithm is not None and kind is not None:
        reply.headers |= {"x-amz-checksum-algorithm": algorithm, "x-amz-checksum-type": kind}
    return reply


def _replica_version(x: Exchange) -> str | None:
    """The version id of a replica from MinIO, as 32 hex digits: see ``other_servers/minio_replicas.py``."""
    version = x.query.get("versionId", "")
    return version.replace("-", "") if UUID.fullmatch(version) else None


def _checksum(x: Exchange) -> tuple[str | None, str | None]:
    """Checksum algorithm and type, with S3's defaults. Raises S3Error InvalidRequest."""
    algorithm = requested_algorithm(x.headers)
    kind = x.headers.get("x-amz-checksum-type")
    if algorithm is None:
        if kind is not None:
            raise S3Error(
                "InvalidRequest",
                "The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.",
            )
        return None, None
    return algorithm, upload_type(algorithm, kind.upper() if kind is not None else None)


async def abort_multipart_upload(x: Exchange) -> Reply:
    if not is_idempotent_abort(x):
        await _abort(x, pending_upload(x))
        return Reply(status=204)
    initiated = parse_http_date(x.headers.get(IF_INITIATED, ""))
    if initiated is None and IF_INITIATED in x.headers:
        message = f"{IF_INITIATED} must be a date such as Fri, 02 Jan 2026 03:04:05 GMT."
        raise invalid_argument(message, IF_INITIATED, x.headers[IF_INITIATED])
    if x.upload is None and x.services.metadata.replicated:  # another node may have the upload
        await x.services.metadata.current()
        await authorize_again(x)
    if x.upload is None and x.services.dialect is not None:
        # MinIO refuses such a key. An upload from before the dialect can have it, and can still be aborted.
        x.services.dialect.check_new_key(x.key or "")
    if (upload := x.upload) is not None and upload.completed is None:
        # Listings show whole seconds.
        if initiated is not None and initiated // 1000 != upload.created // 1000:
            raise S3Error("PreconditionFailed", Condition=IF_INITIATED)
        try:
            await _abort(x, upload)
        except Refused as refused:
            if refused.reason is not Reason.NO_SUCH_UPLOAD:
                raise
    return Reply(status=204)


async def _abort(x: Exchange, upload: UploadRecord) -> None:
    command = AbortUpload(**x.services.stamp(), bucket=upload.bucket, key=upload.key, upload=upload.id)
    await x.services.objects.abort_upload(x.loaded_bucket, upload, command)
