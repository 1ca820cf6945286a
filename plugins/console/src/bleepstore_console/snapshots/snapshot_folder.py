"""Shows a folder of a snapshot, and restores it."""

from __future__ import annotations

from typing import Any

from bleepstore.client import ClientError
from starlette.responses import RedirectResponse, Response

from bleepstore_console.folders.entries import is_marker
from bleepstore_console.folders.folder import parents
from bleepstore_console.folders.ordering import PAGE
from bleepstore_console.folders.recovery import expiry_note
from bleepstore_console.history.past_folder import finish_undo
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import address
from bleepstore_console.snapshot_calls import get_snapshot, snapshot_header, snapshot_path
from bleepstore_console.visitor import Visitor, screen


async def show(visitor: Visitor) -> Response:
    """A page of the folder, in the order of S3. The list of snapshots shows an unfinished one."""
    bucket = visitor.bucket
    prefix = visitor.query.get("prefix", "")
    snapshot = await get_snapshot(visitor)
    if not snapshot.is_ready:
        return RedirectResponse(address(f"/buckets/{bucket}/snapshots"), 303)
    after = visitor.query.get("after", "")
    headers = snapshot_header(visitor, snapshot.version)
    page = await visitor.client.list_objects(bucket, prefix, "/", after, PAGE, headers)
    return await visitor.page(
        "snapshots/snapshot_folder.html",
        bucket=bucket,
        prefix=prefix,
        parents=parents(prefix),
        snapshot=snapshot,
        folders=page.folders,
        objects=[
            {"key": each.key, "bytes": each.size, "modified": each.modified}
            for each in page.objects
            if not is_marker(each.key, each.size, prefix)
        ],
        following=page.following,
        permissions=await allowed_actions(visitor.client, bucket, prefix),
    )


async def plan(visitor: Visitor) -> Response:
    """Count the changes of a restore, and ask."""
    prefix, snapshot = visitor.query.get("prefix", ""), await get_snapshot(visitor)
    planned = await _restore(visitor, prefix, dry_run=True)
    return await visitor.page(
        "snapshots/restore.html",
        bucket=visitor.bucket,
        prefix=prefix,
        parents=parents(prefix),
        snapshot=snapshot,
        planned=planned,
        expiry=await expiry_note(visitor, visitor.bucket, [prefix]),
    )


async def restore(visitor: Visitor) -> Response:
    """Make the folder equal to the snapshot. Raises ClientError if the server stopped before the end."""
    prefix = (await visitor.form()).get("prefix", "")
    done = await _restore(visitor, prefix, dry_run=False)
    kept = f"The state before the restore is kept as the snapshot {done['kept_as']}."
    return finish_undo(visitor, prefix, done, kept if done["kept_as"] else "")


async def _restore(visitor: Visitor, prefix: str, *, dry_run: bool) -> dict[str, Any]:
    path = snapshot_path(visitor)
    content = {"prefix": prefix, "dry_run": dry_run}
    if not visitor.server.has_feature("undo"):
        raise ClientError(404, "NotFound", "This server cannot restore snapshots: it lacks the feature undo.")
    return await visitor.client.admin("POST", *path, "restore", content=content)


routes = [
    screen("/buckets/{bucket}/snapshots/{snapshot}", show),
    screen("/buckets/{bucket}/snapshots/{snapshot}/restore", plan),
    screen("/buckets/{bucket}/snapshots/{snapshot}/restore", restore, methods=["POST"]),
]
