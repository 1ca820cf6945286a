"""Deletes a bucket, if its name was typed; on request with everything in it."""

from __future__ import annotations

from time import monotonic

from bleepstore.client import Client, ClientError
from bleepstore.terminal import counted
from starlette.datastructures import FormData

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.permissions import permissions_reply
from bleepstore_console.sections import object_lock
from bleepstore_console.sections.form_values import invalid, text
from bleepstore_console.visitor import Visitor

DELETION_TIMEOUT = 20.0
"""Seconds after which a request ends, so that browsers and proxies do not give up. The visitor continues."""


async def delete(visitor: Visitor, form: FormData) -> None:
    """Delete the bucket, with its content if the form asks for that.

    Raises ClientError if the bucket still exists.
    """
    client = visitor.client
    bucket = visitor.bucket
    if text(form, "name") != bucket:
        raise invalid(f"The bucket was not deleted: to delete it, enter its name, {bucket}.")
    if snapshots := await count_snapshots(visitor):
        message = f"Nothing was deleted, because the bucket has {counted(snapshots, 'snapshot')}."
        raise ClientError(409, "BucketNotEmpty", message)
    try:
        await client.delete_bucket(bucket)
    except ClientError as error:
        # After any other refusal, the bucket would lose its content and stay.
        if error.code != "BucketNotEmpty" or text(form, "content") != "on":
            raise
        await _delete_with_content(visitor)


async def _delete_with_content(visitor: Visitor) -> None:
    client = visitor.client
    bucket = visitor.bucket
    noun = "file" if await visitor.server.serves_folder(client) else "object"
    deleted = await _delete_content(client, bucket)
    try:
        await client.delete_bucket(bucket)
    except ClientError as error:
        message = f"Deleted {counted(deleted, noun)}, but not the bucket. {error.message}"
        raise ClientError(error.status, error.code, message) from error


async def count_snapshots(visitor: Visitor) -> int:
    """The snapshots that prevent a deletion. The visitor does not need the permission to list them."""
    if visitor.server.is_bleepstore:
        with suppress_error(403, 404):
            return int((await permissions_reply(visitor.client, visitor.bucket, "")).get("snapshots", 0))
    return 0


async def may_have_locks(client: Client, bucket: str) -> bool:
    """Whether object lock is on, or cannot be read."""
    try:
        return (await object_lock.read(client, bucket)).is_enabled
    except ClientError as error:
        return error.status != 501


async def _delete_content(client: Client, bucket: str) -> int:
    deleted = 0
    begun = monotonic()
    while page := (await client.list_versions(bucket)).objects:
        failed = await client.delete_objects(bucket, [(found.key, found.version) for found in page])
        deleted += len(page) - len(failed)
        done = "Deleted 1 object or version" if deleted == 1 else f"Deleted {deleted:,} objects and versions"
        if failed:
            raise invalid(f"{done}, but {failed[0].key} could not be deleted: {failed[0].message}")
        if monotonic() - begun > DELETION_TIMEOUT:
            raise invalid(f"{done}. More are left: delete again to continue.")
    return deleted
