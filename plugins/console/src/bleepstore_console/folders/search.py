"""The result of a search in a bucket.

``static/search.js`` shows one part of the result after the other, while the person types. A page without
scripts has the parts of its first second.
"""

from __future__ import annotations

from dataclasses import replace

from bleepstore.client import ClientError
from starlette.responses import JSONResponse, Response

from bleepstore_console.client_calls import suppress_error
from bleepstore_console.folders.deletions import deletion_path, versioning
from bleepstore_console.folders.folder import parents
from bleepstore_console.folders.object_search import Found, Search
from bleepstore_console.folders.system_files import hides_system_files, is_system_file
from bleepstore_console.permissions import allowed_actions
from bleepstore_console.rendering import render
from bleepstore_console.shared_folders import own_folders
from bleepstore_console.visitor import Visitor, screen

WAIT = 1.0
"""Seconds of search for a page."""
LONG_WAIT = 30.0
"""Seconds of search if the visitor has asked for the complete result."""


async def parts(visitor: Visitor, search: Search, wait: float) -> tuple[Search, list[Found], str | None]:
    """The next part of the result. Who may not list the whole bucket searches in the shared folder."""
    after = visitor.query.get("after", "")
    try:
        return search, *await search.parts(visitor.client, after, wait)
    except ClientError as error:
        if error.status != 403 or search.only or not search.folder:
            raise
    own = await own_folders(visitor.client, search.bucket, search.folder)
    if root := next(filter(None, own.parents if own else ()), None):
        with suppress_error(403):
            shared = replace(search, root=root)
            return shared, *await shared.parts(visitor.client, after, wait)
    search = replace(search, only=True)
    return search, *await search.parts(visitor.client, after, wait)


async def _shown(visitor: Visitor, search: Search, found: list[Found]) -> list[Found]:
    if not await hides_system_files(visitor):
        return found
    start = len(search.folder) if search.only else 0
    return [each for each in found if not is_system_file(each.key[start:])]


async def show(visitor: Visitor) -> Response:
    """The search of the URL. A script gets the next part of the result as rows of the table."""
    query = visitor.query
    search = Search.of(visitor.bucket, query)
    if visitor.wants_data():
        # Each answer to a sorted search can have many objects that later answers replace, so they are joined.
        search, found, following = await parts(visitor, search, WAIT if search.by else 0)
        shown = await _shown(visitor, search, found)
        rows = render("folders/found_rows.html", bucket=search.bucket, found=shown)
        return JSONResponse({"rows": rows, "after": following, "hidden": len(found) - len(shown)})
    search, found, following = await parts(visitor, search, LONG_WAIT if "all" in query else WAIT)
    shown = await _shown(visitor, search, found)
    allowed = await allowed_actions(visitor.client, search.bucket, search.folder)
    return await visitor.page(
        "folders/search.html",
        bucket=search.bucket,
        prefix="",
        parents=parents(search.folder),
        search=search,
        found=shown,
        hidden=len(found) - len(shown),
        after=following,
        permissions=allowed,
        deletion_path=deletion_path(await versioning(visitor.client, search.bucket, search.folder), allowed),
    )


routes = [screen("/buckets/{bucket}/search", show)]
