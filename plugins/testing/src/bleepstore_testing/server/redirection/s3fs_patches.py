"""Keeps s3fs from showing a test the listings of another test or server. Its requests go through botocore.

Authority: https://filesystem-spec.readthedocs.io/en/latest/features.html ("Instance caching" and "Listings
Caching").
"""

from __future__ import annotations

from types import ModuleType
from typing import Any

from bleepstore_testing.server.redirection.patches import Patches
from bleepstore_testing.server.redirection.profiles import default_keys
from bleepstore_testing.server.redirection.route import CURRENT


def patch_s3fs(patches: Patches, s3fs: ModuleType) -> None:
    kind = getattr(s3fs, "S3FileSystem", None)
    if not isinstance(kind, type):
        return
    used: dict[int, Any] = {}
    """The listing caches that were used since the last refresh, by their id."""

    # s3fs does not know the instances that the application holds. So each cache is emptied on its first use.
    def get_listings(files: Any) -> Any:
        listings = vars(files)["dircache"]
        if id(listings) not in used:
            listings.clear()
            used[id(listings)] = listings
        return listings

    def set_listings(files: Any, listings: Any) -> None:
        vars(files)["dircache"] = listings

    def forget_listings() -> None:
        while used:
            _, listings = used.popitem()
            listings.clear()

    for name in ("_s3", "_s3creator"):
        patches.set(kind, name, _attribute_of_tests(name))
    patches.set(kind, "dircache", property(get_listings, set_listings))
    patches.on_refresh(forget_listings)
    patches.on_undo(forget_listings)


def _attribute_of_tests(name: str) -> property:
    """Store a client that an instance creates during a test apart from its own.

    Otherwise a cached instance would keep the endpoint of the test server, and the keys of that test.
    """

    def slot() -> str:
        route = CURRENT.route
        return name if route is None else f"{name} of {default_keys(route).access_key}"

    def get(files: Any) -> Any:
        return vars(files).get(slot()) or vars(files).get(name)

    def keep(files: Any, value: Any) -> None:
        vars(files).setdefault(name, None)
        vars(files)[slot()] = value

    return property(get, keep)
