"""Keeps a folder whose last entries were moved or deleted. In S3 it would disappear with them."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from bleepstore.client import Client, ClientError


def is_parent(prefix: str, entries: Iterable[str]) -> bool:
    """Whether ``prefix`` is a folder, and all these objects and folders are inside it."""
    return prefix.endswith("/") and all(each.startswith(prefix) and each != prefix for each in entries)


async def keep_folder(client: Client, bucket: str, prefix: str) -> None:
    """Write the marker of a folder if it has no objects."""
    with suppress(ClientError):  # the visitor's action has succeeded, also without the permission to write
        if not (await client.list_objects(bucket, prefix=prefix, limit=1)).objects:
            await client.put_object(bucket, prefix, b"", headers={"if-none-match": "*"})
