"""RenameObject. AWS has it only in directory buckets; here it works in all buckets.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_RenameObject.html

The command contains the state of the source that was authorized. If the source has changed, the request is
authorized again.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Reply
from bleepstore.http.conditions import etags
from bleepstore.http.dates import parse_http_date
from bleepstore.metadata import ObjectRecord, Reason, Refused
from bleepstore.metadata.rename_commands import SOURCE_HEADER, RenameCondition, RenameObject
from bleepstore.s3.authorization import authorize_again, may_have_changed
from bleepstore.s3.event_origin import event_origin
from bleepstore.s3.object.object_changes import MAX_ATTEMPTS
from bleepstore.s3.requested_version import VERSION_ID
from bleepstore.s3.slow_reply import keep_alive_until

if TYPE_CHECKING:
    from bleepstore.objects.gateway.folder_objects import FolderObjects

TOKEN = "x-amz-client-token"  # noqa: S105 - the name of a header
MAX_TOKEN = 64


async def rename_object(x: Exchange) -> Reply:
    # Reading a large source takes minutes, and each retry after a timeout would read it once more.
    return await keep_alive_until(x, _rename(x), aborts=True)


async def _rename(x: Exchange) -> Reply:
    # Imported here because most servers get no renames.
    from bleepstore.s3.object import rename_source

    if not x.services.objects.renames:
        message = "This server cannot rename objects, because of its storage backend or metadata engine. "
        raise S3Error("NotImplemented", f"{message}Copy the object and delete the source.")
    for _ in range(MAX_ATTEMPTS):
        command = _command(x)
        try:
            source = await rename_source.find_source(x)
            is_annotated = await rename_source.authorize_rename(x, source)
        except S3Error:
            # After a successful rename, the source of a retry is missing.
            if command.token is not None and (reply := await _apply(x, command)) is not None:
                return reply
            raise
        command.annotations = is_annotated
        acl = source.properties.acl
        tags = source.properties.tags
        command = replace(command, source=source.key, seq=source.seq, acl=acl, tags=tags)
        await rename_source.refresh_destination(x)
        has_read_source = await rename_source.protect_destination(x, source, command.condition)
        if has_read_source and may_have_changed(x):  # reading a large source takes minutes
            await authorize_again(x)
            await rename_source.authorize_rename(x, source)
        if (reply := await _apply(x, command, source)) is not None:
            return reply
        await authorize_again(x)
    raise S3Error("OperationAborted")


async def _apply(x: Exchange, command: RenameObject, source: ObjectRecord | None = None) -> Reply | None:
    """The reply, or ``None`` if the source is not that of the command."""
    try:
        if source is not None and x.services.objects.is_watched:
            await cast("FolderObjects", x.services.objects).rename(x.loaded_bucket, source, command)
            return Reply()
        version = await x.services.metadata.apply(command)
    except Refused as refused:
        if refused.reason is Reason.SOURCE_CHANGED:
            return None
        if refused.reason is Reason.IF_MATCH:
            raise S3Error("PreconditionFailed", Condition=refused.detail) from None
        raise
    return Reply(headers={} if version is None else {VERSION_ID: version})


def _command(x: Exchange) -> RenameObject:
    """The command without its source. Raises S3Error InvalidArgument."""
    assert x.key is not None
    header = x.headers.get(SOURCE_HEADER)
    token = x.headers.get(TOKEN)
    if not header:
        raise invalid_argument(f"RenameObject needs the source key in {SOURCE_HEADER}.", SOURCE_HEADER, "")
    if "versionId" in x.query:
        raise invalid_argument(
            "This operation does not accept a version-id.", "versionId", x.query["versionId"]
        )
    if token is not None and not 1 <= len(token) <= MAX_TOKEN:
        raise invalid_argument(f"The client token must have 1 to {MAX_TOKEN} characters.", TOKEN, token)
    condition = _condition(x, "")
    source_condition = _condition(x, f"{SOURCE_HEADER}-")
    caller = x.identity.user or x.identity.account
    dates_and_etags = [
        (side.if_match, side.if_none_match, side.if_modified_since, side.if_unmodified_since)
        for side in (condition, source_condition)
    ]
    return RenameObject(
        **x.services.stamp(),
        bucket=x.loaded_bucket.id,
        key=x.key,
        source="",
        seq=0,
        condition=condition,
        source_condition=source_condition,
        token=None if token is None else _digest(x.loaded_bucket.id, caller and caller.id, token),
        request=_digest(x.key, header, dates_and_etags),
        origin=event_origin(x),
    )


def _digest(*values: object) -> bytes:
    return hashlib.sha256(ascii(values).encode()).digest()[:16]


def _condition(x: Exchange, prefix: str) -> RenameCondition:
    """Parse the conditions in the headers with this prefix.

    Raises S3Error InvalidArgument: if an invalid condition were ignored, an object could be lost.
    """

    def tags(name: str) -> tuple[str, ...] | None:
        value = x.headers.get(prefix + name)
        if value is not None and not etags(value):
            raise invalid_argument("The condition has no ETag.", prefix + name, value)
        return None if value is None else etags(value)

    def seconds(name: str) -> int | None:
        value = x.headers.get(prefix + name)
        if value is None:
            return None
        date = parse_http_date(value)
        if date is None:
            raise invalid_argument("The condition is not an HTTP date.", prefix + name, value)
        return date // 1000

    return RenameCondition(
        if_match=tags("if-match"),
        if_none_match=tags("if-none-match"),
        if_modified_since=seconds("if-modified-since"),
        if_unmodified_since=seconds("if-unmodified-since"),
    )
