"""Tests whether a service lists names in order, with a few private objects.

Clients compare two listings entry by entry, so ``sync --delete`` deletes an object that is listed late.
Services that keep a tree of folders list ``a/x`` before ``a.csv``, because ``a`` comes before ``a.csv``.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
import shlex
from urllib.parse import urlsplit

from bleepstore.storage._cloud_bucket import CloudBucket
from bleepstore.storage.backend import StorageFault, Unsupported

NAMES = ["B", "a.csv", "a/x", "a0"]
"""They are ASCII, for which the orders of UTF-8 and UTF-16 agree."""
NAMES_BY_FOLDER = ["B", "a.csv", "a/", "a0"]
MAX_PAGES = 100

log = logging.getLogger("bleepstore")


async def check_order(cloud: CloudBucket, url: str) -> None:
    """Refuse a service that does not list in order. ``url`` is the served place. Raises StorageFault."""
    disorder = await _find_disorder(cloud)
    if disorder is None:
        return
    # Without the slash, an import from s3:// would also copy the folders whose names begin alike.
    command = f"bleepstore import DIR {shlex.quote(f'{url}/' if cloud.prefix else url)}"
    if url.startswith("s3://"):
        scheme = urlsplit(cloud.endpoint()).scheme
        command += f" --endpoint {scheme}://{await cloud.service()}"
    raise Unsupported(
        f"{url}: cannot be served in place, because the service does not list keys in order, and clients "
        f"such as `sync --delete` would delete objects: {disorder}. An import needs no order: to copy the "
        f"objects into a local store, run `{command}` with a new DIR and without this configuration"
    )


async def _find_disorder(cloud: CloudBucket) -> str | None:
    """Describe a listing that is not in order, if there is one. Raises StorageFault."""
    folder = f"{cloud.test_folder}{secrets.token_hex(16)}/"  # other processes may test at the same time
    try:
        for name in NAMES:
            await cloud.calls.run(cloud.place, cloud.write_test_object, folder + name)
        for expected, by_folder in ((NAMES, False), (NAMES_BY_FOLDER, True)):
            listed = await _list(cloud, folder, by_folder=by_folder)
            if listed != expected:
                return f"it listed [{', '.join(listed)}] instead of [{', '.join(expected)}]"
        return None
    finally:
        await asyncio.gather(*(_delete(cloud, folder + name) for name in NAMES))


async def _list(cloud: CloudBucket, folder: str, *, by_folder: bool) -> list[str]:
    # A reply has objects and folders in two lists, so only the end of a page shows which came first.
    size = 2 if by_folder else 1000
    names: list[str] = []
    marker = None
    for _ in range(MAX_PAGES):
        page = await cloud.read_page(folder, "", marker, size, by_folder=by_folder)
        objects = [name for name, _ in page.objects]
        names += sorted([*objects, *page.folders]) if page.folders else objects
        marker = page.marker
        if marker is None or len(names) > len(NAMES):
            break
    return [name.removeprefix(folder) for name in names]


async def _delete(cloud: CloudBucket, name: str) -> None:
    try:
        await cloud.calls.run(name, cloud.delete_test_object, name)
    except StorageFault as fault:
        log.warning("cannot delete a test object now, upkeep will retry: %s", fault)
