"""Brings deleted objects back, as long as the bucket keeps them, by removing their delete markers."""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Sequence
from typing import NamedTuple, cast

from bleepstore.client import Client, ClientError

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import pages_of_keys, suppress_error
from bleepstore_console.permissions import allowed_actions, permissions_reply
from bleepstore_console.signing_in.sessions import Session
from bleepstore_console.visitor import FIELD_MEMORY, Visitor

AT_ONCE = 20
UNKNOWN = "Unknown"
SAMPLED_VERSIONS = 100
MAX_SMALL_DELETION = 200
"""Keys. In all sessions of a person, only one larger deletion is remembered."""
MAX_DELETIONS = 4
"""Maximum number of deletions that a session remembers."""
DELETIONS = "deletions"
"""Name of the session's note with a list of :class:`Deletion`, the oldest first."""
LATEST = "1"
"""This id stands for the last deletion in the bucket."""


class Deletion(NamedTuple):
    """The objects that a person has just deleted, and can bring back."""

    id: str
    bucket: str
    keys: Sequence[str]


class _Marker(NamedTuple):
    key: str
    version: str
    hides_content: bool
    """False if the version below it has been removed, or is another delete marker."""


async def versioning(client: Client, bucket: str, prefix: str) -> str:
    """The versioning state of a bucket.

    It is ``Enabled``, ``Suspended``, ``UNKNOWN`` if the visitor may not know, or empty without versions.
    """
    try:
        root = await client.document("GET", f"/{bucket}", {"versioning": ""})
    except ClientError as error:
        if error.status < 500:
            return await _versioning_of_folder(client, bucket, prefix) if error.status == 403 else ""
        raise
    return root.findtext("{*}Status") or ""


async def _versioning_of_folder(client: Client, bucket: str, prefix: str) -> str:
    """The versioning state, which BleepStore reveals to a user who may delete objects in the folder."""
    try:
        return (await permissions_reply(client, bucket, prefix)).get("versioning", UNKNOWN) or ""
    except ClientError:
        return UNKNOWN


async def has_history(client: Client, bucket: str, prefix: str, state: str) -> bool:
    """Whether to offer the deleted objects and versions of a folder. ``state``: see :func:`versioning`."""
    if state != UNKNOWN:
        return state != ""
    with suppress_error(403, 501):
        page = await client.list_versions(bucket, prefix=prefix, limit=SAMPLED_VERSIONS)
        return any(each.version not in (None, "null") for each in page.objects)
    return False


def deletion_path(state: str, allowed: frozenset[str]) -> str:
    """Where a page sends the objects that are to be deleted. ``state``: see :func:`versioning`.

    If they could not be restored, the visitor is asked first.
    """
    can_restore = state == "Enabled" and "s3:DeleteObjectVersion" in allowed
    return "delete" if can_restore else "ask-before-deletion"


async def remember_deletion(visitor: Visitor, bucket: str, keys: Sequence[str]) -> str | None:
    """Remember deleted keys in the session.

    Returns the id for an undo, or ``None`` if the visitor cannot bring the objects back.
    """
    if not keys or not await _can_restore(visitor.client, bucket, keys[0]):
        return None
    if len(keys) > MAX_SMALL_DELETION:
        for session in visitor.session.person.sessions.values():
            known = _deletions(session)
            known[:] = [each for each in known if len(each.keys) <= MAX_SMALL_DELETION]
    known = _deletions(visitor.session)
    known.append(Deletion(secrets.token_urlsafe(12), bucket, keys))
    del known[:-MAX_DELETIONS]
    return known[-1].id


async def _can_restore(client: Client, bucket: str, key: str) -> bool:
    try:
        marker = await _marker(client, bucket, key)
    except ClientError:  # the visitor may not list versions
        return False
    # While versioning is suspended, the marker "null" replaces the version "null".
    if marker is None or marker.version == "null":
        return False
    return "s3:DeleteObjectVersion" in await allowed_actions(client, bucket, key)


def take_deletion(visitor: Visitor, bucket: str, deletion_id: str) -> Sequence[str]:
    """The keys of a remembered deletion, which is then forgotten. Each tab can show an Undo of its own."""
    known = _deletions(visitor.session)
    for deletion in reversed(known):
        if deletion.bucket == bucket and deletion_id in (deletion.id, LATEST):
            known.remove(deletion)
            return deletion.keys
    return ()


def _deletions(session: Session) -> list[Deletion]:
    return cast("list[Deletion]", session.notes.setdefault(DELETIONS, []))


async def keys_below(visitor: Visitor, bucket: str, folders: Iterable[str], maximum: int) -> list[str]:
    """The keys of all objects in these folders. Raises ClientError if there are too many."""
    keys: list[str] = []
    for folder in folders:
        async for page in pages_of_keys(visitor.client, bucket, folder):
            visitor.memory.reserve(sum(len(key) + FIELD_MEMORY for key in page))
            keys += page
            if len(keys) > maximum:
                raise too_many_objects(maximum)
    return keys


def too_many_objects(maximum: int) -> ClientError:
    message = f"Nothing was deleted, because more than {maximum:,} objects are in the selected folders."
    return ClientError(400, "TooManyObjects", message)


async def undelete(client: Client, bucket: str, keys: Sequence[str]) -> int:
    """Remove the delete markers of these keys, and return the number of restored objects.

    Objects that exist again stay as they are.
    """
    restored = 0
    for at in range(0, len(keys), AT_ONCE):
        group = keys[at : at + AT_ONCE]
        markers = await gather(*(_marker(client, bucket, key) for key in group))
        versions = [(marker.key, marker.version) for marker in markers if marker]
        for failure in await client.delete_objects(bucket, versions):
            raise ClientError(403, failure.code, f"{failure.key} was not restored: {failure.message}")
        restored += sum(marker.hides_content for marker in markers if marker)
    return restored


async def _marker(client: Client, bucket: str, key: str) -> _Marker | None:
    """The delete marker that hides an object; ``None`` if it is not deleted."""
    page = await client.list_versions(bucket, prefix=key, limit=2)
    versions = [version for version in page.objects if version.key == key]
    latest = next((version for version in versions if version.is_latest), None)
    if latest is None or not latest.is_delete_marker:
        return None
    hides_content = any(not version.is_delete_marker for version in versions)
    return _Marker(key, latest.version or "null", hides_content)
