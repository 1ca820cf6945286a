"""The buckets and folders that are shared with a user, who may not be able to list the buckets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from bleepstore.client import Client, OwnFolder, OwnFolders

from bleepstore_console.client_calls import suppress_error

IS_ACCOUNT = "is an account"
"""The note of a session whose key belongs to no user. An account has no policies that could name folders."""


class Shared(NamedTuple):
    """What the frame of a page shows of the visitor's policies."""

    own: OwnFolders = OwnFolders()
    in_bucket: Sequence[OwnFolder] = ()
    """The folders in the bucket of the page that the console can open."""
    listable: Sequence[str] | None = None
    """The prefixes down to the folder of the page that the visitor may list; ``None``: all of them."""

    @property
    def folders(self) -> list[OwnFolder]:
        """The folders that the console can open."""
        return [folder for folder in self.own.folders if can_open(folder)]

    @property
    def root(self) -> str:
        """The outermost folder around that of the page that the visitor may list."""
        return self.listable[0] if self.listable else ""

    def may_open(self, prefix: str) -> bool:
        """Whether the page of this folder, or of a folder above it, would not be refused."""
        if self.listable is None or prefix in self.listable:
            return True
        return any(folder.may_upload and prefix.startswith(folder.prefix) for folder in self.in_bucket)

    def containing(self, bucket: str | None, prefix: str) -> OwnFolder | None:
        """The innermost of :attr:`folders` that contains a folder."""
        around = [one for one in self.folders if one.bucket == bucket and prefix.startswith(one.prefix)]
        return around[-1] if around else None


def can_open(folder: OwnFolder) -> bool:
    return folder.may_list or folder.may_upload


async def own_folders(
    client: Client, bucket: str | None = None, prefix: str | None = None
) -> OwnFolders | None:
    """Ask the server for the visitor's folders.

    Returns ``None`` if the server lacks or refuses the call. Pages work without it.
    """
    with suppress_error(400, 403, 404, 500, 503):
        return await client.own_folders(bucket, prefix)
    return None


async def shared_with(
    client: Client, notes: dict[str, object], bucket: str | None, prefix: str, *, is_listed: bool
) -> Shared:
    """Find the folders that are shared with the visitor.

    ``is_listed`` says that ListBuckets has returned the bucket of the page, so an account owns it.
    """
    own = OwnFolders() if IS_ACCOUNT in notes else await own_folders(client)
    if own is None:
        return Shared()
    if own.user is None:
        notes[IS_ACCOUNT] = True
    if not bucket or (own.user is None and is_listed):
        return Shared(own)
    here = await own_folders(client, bucket, prefix)
    return Shared(own) if here is None else Shared(own, [*filter(can_open, here.folders)], here.parents)
