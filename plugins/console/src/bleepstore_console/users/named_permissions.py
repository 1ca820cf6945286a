"""Permissions such as ``read-only`` for a bucket or a folder: as a policy, and read back from a policy."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

from bleepstore.client import Client, ClientError
from bleepstore.client.rights import MissingFolder, bucket_and_folder, missing_folder, rights_in, statements

from bleepstore_console.allowance import gather

MAX_CHECKED = 20
"""Folders of one page."""


class NamedPermissions(NamedTuple):
    name: str
    place: str = ""
    """``BUCKET`` or ``BUCKET/FOLDER/``; empty for all buckets."""

    @property
    def bucket(self) -> str:
        return self.place.partition("/")[0]

    def __str__(self) -> str:
        return f"{self.name} in {self.place or 'all buckets'}"

    def policy(self) -> str:
        """A document that allows these permissions. Raises ValueError for an invalid name or place."""
        return json.dumps({"Version": "2012-10-17", "Statement": statements(self.name, self.place)})


def permissions_of_policy(document: str) -> tuple[NamedPermissions, ...]:
    """The permissions of which a document consists; none if it has any other statement."""
    return tuple(NamedPermissions(*text.split(":", 1)) for text in rights_in(document) or ())


async def missing_buckets(client: Client, permissions: Iterable[NamedPermissions]) -> list[str]:
    """The buckets of these permissions that do not exist."""
    missing = []
    for bucket in sorted({each.bucket for each in permissions if each.bucket}):
        try:
            await client.document("HEAD", f"/{bucket}")
        except ClientError as error:
            if error.status == 404:
                missing.append(bucket)
    return missing


async def missing_folders(
    client: Client, permissions: Iterable[NamedPermissions]
) -> dict[str, MissingFolder]:
    """The folders of these permissions in which no object is, by their place."""
    places = list(dict.fromkeys(each.place for each in permissions if "/" in each.place))[:MAX_CHECKED]
    results = await gather(*(missing_folder(client, *bucket_and_folder(place)) for place in places))
    return {place: missing for place, missing in zip(places, results, strict=True) if missing}
