"""What a move of many objects would cause, so that a client can refuse it or warn before the first one.

The checks change nothing, and one call removes the folders that a move has emptied. All leave out the objects
and folders that the caller may not move.
"""

from __future__ import annotations

from dataclasses import asdict
from typing import TYPE_CHECKING, cast

from bleepstore.access import AclRight, Decision, Permission, Scope
from bleepstore.admin.bucket_permissions import LIST_BUCKET
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json
from bleepstore.auth.policies.decision import decide_by_policies
from bleepstore.exchange import Access
from bleepstore.metadata import BucketRecord
from bleepstore.objects.name_rules import MAX_KEY_BYTES
from bleepstore.turns import in_turns

from bleepstore_admin.calls.allowed_change_calls import PUT_OBJECT
from bleepstore_admin.calls.own_folder_calls import DELETE_OBJECT

if TYPE_CHECKING:
    from bleepstore.objects.gateway.folder_objects import FolderObjects

LIST_USERS = Permission(action="iam:ListUsers", right=AclRight.SIGNED, on=Scope.SERVICE)
EXISTING = ("skip", "keep", "replace")


async def check_move_quota(call: Call) -> Json:
    """CheckMoveQuota: what a move or copy of ``keys`` from ``source`` adds to the quotas of the bucket."""
    from bleepstore_admin.calls.move_growth import MoveGrowth

    pairs = _pairs(call, "keys")
    is_copy = call.content["copy"]
    existing = call.content["existing"]
    if not isinstance(is_copy, bool) or existing not in EXISTING:
        raise AdminError(
            "InvalidArgument", "copy must be true or false, and existing must be skip, keep or replace."
        )
    source, target = await _other_bucket(call, "source"), await call.bucket()
    growth = MoveGrowth(call.exchange, source, target, is_copy=is_copy, existing=existing)
    is_limited = await growth.read_quotas()
    async for old, new in in_turns(pairs if is_limited else ()):
        await growth.add(old, new)
    # The error QuotaExceeded shows the same numbers to all who may write.
    quotas = [asdict(quota) for quota in growth.quotas.values()] if growth.may_write else []
    return {"limited": is_limited, "quotas": quotas, "taken": growth.taken}


async def check_move_rights(call: Call) -> Json:
    """CheckMoveRights: who loses or gains access if ``folders`` of the bucket move to ``destination``."""
    from bleepstore.auth.policies.moved_permissions import changed_permissions

    pairs = _pairs(call, "folders")
    prefix = call.query.get("prefix", "")
    if not all(old.startswith(prefix) for old, _ in pairs):
        raise AdminError("InvalidArgument", "All folders must begin with prefix.")
    source, target = await call.bucket(), await _other_bucket(call, "destination")
    movable = [
        (old, new)
        async for old, new in in_turns(pairs)
        if await call.may(DELETE_OBJECT, source, old)
        and (source.id == target.id or await _may_use(call, target, new))
    ]
    changes, has_names = (
        await changed_permissions(call.exchange, source, target, movable),
        await _lists_users(call),
    )
    return {
        name: {
            "everyone": group.everyone,
            "users": bool(group.names),
            "names": group.names if has_names else [],
        }
        for name, group in changes._asdict().items()
    }


async def check_move_files(call: Call) -> Json:
    """CheckMoveFiles: whether the objects are files, and which of ``keys`` would expire if moved."""
    pairs = _pairs(call, "keys")
    objects = call.services.objects
    reply = {"serves_folder": objects.is_watched, "renames": objects.renames}
    if not pairs or not objects.is_watched:
        return {**reply, "expirations": []}
    from bleepstore_admin.calls.move_expirations import expirations

    source, target = await _other_bucket(call, "source"), await _other_bucket(call, "destination")
    return {**reply, "expirations": await expirations(call, source, target, pairs)}


async def remove_empty_folders(call: Call) -> Json:
    """RemoveEmptyFolders: in a served folder, after ``prefix`` was moved to ``to`` in ``destination``."""
    old = call.query.get("prefix", "")
    new = call.content["to"]
    if not (_is_name(old) and old.endswith("/") and _is_name(new) and new[-1:] in ("", "/")):
        raise AdminError("InvalidArgument", "prefix and to must end with a slash. Only to can be empty.")
    source, target = await call.bucket(), await _other_bucket(call, "destination")
    if not (call.services.objects.is_watched and call.services.objects.renames):
        return {"remaining": []}

    objects = cast("FolderObjects", call.services.objects)

    async def allows(rest: str) -> bool:
        return (
            await call.may(DELETE_OBJECT, source, old + rest)
            and await call.may(PUT_OBJECT, target, new + rest)
            and await objects.reserve_folders(target, new + rest)
        )

    moved_to = f"{target.name}/{new}"
    remaining = await objects.folder.remove_empty_folders(f"{source.name}/{old}", allows, moved_to)
    return {"remaining": list(remaining)}


async def _may_use(call: Call, bucket: BucketRecord, folder: str) -> bool:
    may_list = await call.may(LIST_BUCKET, bucket, None, {"s3:prefix": folder})
    return may_list or await call.may(PUT_OBJECT, bucket, folder)


async def _lists_users(call: Call) -> bool:
    """Whether IAM would answer the caller's ListUsers."""
    identity = call.identity
    if identity.account is None or not identity.account.is_administrator:
        return False
    access = Access(identity=identity, permission=LIST_USERS, exchange=call.exchange)
    return await decide_by_policies(access, f"arn:aws:iam::{identity.account.number}:*") is Decision.ALLOW


async def _other_bucket(call: Call, member: str) -> BucketRecord:
    name = call.content[member]
    if not _is_name(name):
        raise AdminError("InvalidArgument", f"{member} must be a bucket name.")
    bucket = await call.services.metadata.bucket(name)
    if bucket is None:
        raise AdminError("NoSuchBucket")
    return bucket


def _pairs(call: Call, member: str) -> list[tuple[str, str]]:
    pairs = call.content[member]
    if not isinstance(pairs, list) or not all(
        isinstance(pair, list) and len(pair) == 2 and all(map(_is_name, pair)) for pair in pairs
    ):
        message = f"{member} must be pairs of an old and a new name, each of at most {MAX_KEY_BYTES} bytes."
        raise AdminError("InvalidArgument", message)
    return [(old, new) for old, new in pairs]


def _is_name(value: object) -> bool:
    try:
        return isinstance(value, str) and len(value.encode()) <= MAX_KEY_BYTES
    except UnicodeEncodeError:
        return False


CALLS = (
    CallSpec(
        name="CheckMoveQuota",
        method="POST",
        path="/buckets/{bucket}/move-quota",
        handler=check_move_quota,
        query=("prefix",),
        content=("source", "keys", "copy", "existing"),
        permission=LIST_BUCKET,
        alternative=PUT_OBJECT,
    ),
    CallSpec(
        name="CheckMoveRights",
        method="POST",
        path="/buckets/{bucket}/move-rights",
        handler=check_move_rights,
        query=("prefix",),
        content=("destination", "folders"),
        permission=LIST_BUCKET,
    ),
    CallSpec(
        name="CheckMoveFiles",
        method="POST",
        path="/move-files",
        handler=check_move_files,
        content=("source", "destination", "keys"),
        for_everybody=True,
    ),
    CallSpec(
        name="RemoveEmptyFolders",
        method="POST",
        path="/buckets/{bucket}/remove-empty-folders",
        handler=remove_empty_folders,
        query=("prefix",),
        content=("destination", "to"),
        permission=LIST_BUCKET,
    ),
)
