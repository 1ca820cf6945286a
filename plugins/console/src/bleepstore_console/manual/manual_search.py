"""The page that searches the manual."""

from __future__ import annotations

import asyncio
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from functools import cache

from bleepstore.client import ClientError
from starlette.responses import Response

from bleepstore_console.manual.manual_pages import files, show_index
from bleepstore_console.manual.search_index import MAX_RESULTS, Results, SearchIndex
from bleepstore_console.visitor import Visitor, screen

MAX_LENGTH = 200
"""Maximum number of characters in a search."""

# Searches have their own thread. While the first one builds the index, the others would block the
# threads that the server needs for its disks.
_executor = ThreadPoolExecutor(max_workers=1, thread_name_prefix="manual-search")


async def show(visitor: Visitor) -> Response:
    text = visitor.query.get("text", "").strip()
    if not text:
        return await show_index(visitor)
    if len(text) > MAX_LENGTH:
        raise ClientError(400, "InvalidArgument", f"A search can have at most {MAX_LENGTH} characters.")
    results = await asyncio.get_running_loop().run_in_executor(_executor, _search, text)
    is_truncated = len(results.with_all_words) == MAX_RESULTS
    return await visitor.page("manual/results.html", text=text, results=results, is_truncated=is_truncated)


def _search(text: str) -> Results:
    return _index().search(text)


@cache
def _index() -> SearchIndex:
    """Build the index at the first search, so that an idle server needs no memory for it."""
    try:
        return SearchIndex(name for name in sorted(files()) if name.endswith(".md"))
    except sqlite3.OperationalError as error:
        message = f"The search needs a Python whose SQLite has the FTS5 extension: {error}."
        raise ClientError(501, "NotImplemented", message) from error


routes = [screen("/manual/search", show)]
