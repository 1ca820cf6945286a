"""PutObject: stores the body of a request as an object.

The pipeline has authorized the request. This handler checks the headers, receives and verifies the data, and
then *commits*: it sends the command that records the object in the metadata. Only then do clients see the
object, and only then is the request acknowledged.

Invalid headers are refused before the body is read. After the body, the request can still be refused if the
client has lost its permission, or if the commit rejects it, for example for ``If-Match``. The received data
are then discarded, and an existing object stays as it is.

A *replica* is an object that replication writes, with the version id and the time of its source.
Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html
"""

from __future__ import annotations

from bleepstore.auth.policies.acl_controls import owner_and_acl
from bleepstore.errors import invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import write_condition
from bleepstore.http.object_headers import object_attributes, reject_unsupported_headers
from bleepstore.metadata import Lock, ObjectProperties
from bleepstore.metadata._default_class import TIERING_BY_DEFAULT
from bleepstore.metadata.commands import CommitObject
from bleepstore.objects.store import NewObject
from bleepstore.s3.authorization import authorize_received, may_have_changed
from bleepstore.s3.content_range import CONTENT_RANGE, check_content_range, check_received_range
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.headers.checksum_headers import checksum_headers
from bleepstore.s3.headers.encryption_headers import encryption_headers, requested_encryption
from bleepstore.s3.headers.lock_headers import lock_from_headers
from bleepstore.s3.headers.version_headers import written_version
from bleepstore.s3.other_servers.replica_headers import (
    default_class,
    reject_existing_replica,
    requested_replica,
)
from bleepstore.s3.other_servers.replica_protocol import REPLICA
from bleepstore.s3.tags import tags_from_header


async def put_object(x: Exchange, event: str = "s3:ObjectCreated:Put") -> Reply:
    """Check the headers, receive the body, and commit the object."""
    assert x.key is not None

    # Check the headers first, so that a client does not send a large body in vain.
    reject_part_number(x)
    reject_unsupported_headers(x.headers, x.services.settings)
    content_range = x.headers.get(CONTENT_RANGE)
    if content_range:
        check_content_range(content_range, x.body.length)  # a fragment must not replace the whole object

    encryption, customer_key = requested_encryption(x)
    bucket = x.loaded_bucket
    default_storage_class = "STANDARD"
    if TIERING_BY_DEFAULT in bucket.documents:  # for other buckets, this test saves three calls
        default_storage_class = default_class(x)
    attributes = object_attributes(x.headers, encryption, x.services, default_storage_class)
    condition = write_condition(x.headers)
    owner, acl, tags, lock = await _requested_properties(x)
    is_replica = REPLICA in x.headers
    if is_replica:
        await reject_existing_replica(x)  # if the key already has a version with this id

    received = await x.services.objects.receive(x.body, NewObject(bucket, x.key, attributes, customer_key))
    if content_range:
        # The size may have been unknown until now. A refusal discards the data.
        await check_received_range(content_range, received)

    # A body can take hours. If a user or a bucket has changed in that time, authorize again, or a revoked
    # key could still write. ``authorize_received`` discards the data if that fails.
    if may_have_changed(x):
        owner, acl, tags, lock = await authorize_received(x, received, lambda: _requested_properties(x))

    attributes.checksum = received.checksum
    attributes.encryption = received.encryption
    command = CommitObject(
        id=x.services.new_id(),
        at=x.services.clock(),
        bucket=bucket.id,
        key=x.key,
        content=received.content,
        etag=received.md5,
        properties=ObjectProperties(owner=owner, acl=acl, tags=tags, attributes=attributes, lock=lock),
        condition=condition,
        event=event,
        origin=event_origin(x),
    )
    if is_replica:
        # A replica is always authorized again, including the permission to replicate.
        replica, source_etag = await authorize_received(x, received, lambda: requested_replica(x))
        command.replica = replica
        if source_etag:
            command.etag = source_etag

    # The commit decides the condition, so that no other write can come between the check and the change. It
    # gets the connection, ``x.sender``, so that it can drop the write of a client that has given up.
    # A gateway finishes such a write anyway.
    committed = await received.commit(command, x.sender)

    headers = encryption_headers(x, received.encryption, context=True)
    headers |= checksum_headers(committed.checksum)
    headers |= await written_version(x, committed, tags)
    headers["etag"] = f'"{committed.etag}"'
    return Reply(headers=headers)


async def _requested_properties(x: Exchange) -> tuple[str, bytes | None, bytes | None, Lock | None]:
    """The object's owner, ACL, tags and lock. Raises S3Error if they are invalid or not permitted."""
    owner, acl = await owner_and_acl(x)
    tags = tags_from_header(x.headers.get("x-amz-tagging"))
    lock = await lock_from_headers(x)
    return owner, acl, tags, lock


def reject_part_number(x: Exchange) -> None:
    """Refuse a part without an upload id, which must not become an object. Raises S3Error."""
    if "partNumber" in x.query:
        message = "This operation does not accept partNumber without uploadId."
        raise invalid_argument(message, "partNumber", x.query["partNumber"])
