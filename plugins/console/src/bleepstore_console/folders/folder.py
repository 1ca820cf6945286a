"""A folder of a bucket, a page at a time, with the panel of one object."""

from __future__ import annotations

from urllib.parse import parse_qsl

from bleepstore.client import ClientError, Page
from starlette.responses import RedirectResponse, Response

from bleepstore_console.allowance import gather
from bleepstore_console.disconnects import while_connected
from bleepstore_console.folders.deletions import deletion_path, keys_below, remember_deletion, versioning
from bleepstore_console.folders.object_search import Search
from bleepstore_console.objects.object_panel import object_panel
from bleepstore_console.rendering import address
from bleepstore_console.rights import may_upload, rights
from bleepstore_console.visitor import Visitor, screen

PAGE = 200
"""Entries of one page."""
MAX_KEY = 1024
MAX_CHOSEN = 100_000
"""Objects that are deleted at once."""


def parents(prefix: str) -> list[tuple[str, str]]:
    """Name and prefix of each folder on the way to a prefix. Raises ClientError if it is too long."""
    if len(prefix) > MAX_KEY:  # the size of the result is the square of its length
        raise ClientError(400, "KeyTooLongError", f"The name of a folder can have {MAX_KEY:,} bytes.")
    names = prefix.split("/")[:-1]
    return [(name, "/".join(names[: at + 1]) + "/") for at, name in enumerate(names)]


async def show(visitor: Visitor) -> Response:
    """The folder of the URL."""
    bucket, query = visitor.bucket, visitor.query
    prefix, key = query.get("prefix", ""), query.get("object")
    listing, panel, versions, allowed = await gather(
        _listing(visitor, bucket, prefix),
        object_panel(visitor, bucket, key),
        versioning(visitor.client, bucket),
        rights(visitor.client, bucket, prefix),
    )
    return await visitor.page(
        "folders/folder.html",
        bucket=bucket,
        prefix=prefix,
        parents=parents(prefix),
        listing=listing,
        keeps_versions=versions != "",
        deletion_path=deletion_path(versions),
        rights=allowed,
        search=Search(bucket, folder=prefix),
        found=None,
        after=None,
        **panel,
    )


async def _listing(visitor: Visitor, bucket: str, prefix: str) -> Page | None:
    """A page of the folder, or ``None`` if the visitor may upload to it but not list it."""
    client, after = visitor.client, visitor.query.get("after", "")
    try:
        return await client.list_objects(bucket, prefix=prefix, delimiter="/", after=after, limit=PAGE)
    except ClientError as error:
        if error.code == "AccessDenied" and await may_upload(client, bucket, prefix):
            return None
        raise


async def delete(visitor: Visitor) -> Response:
    """Delete the objects and folders that were chosen."""
    bucket = visitor.bucket
    form = await visitor.large_form(MAX_CHOSEN)
    keys, prefix = [str(key) for key in form.getlist("key")], str(form.get("prefix", ""))
    folders = [str(folder) for folder in form.getlist("folder") if folder]
    search = form.get("search")
    keys += await while_connected(visitor.request.receive, keys_below(visitor, bucket, folders, MAX_CHOSEN))
    failed = await visitor.client.delete_objects(bucket, keys)
    remaining = {one.key for one in failed}
    await remember_deletion(visitor, bucket, prefix, [key for key in keys if key not in remaining])
    if failed:
        message = (
            f"{len(failed):,} of {len(keys):,} objects were not deleted. {failed[0].key}: {failed[0].message}"
        )
        raise ClientError(403, failed[0].code, message)
    if search is None:
        return RedirectResponse(address(f"/buckets/{bucket}", prefix=prefix), 303)
    query = dict(parse_qsl(str(search)))
    return RedirectResponse(address(f"/buckets/{bucket}/search", **query), 303)


routes = [
    screen("/buckets/{bucket}", show),
    screen("/buckets/{bucket}/delete", delete, methods=["POST"]),
]
