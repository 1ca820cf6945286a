"""Older versions of objects, and deleted objects. Each can be restored."""

from __future__ import annotations

from bleepstore.client import Object
from starlette.responses import RedirectResponse, Response

from bleepstore_console.folders.deletions import take_last_deletion, undelete
from bleepstore_console.folders.folder import MAX_CHOSEN, parents
from bleepstore_console.objects.object_properties import Properties
from bleepstore_console.rendering import address
from bleepstore_console.rights import rights
from bleepstore_console.visitor import Visitor, screen

SHOWN = 200
"""Deleted objects on one page, and versions of one object."""
MAX_PAGES = 10
"""Pages of versions that are searched for deleted objects before the page is shown."""


async def show(visitor: Visitor) -> Response:
    """The versions of one object, the latest one first."""
    bucket, key = visitor.bucket, visitor.query.get("key", "")
    page = await visitor.client.list_versions(bucket, prefix=key, limit=SHOWN + 1)
    versions = [version for version in page.objects if version.key == key]
    prefix = key[: key.rfind("/") + 1]
    return await visitor.page(
        "history/versions.html",
        bucket=bucket,
        key=key,
        prefix=prefix,
        parents=parents(prefix),
        versions=versions[:SHOWN],
        has_more=len(versions) > SHOWN,
        rights=await rights(visitor.client, bucket, prefix),
    )


async def restore(visitor: Visitor) -> Response:
    """Make an older version the latest one. It is a copy, so all versions stay."""
    bucket, form = visitor.bucket, await visitor.form()
    key, version = form.get("key", ""), form.get("version", "")
    headers = Properties(await visitor.client.head_object(bucket, key, version)).encryption_headers()
    await visitor.client.copy_object(bucket, key, bucket, key, source_version=version, headers=headers)
    return RedirectResponse(address(f"/buckets/{bucket}/versions", key=key), 303)


async def show_deleted(visitor: Visitor) -> Response:
    """The deleted objects of a folder, and its folders."""
    bucket, query = visitor.bucket, visitor.query
    prefix, after = query.get("prefix", ""), query.get("after", "")
    folders: list[str] = []
    deleted: list[Object] = []
    for _ in range(MAX_PAGES):
        page = await visitor.client.list_versions(bucket, prefix=prefix, delimiter="/", after=after)
        folders += page.folders
        deleted += [one for one in page.objects if one.is_delete_marker and one.is_latest]
        after = page.following
        if not after or len(deleted) >= SHOWN:
            break
    return await visitor.page(
        "history/deleted.html",
        bucket=bucket,
        prefix=prefix,
        parents=parents(prefix),
        folders=folders,
        deleted=deleted,
        following=after,
        rights=await rights(visitor.client, bucket, prefix),
    )


async def restore_deleted(visitor: Visitor) -> Response:
    """Bring chosen deleted objects back, or those that were just deleted."""
    bucket = visitor.bucket
    form = await visitor.large_form(MAX_CHOSEN)
    keys, prefix = [str(key) for key in form.getlist("key")], str(form.get("prefix", ""))
    is_undo = "undo" in form
    await undelete(visitor.client, bucket, take_last_deletion(visitor, bucket) if is_undo else keys)
    return RedirectResponse(address(f"/buckets/{bucket}", prefix=prefix), 303)


routes = [
    screen("/buckets/{bucket}/versions", show),
    screen("/buckets/{bucket}/versions", restore, methods=["POST"]),
    screen("/buckets/{bucket}/deleted", show_deleted),
    screen("/buckets/{bucket}/deleted", restore_deleted, methods=["POST"]),
]
