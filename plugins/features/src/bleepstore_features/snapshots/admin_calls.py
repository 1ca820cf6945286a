"""The admin calls for snapshots and forks. They need permissions for the bucket, and no administrator."""

from __future__ import annotations

import logging

from bleepstore.admin.bucket_permissions import (
    CREATE_SNAPSHOT,
    DELETE_SNAPSHOT,
    LIST_BUCKET,
    READ_SNAPSHOT,
    authorize_snapshots,
)
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.auth.policies.decision import implied_request
from bleepstore.auth.regions import location_of
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.bucket_copies import BucketCopy
from bleepstore.objects.name_rules import check_bucket_name
from bleepstore.s3.bucket import namespace

from bleepstore_features.snapshots import copies, permissions

SECONDS = 2.0
"""A call copies or releases rows for this long. A background task does the rest."""
NAMED = 5
"""The maximum number of statements or users in a warning."""

log = logging.getLogger("bleepstore.admin")


async def list_snapshots(call: Call) -> Json:
    """ListSnapshots: all snapshots of a bucket, the oldest first."""
    bucket = await _bucket(call)
    snapshots = await copies.copy_reads(call.services).snapshots(bucket)
    return {"snapshots": [await _snapshot(call, snapshot) for snapshot in snapshots]}


async def add_snapshot(call: Call) -> Json:
    """AddSnapshot: take a snapshot. Without a ``name``, its version is its name."""
    bucket, name = await _bucket(call), call.content.get("name")
    if name is not None and not (isinstance(name, str) and copies.is_snapshot_name(name)):
        raise AdminError("InvalidArgument", copies.NAME_RULE)
    snapshot = await copies.add_snapshot(call.exchange, bucket, name or "", SECONDS)
    log.info("%s took snapshot %s of %s", call.caller, snapshot.origin.name, bucket.name)
    return await _snapshot(call, snapshot)


async def get_snapshot(call: Call) -> Json:
    """GetSnapshot: one snapshot with the progress of its copy."""
    bucket = await _bucket(call)
    return await _snapshot(call, await copies.find_snapshot(call.services, bucket, call.path["snapshot"]))


async def remove_snapshot(call: Call) -> Json:
    """RemoveSnapshot: delete a snapshot, also an unfinished one."""
    bucket = await _bucket(call)
    snapshot = await copies.find_snapshot(call.services, bucket, call.path["snapshot"])
    await copies.drop(call.exchange, snapshot.bucket, SECONDS)
    log.info("%s removed snapshot %s of %s", call.caller, snapshot.origin.name, bucket.name)
    return {}


async def add_fork(call: Call) -> Json:
    """AddFork: copy the bucket, or its ``snapshot``, to the new bucket ``name``."""
    bucket, name, snapshot = await _bucket(call), call.content["name"], call.content.get("snapshot")
    if not isinstance(name, str) or not isinstance(snapshot, str | None):
        raise AdminError("InvalidArgument", "name must be a string, and snapshot a string or null.")
    check_bucket_name(name)
    x = implied_request(call.exchange, "CreateBucket")
    account = call.identity.account
    assert account is not None
    region = location_of(call.services.settings, bucket)
    if name.endswith(f"-{account.number}-{region}-an"):
        x.headers = {**x.headers, namespace.HEADER: "account-regional"}
    x.bucket_name = name
    documents = await permissions.authorize_fork(x, bucket, name, of_snapshot=snapshot is not None)
    namespace.check_namespace(x, account, region)
    warnings, source = await _warnings(call, bucket, name), bucket
    if snapshot is not None:
        source = (await copies.ready_snapshot(call.services, bucket, snapshot)).bucket
    fork = await copies.add_fork(x, source, name, documents, SECONDS)
    log.info("%s forked %s to %s", call.caller, source.name, name)
    return {**await _fork(call, fork), "warnings": warnings}


async def get_fork(call: Call) -> Json:
    """GetFork: a fork of the bucket or of one of its snapshots, with the progress of its copy."""
    bucket, name = await _bucket(call), call.path["fork"]
    fork = await copies.copy_reads(call.services).fork(name)
    if fork is None or not copies.is_fork_of(fork, bucket):
        raise AdminError("NoSuchBucket", f"{bucket.name} has no fork {name[:100]!r}.")
    return await _fork(call, fork)


async def _bucket(call: Call) -> BucketRecord:
    """The bucket in the path. Later reads see the snapshots and forks that other nodes have made."""
    copies.copy_reads(call.services)
    await call.services.metadata.current()
    bucket = await call.bucket()
    await authorize_snapshots(call.exchange, bucket, None)
    return bucket


async def _snapshot(call: Call, snapshot: BucketCopy) -> Json:
    origin = snapshot.origin
    names = {"name": origin.name, "label": origin.label, "version": origin.version}
    return names | await _progress(call, snapshot)


async def _fork(call: Call, fork: BucketCopy) -> Json:
    origin = fork.origin
    names = {"name": origin.name, "source": origin.source, "snapshot": origin.version or None}
    return names | await _progress(call, fork)


async def _progress(call: Call, copy: BucketCopy) -> Json:
    used = await call.services.metadata.usage(copy.bucket.owner, copy.bucket.id)
    return {
        "created": iso(copy.bucket.created),
        "state": copy.state,
        "objects": used.objects,
        "bytes": used.bytes,
        "remaining": copy.remaining,
    }


async def _warnings(call: Call, source: BucketRecord, fork: str) -> list[str]:
    """The denies that do not follow the objects into the fork. Only the first account gets names of users."""
    from bleepstore.auth.policies.moved_permissions import lost_denies  # the policy language takes 1 MB

    lost, identity, warnings = await lost_denies(call.services, source, fork), call.identity, []
    if lost.of_bucket:
        warnings.append(
            f"The policy of {source.name} has a Deny statement ({_named(lost.of_bucket)}), but {fork} has no "
            f"policy. To protect the copied objects in the same way, put a policy on {fork}."
        )
    if lost.callers:
        is_first = identity.account is not None and identity.account.is_administrator
        knows_names = is_first and identity.user is None and not identity.limits
        warnings.append(
            f"The policies of {_named(lost.callers) if knows_names else 'some users'} have a Deny statement "
            f"for {source.name} that does not cover {fork}. If it should, add {fork} to the statement."
        )
    return warnings


def _named(names: list[str]) -> str:
    return ", ".join(names[:NAMED]) + (f" and {len(names) - NAMED:,} more" if names[NAMED:] else "")


_SNAPSHOTS = "/buckets/{bucket}/snapshots"
_FORKS = "/buckets/{bucket}/forks"
CALLS = (
    CallSpec(
        name="ListSnapshots",
        method="GET",
        path=_SNAPSHOTS,
        handler=list_snapshots,
        permission=READ_SNAPSHOT,
    ),
    CallSpec(
        name="AddSnapshot",
        method="POST",
        path=_SNAPSHOTS,
        handler=add_snapshot,
        optional=("name",),
        permission=CREATE_SNAPSHOT,
    ),
    CallSpec(
        name="GetSnapshot",
        method="GET",
        path=_SNAPSHOTS + "/{snapshot}",
        handler=get_snapshot,
        permission=READ_SNAPSHOT,
    ),
    CallSpec(
        name="RemoveSnapshot",
        method="DELETE",
        path=_SNAPSHOTS + "/{snapshot}",
        handler=remove_snapshot,
        permission=DELETE_SNAPSHOT,
    ),
    CallSpec(
        name="AddFork",
        method="POST",
        path=_FORKS,
        handler=add_fork,
        content=("name",),
        optional=("snapshot",),
        permission=LIST_BUCKET,
    ),
    CallSpec(name="GetFork", method="GET", path=_FORKS + "/{fork}", handler=get_fork, permission=LIST_BUCKET),
)
