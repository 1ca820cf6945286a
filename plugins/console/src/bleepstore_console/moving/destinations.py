"""The folders that the picker of a destination shows, one level at a time."""

from __future__ import annotations

from bleepstore.client import ClientError
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.folders.ordering import natural
from bleepstore_console.permissions import allowed_actions, may_upload
from bleepstore_console.visitor import Visitor, screen

MAX_SHOWN = 1000
MAX_PAGES = 10
"""Maximum pages to list for one reply. S3 cannot list folders without the objects next to them."""


async def show(visitor: Visitor) -> Response:
    """List possible destinations as JSON.

    ``places`` has the subfolders of a folder, or the buckets. ``after`` is the parameter for further places.
    """
    bucket = visitor.query.get("bucket", "")
    prefix = visitor.query.get("prefix", "")
    if not bucket:
        return JSONResponse({"places": await _buckets(visitor), "after": "", "may_write": False})
    try:
        prefixes, after = await _folders(visitor, bucket, prefix)
        is_unlisted, may_write = (
            False,
            "s3:PutObject" in await allowed_actions(visitor.client, bucket, prefix),
        )
    except ClientError as error:
        if error.code != "AccessDenied":
            raise
        own = await _own_folders(visitor, bucket)
        prefixes = [each for _, each in own if each.startswith(prefix) and each != prefix]
        after = ""
        is_unlisted = True
        may_write = not visitor.server.is_bleepstore or await may_upload(visitor.client, bucket, prefix)
    places = [_place(bucket, each, each[len(prefix) : -1]) for each in prefixes]
    return JSONResponse(
        {"places": places, "after": after, "may_write": may_write, "is_unlisted": is_unlisted}
    )


async def _buckets(visitor: Visitor) -> list[dict[str, str]]:
    names: set[tuple[str, str]] = set()
    with suppress_error(403):
        names = {(bucket.name, "") for bucket in await visitor.client.list_buckets()}
    names |= {(bucket, prefix) for bucket, prefix in await _own_folders(visitor) if (bucket, "") not in names}
    return [_place(bucket, prefix, f"{bucket}/{prefix}"[:-1]) for bucket, prefix in sorted(names)]


async def _own_folders(visitor: Visitor, bucket: str | None = None) -> list[tuple[str, str]]:
    """Bucket and prefix of the folders that the visitor's policies name."""
    if visitor.server.is_bleepstore:
        with suppress_error(403, 404, 501):
            own = await visitor.client.own_folders(bucket)
            return [(each.bucket, each.prefix) for each in own.folders if each.may_list or each.may_upload]
    return []


async def _folders(visitor: Visitor, bucket: str, prefix: str) -> tuple[list[str], str]:
    folders = list[str]()
    after = visitor.query.get("after", "")
    for _ in range(MAX_PAGES):
        page = await visitor.client.list_objects(bucket, prefix=prefix, delimiter="/", after=after)
        folders += page.folders
        after = page.following
        if not after or len(folders) >= MAX_SHOWN:
            break
    return sorted(folders, key=natural), after


def _place(bucket: str, prefix: str, name: str) -> dict[str, str]:
    return {"bucket": bucket, "prefix": prefix, "name": name or "(no name)"}


routes = [screen("/destinations", show)]
