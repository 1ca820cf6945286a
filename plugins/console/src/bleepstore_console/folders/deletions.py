"""Brings deleted objects back, as long as the bucket keeps them, by removing their delete markers."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from bleepstore.client import Client, ClientError

from bleepstore_console.allowance import gather
from bleepstore_console.client_calls import pages_of_keys, suppress_error
from bleepstore_console.visitor import FIELD_MEMORY, Visitor

AT_ONCE = 20
UNKNOWN = "Unknown"
SAMPLED_VERSIONS = 100
MAX_SMALL_DELETION = 200
"""Keys. Of all sessions of a person, only one remembers a larger deletion."""
LAST_DELETION = "last_deletion"
"""Name of the session's note with a :class:`Deletion`."""


class Deletion(NamedTuple):
    """The objects that a person has just deleted, and can bring back."""

    bucket: str
    prefix: str
    keys: Sequence[str]


async def versioning(client: Client, bucket: str) -> str:
    """``Enabled``, ``Suspended``, ``UNKNOWN`` if the visitor may not know, or empty without versions."""
    try:
        root = await client.document("GET", f"/{bucket}", {"versioning": ""})
    except ClientError as error:
        if error.status < 500:
            return UNKNOWN if error.status == 403 else ""
        raise
    return root.findtext("{*}Status") or ""


async def has_history(client: Client, bucket: str, prefix: str, state: str) -> bool:
    """Whether to offer the deleted objects and versions of a folder. ``state``: of :func:`versioning`."""
    if state != UNKNOWN:
        return state != ""
    with suppress_error(403, 501):
        page = await client.list_versions(bucket, prefix=prefix, limit=SAMPLED_VERSIONS)
        return any(each.version not in (None, "null") for each in page.objects)
    return False


def deletion_path(state: str) -> str:
    """Where a page sends the objects that are to be deleted. ``state``: of :func:`versioning`.

    If they could not be restored, the visitor is asked first.
    """
    return "delete" if state == "Enabled" else "ask-before-deletion"


async def remember_deletion(visitor: Visitor, bucket: str, prefix: str, keys: Sequence[str]) -> bool:
    """Remember a deletion for an undo. Returns whether the bucket has kept the objects."""
    visitor.session.notes.pop(LAST_DELETION, None)
    try:
        is_kept = bool(keys) and await _marker(visitor.client, bucket, keys[0]) is not None
    except ClientError:  # the visitor may not list versions
        return False
    if not is_kept:
        return False
    if len(keys) > MAX_SMALL_DELETION:
        for session in visitor.session.person.sessions.values():
            last = session.notes.get(LAST_DELETION)
            if isinstance(last, Deletion) and len(last.keys) > MAX_SMALL_DELETION:
                del session.notes[LAST_DELETION]
    visitor.session.notes[LAST_DELETION] = Deletion(bucket, prefix, keys)
    return True


def take_last_deletion(visitor: Visitor, bucket: str) -> Sequence[str]:
    """The keys of the remembered deletion, which is then forgotten."""
    last = visitor.session.notes.pop(LAST_DELETION, None)
    return last.keys if isinstance(last, Deletion) and last.bucket == bucket else ()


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


async def undelete(client: Client, bucket: str, keys: Sequence[str]) -> None:
    """Remove the delete markers of these keys. Objects that exist again stay as they are."""
    for at in range(0, len(keys), AT_ONCE):
        group = keys[at : at + AT_ONCE]
        markers = await gather(*(_marker(client, bucket, key) for key in group))
        found = [(key, marker) for key, marker in zip(group, markers, strict=True) if marker is not None]
        for failure in await client.delete_objects(bucket, found):
            raise ClientError(403, failure.code, f"{failure.key} was not restored: {failure.message}")


async def _marker(client: Client, bucket: str, key: str) -> str | None:
    """The version id of the delete marker that hides an object; ``None`` if it is not deleted."""
    page = await client.list_versions(bucket, prefix=key, limit=1)
    latest = page.objects[0] if page.objects else None
    if latest is None or latest.key != key or not latest.is_delete_marker:
        return None
    return latest.version
