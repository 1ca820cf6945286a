"""The versions of an object. Each can be restored."""

from __future__ import annotations

from starlette.responses import RedirectResponse, Response

from bleepstore_console.folders.deletions import versioning
from bleepstore_console.folders.folder import parents
from bleepstore_console.folders.recovery import expiry_note
from bleepstore_console.objects.object_properties import Properties
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import address
from bleepstore_console.visitor import Visitor, screen

SHOWN = 200


async def show(visitor: Visitor) -> Response:
    """The versions of one object, the latest one first."""
    bucket = visitor.bucket
    key = visitor.query.get("key", "")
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
        versioning=await versioning(visitor.client, bucket, prefix),
        expiry=await expiry_note(visitor, bucket, [key]),
        has_more=len(versions) > SHOWN,
        permissions=await allowed_actions(visitor.client, bucket, prefix),
    )


async def restore(visitor: Visitor) -> Response:
    """Copy an older version, so that it becomes the latest one."""
    bucket, form = visitor.bucket, await visitor.form()
    key = form.get("key", "")
    version = form.get("version", "")
    if "ask" in form:
        state = await versioning(visitor.client, bucket, key)
        if state != "Enabled":
            # While versioning is suspended, the copy replaces the version "null".
            return await visitor.page(
                "history/ask_before_restore.html", bucket=bucket, key=key, version=version, versioning=state
            )
    headers = Properties(await visitor.client.head_object(bucket, key, version)).for_unlocked_copy()
    await visitor.client.copy_object(bucket, key, bucket, key, source_version=version, headers=headers)
    visitor.tell("The version was restored. It is now the latest one.")
    return RedirectResponse(address(f"/buckets/{bucket}/versions", key=key), 303)


routes = [
    screen("/buckets/{bucket}/versions", show),
    screen("/buckets/{bucket}/versions", restore, methods=["POST"]),
]
