"""Keeps s3fs from showing a test the listings of another test or server. Its requests go through botocore.

Authority: https://filesystem-spec.readthedocs.io/en/latest/features.html ("Instance caching" and "Listings
Caching").
"""

from __future__ import annotations

from collections import defaultdict
from types import ModuleType
from typing import Any

from bleepstore_testing.server.redirection.patches import Patches
from bleepstore_testing.server.redirection.profiles import Keys, default_keys
from bleepstore_testing.server.redirection.route import CURRENT


class _InstancesOfTests:
    """Replaces the cache of instances, because an instance keeps the endpoint and the keys of its first call.

    Later tests reuse the instances. New ones would be slow, and s3fs warns when it closes old ones.
    """

    def __init__(self) -> None:
        self._caches: dict[Keys | None, dict[str, Any]] = defaultdict(dict)

    def __get__(self, *_: object) -> dict[str, Any]:
        route = CURRENT.route
        return self._caches[None if route is None else default_keys(route)]


_INSTANCES = _InstancesOfTests()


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

    patches.set(kind, "_cache", _INSTANCES)
    patches.set(kind, "dircache", property(get_listings, set_listings))
    patches.on_refresh(forget_listings)
    patches.on_undo(forget_listings)
