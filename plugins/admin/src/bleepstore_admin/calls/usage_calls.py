"""The usage and the quotas of buckets and accounts."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Any

from bleepstore.access import Account
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.auth.policies.public_buckets import is_public
from bleepstore.metadata import BucketRecord, Usage
from bleepstore.metadata._served_bucket import NO_QUOTAS
from bleepstore.metadata.commands import SetQuota
from bleepstore.metadata.hidden_buckets import SnapshotUsage, snapshots_by_bucket, snapshots_by_owner
from bleepstore.turns import in_turns

log = logging.getLogger("bleepstore.admin")

PAGE = 1000
LARGEST = 2**62
"""The largest quota, well below the largest integer of SQLite."""
USAGE = ("objects", "bytes", "parts", "part_bytes", "max_objects", "max_bytes")
QUOTA = ("max_bytes", "max_objects")


async def list_buckets(call: Call) -> Json:
    """ListBuckets: the buckets of all accounts, by name."""
    metadata = call.services.metadata
    limit = call.number("limit", PAGE, maximum=PAGE)
    page = await metadata.all_buckets(after=call.query.get("after", ""), limit=limit)
    buckets = [bucket for bucket in page.entries if isinstance(bucket, BucketRecord)]
    used, snapshots = (
        await metadata.usages(buckets),
        await snapshots_by_bucket(call.services.metadata, buckets),
    )
    pairs = zip(buckets, used, strict=True)
    descriptions = [
        await _bucket(call, bucket, usage, snapshots[bucket.name]) async for bucket, usage in in_turns(pairs)
    ]
    return {"buckets": descriptions, "after": buckets[-1].name if page.truncated else None}


async def get_bucket(call: Call) -> Json:
    bucket = await call.bucket()
    used = await call.services.metadata.usage(bucket.owner, bucket.id)
    snapshots = await snapshots_by_bucket(call.services.metadata, [bucket])
    return await _bucket(call, bucket, used, snapshots[bucket.name])


async def list_accounts(call: Call) -> Json:
    """ListAccounts: the first account and those of auth.users. Data of IAM users belongs to the first one."""
    metadata, snapshots = call.services.metadata, await snapshots_by_owner(call.services.metadata)
    accounts = [
        _account(call, key, account, await metadata.usage(account.id), snapshots[account.id])
        for key, account in configured_accounts(call)
    ]
    return {"accounts": accounts}


async def set_bucket_quota(call: Call) -> Json:
    bucket = await call.bucket()
    await _set_quota(call, f"bucket {bucket.name}", bucket.owner, bucket.id)
    return await get_bucket(call)


async def set_account_quota(call: Call) -> Json:
    """SetAccountQuota: the quota for all buckets of an account together."""
    wanted = call.path["account"]
    found = next(((key, one) for key, one in configured_accounts(call) if wanted in (key, one.id)), None)
    if found is None:
        raise AdminError("NoSuchAccount")
    await _set_quota(call, f"account {found[0]}", found[1].id)
    owner, snapshots = found[1].id, await snapshots_by_owner(call.services.metadata)
    return _account(call, *found, await call.services.metadata.usage(owner), snapshots[owner])


async def _set_quota(call: Call, of: str, owner: str, bucket: int = 0) -> None:
    """Check and store the quota in the body. Raises AdminError InvalidArgument, NotImplemented."""
    for name, value in call.content.items():
        if value is not None and (type(value) is not int or not 0 <= value <= LARGEST):
            raise AdminError("InvalidArgument", f"{name} must be null or a whole number up to {LARGEST}.")
    services = call.services
    if services.objects._lists_cloud:
        # One limit of an existing quota can be removed while the other stays.
        stored = await services.metadata.usage(owner, bucket)
        if any(value not in (None, getattr(stored, name)) for name, value in call.content.items()):
            raise AdminError("NotImplemented", f"The quota was not set: {NO_QUOTAS}.")
    holder: dict[str, Any] = {"bucket": bucket} if bucket else {"owner": owner}
    await services.metadata.apply(SetQuota(**services.stamp(), **holder, **call.content))
    log.info("%s set the quota of %s: %s", call.caller, of, call.content)


def configured_accounts(call: Call) -> Iterator[tuple[str, Account]]:
    """All accounts with their access keys."""
    auth = call.services.settings.auth
    for key in (auth.access_key, *(user.access_key for user in auth.users)):
        credentials = call.services.accounts.credentials(key)
        if credentials is not None:
            yield key, credentials[0]


async def _bucket(call: Call, bucket: BucketRecord, used: Usage, snapshots: SnapshotUsage) -> Json:
    return {
        "name": bucket.name,
        "owner": bucket.owner,
        "created": iso(bucket.created),
        "public": await is_public(call.services, bucket),
        **_usage(call, used, snapshots),
    }


def _account(call: Call, access_key: str, account: Account, used: Usage, snapshots: SnapshotUsage) -> Json:
    return {
        "access_key": access_key,
        "id": account.id,
        "name": account.display_name,
        **_usage(call, used, snapshots),
    }


def _usage(call: Call, used: Usage, snapshots: SnapshotUsage) -> Json:
    usage = {name: getattr(used, name) for name in USAGE} | vars(snapshots)
    if call.services.objects._lists_cloud:  # only some objects of a served bucket have a row
        usage |= {"objects": None, "bytes": None}
    return usage


CALLS = (
    CallSpec(
        name="ListBuckets", method="GET", path="/buckets", handler=list_buckets, query=("after", "limit")
    ),
    CallSpec(name="GetBucket", method="GET", path="/buckets/{bucket}", handler=get_bucket),
    CallSpec(name="ListAccounts", method="GET", path="/accounts", handler=list_accounts),
    CallSpec(
        name="SetBucketQuota",
        method="PUT",
        path="/buckets/{bucket}/quota",
        handler=set_bucket_quota,
        content=QUOTA,
    ),
    CallSpec(
        name="SetAccountQuota",
        method="PUT",
        path="/accounts/{account}/quota",
        handler=set_account_quota,
        content=QUOTA,
    ),
)
