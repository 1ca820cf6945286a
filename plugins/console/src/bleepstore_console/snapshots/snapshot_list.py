"""Lists, takes and removes the snapshots of a bucket."""

from __future__ import annotations

from bleepstore.client import ClientError
from starlette.responses import RedirectResponse, Response

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import SIGNED_OUT
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import address
from bleepstore_console.shared_folders import own_folders
from bleepstore_console.snapshot_calls import (
    BucketCopy,
    check_server,
    get_snapshot,
    origin_of,
    progress_response,
    snapshot_path,
)
from bleepstore_console.visitor import Visitor, screen


async def show(visitor: Visitor, *, problem: ClientError | None = None, entered: str = "") -> Response:
    """The snapshots, the newest first. ``problem``: why none was taken with the name ``entered``."""
    check_server(visitor)
    snapshots = list[BucketCopy]()
    refusal = None
    try:
        reply = await visitor.client.admin("GET", "buckets", visitor.bucket, "snapshots")
        snapshots = [BucketCopy.of(snapshot) for snapshot in reversed(reply["snapshots"])]
    except ClientError as error:
        is_explained = error.status in (403, 404, 501) and error.code not in ("NoSuchBucket", *SIGNED_OUT)
        if not is_explained or visitor.wants_data():
            raise
        refusal = error
    if visitor.wants_data():
        return progress_response(*snapshots)
    allowed, origin = await gather(_permissions(visitor, refusal), origin_of(visitor))
    return await visitor.page(
        "snapshots/snapshots.html",
        problem.status if problem else 200,
        bucket=visitor.bucket,
        snapshots=snapshots,
        refusal=refusal,
        problem=problem,
        entered=entered,
        origin=origin,
        permissions=allowed,
    )


async def _permissions(visitor: Visitor, refusal: ClientError | None) -> frozenset[str]:
    """A visitor who may not see the snapshots is offered only the changes that the server confirms."""
    if refusal is None:
        return await allowed_actions(visitor.client, visitor.bucket)
    # The server answers only for a folder that the visitor may use.
    own = await own_folders(visitor.client, visitor.bucket)
    prefix = own.folders[0].prefix if own and own.folders else ""
    return await allowed_actions(visitor.client, visitor.bucket, prefix, default=frozenset())


async def take(visitor: Visitor) -> Response:
    check_server(visitor)
    name = (await visitor.form()).get("name", "").strip()
    try:
        path = ("buckets", visitor.bucket, "snapshots")
        snapshot = BucketCopy.of(await visitor.client.admin("POST", *path, content={"name": name or None}))
    except ClientError as error:
        if error.status not in (400, 409):
            raise
        return await show(visitor, problem=error, entered=name)
    visitor.tell(
        f"Took the snapshot {snapshot.name}."
        if snapshot.is_ready
        else f"Started the snapshot {snapshot.name}. It continues if you leave this page."
    )
    return _to_list(visitor)


async def ask_before_removal(visitor: Visitor) -> Response:
    snapshot = await get_snapshot(visitor)
    return await visitor.page("snapshots/ask_before_removal.html", bucket=visitor.bucket, snapshot=snapshot)


async def remove(visitor: Visitor) -> Response:
    await visitor.client.admin("DELETE", *snapshot_path(visitor))
    visitor.tell("Removed the snapshot.")
    return _to_list(visitor)


def _to_list(visitor: Visitor) -> Response:
    return RedirectResponse(address(f"/buckets/{visitor.bucket}/snapshots"), 303)


routes = [
    screen("/buckets/{bucket}/snapshots", show),
    screen("/buckets/{bucket}/snapshots", take, methods=["POST"]),
    screen("/buckets/{bucket}/snapshots/{snapshot}/remove", ask_before_removal),
    screen("/buckets/{bucket}/snapshots/{snapshot}/remove", remove, methods=["POST"]),
]
