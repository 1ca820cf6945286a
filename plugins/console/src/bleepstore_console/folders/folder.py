"""A folder of a bucket, a page at a time, with the panel of one object."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.client import ClientError
from bleepstore.client.rights import missing_folder
from bleepstore.terminal import counted
from starlette.responses import JSONResponse, RedirectResponse, Response

from bleepstore_console.allowance import gather
from bleepstore_console.converters.pool import LEFT_OUT
from bleepstore_console.disconnects import while_connected
from bleepstore_console.folders.ask_before_deletion import needs_question, question
from bleepstore_console.folders.deletion_ids import new_deletion
from bleepstore_console.folders.deletions import (
    deletion_path,
    has_history,
    keys_below,
    remember_deletion,
    versioning,
)
from bleepstore_console.folders.emptied_folder import is_parent, keep_folder
from bleepstore_console.folders.entries import whole_folder
from bleepstore_console.folders.object_search import Search
from bleepstore_console.folders.ordering import MAX_SORTED, FolderPage, folder_page, without_system_files
from bleepstore_console.folders.selection import MAX_CHOSEN, Selection
from bleepstore_console.folders.system_files import hides_system_files
from bleepstore_console.notices import Undo
from bleepstore_console.objects.object_mover import MAX_KEY
from bleepstore_console.objects.object_panel import object_panel
from bleepstore_console.permissions import allowed_actions, may_upload
from bleepstore_console.rendering import address, folders_and_objects
from bleepstore_console.snapshot_calls import origin_of
from bleepstore_console.thumbnails.requests import has_thumbnail
from bleepstore_console.visitor import Visitor, screen

VIEWS = ("list", "grid")
VIEW_COOKIE = "bleepstore-view"
"""Keeps the choice of a view beyond the session."""
VIEW_COOKIE_AGE = 365 * 86_400


def parents(prefix: str) -> list[tuple[str, str]]:
    """Name and prefix of each folder on the way to a prefix. Raises ClientError if it is too long."""
    if len(prefix) > MAX_KEY:  # the size of the result is the square of its length
        raise ClientError(400, "KeyTooLongError", f"The name of a folder can have {MAX_KEY:,} bytes.")
    names = prefix.split("/")[:-1]
    return [(name, "/".join(names[: at + 1]) + "/") for at, name in enumerate(names)]


async def show(visitor: Visitor) -> Response:
    """The folder of the URL."""
    bucket = visitor.bucket
    query = visitor.query
    prefix = query.get("prefix", "")
    key = query.get("object")
    listing, panel, versions, allowed = await gather(
        _listing(visitor, bucket, prefix),
        object_panel(visitor, bucket, key),
        versioning(visitor.client, bucket, prefix),
        allowed_actions(visitor.client, bucket, prefix),
    )
    view = query.get("view") if query.get("view") in VIEWS else visitor.request.cookies.get(VIEW_COOKIE)
    is_empty = listing and prefix.endswith("/") and not (listing.folders or listing.objects)
    response = await visitor.page(
        "objects/full_window.html" if panel["object"] and query.get("full") else "folders/folder.html",
        bucket=bucket,
        prefix=prefix,
        parents=parents(prefix),
        listing=listing,
        missing=await missing_folder(visitor.client, bucket, prefix) if is_empty else None,
        max_sorted=MAX_SORTED,
        view=view if view in VIEWS else "list",
        has_thumbnail=has_thumbnail,
        without_thumbnails=LEFT_OUT,
        keeps_versions=await has_history(visitor.client, bucket, prefix, versions),
        versioning=versions,
        deletion_path=deletion_path(versions, allowed),
        permissions=allowed,
        forked_from=None if prefix else await origin_of(visitor),
        search=Search(bucket, folder=prefix),
        found=None,
        hidden=0,
        after=None,
        **panel,
    )
    if query.get("view") in VIEWS:
        response.set_cookie(VIEW_COOKIE, query["view"], VIEW_COOKIE_AGE, httponly=True, samesite="strict")
    return response


async def _listing(visitor: Visitor, bucket: str, prefix: str) -> FolderPage | None:
    """A page of the folder, or ``None`` if the visitor may upload to it but not list it."""
    try:
        return await folder_page(visitor, bucket, prefix)
    except ClientError as error:
        if error.code == "AccessDenied" and await may_upload(visitor.client, bucket, prefix):
            return None
        raise


async def list_entries(visitor: Visitor) -> Response:
    """The entries of all pages of a folder, for the script that selects them."""
    prefix = visitor.query.get("prefix", "")
    entries = await whole_folder(visitor, visitor.bucket, prefix, MAX_CHOSEN)
    if entries is None:
        message = f"At most {MAX_CHOSEN:,} entries can be selected, and this folder has more."
        raise ClientError(400, "TooManyObjects", message)
    if await hides_system_files(visitor):
        entries = await without_system_files(entries, prefix)
    folders = [entry.key for entry in entries if entry.is_folder]
    return JSONResponse({"folder": folders, "key": [entry.key for entry in entries if not entry.is_folder]})


async def delete(visitor: Visitor) -> Response:
    """Delete the selected objects and folders."""
    bucket, selection = visitor.bucket, await Selection.of(visitor)
    if await needs_question(visitor.client, selection):
        return await question(visitor, selection)
    below = keys_below(visitor, bucket, selection.folders, MAX_CHOSEN)
    keys = selection.keys + await while_connected(visitor.request.receive, below)
    failed = await visitor.client.delete_objects(bucket, keys, new_deletion())
    remaining = {one.key for one in failed}
    deleted = [key for key in keys if key not in remaining]
    deletion_id = await remember_deletion(visitor, bucket, deleted)
    if deleted:
        if is_parent(selection.prefix, selection.names):
            await keep_folder(visitor.client, bucket, selection.prefix)
        fields = {"prefix": selection.prefix, "undo": deletion_id or ""}
        text = f"Deleted {counted(len(deleted), 'object')}." if failed else _deletion_text(selection, deleted)
        visitor.tell(text, Undo(address(f"/buckets/{bucket}/deleted"), fields) if deletion_id else None)
    if failed:
        share = f"{len(failed):,} of {len(keys):,} objects were" if len(keys) > 1 else "The object was"
        message = f"{share} not deleted. {failed[0].key}: {failed[0].message}"
        raise ClientError(403, failed[0].code, message)
    return RedirectResponse(selection.origin, 303)


def _deletion_text(selection: Selection, deleted: Sequence[str]) -> str:
    folders = selection.folders
    keys = selection.keys
    if len(folders) + len(keys) == 1:
        what = (folders + keys)[0].removeprefix(selection.prefix) or selection.prefix
    else:
        what = folders_and_objects(len(folders), len(keys), " and ")
    objects = sum(not key.endswith("/") for key in deleted)
    if not folders or objects <= len(keys):
        return f"Deleted {what}."
    return f"Deleted {what} ({counted(objects, 'object')}{' in all' if keys else ''})."


routes = [
    screen("/buckets/{bucket}", show),
    screen("/buckets/{bucket}/entries", list_entries),
    screen("/buckets/{bucket}/delete", delete, methods=["POST"]),
]
