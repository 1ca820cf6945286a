"""The admin calls that compare a bucket with its targets, and queue the differences again."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from contextlib import aclosing
from dataclasses import asdict

from bleepstore.admin.bucket_permissions import LIST_VERSIONS
from bleepstore.admin_calls import AdminError, Call, Json
from bleepstore.client import ClientError
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.replication import REPLICATION, TargetState
from bleepstore.metadata.replication_commands import QueueVersions
from bleepstore.metadata.replication_rules import Rules, read_rules

from bleepstore_features.replication import failures
from bleepstore_features.replication.admin_calls import is_administrator, public_error
from bleepstore_features.replication.comparison.copy import CopyCheck
from bleepstore_features.replication.comparison.findings import Finding, Results
from bleepstore_features.replication.comparison.merge import CheckRequest, Cursor, Merge
from bleepstore_features.replication.destination import open_destination, stamp_for
from bleepstore_features.replication.settings import replication_settings

QUEUED_VERSIONS = 200
"""Versions per command of a repair. Writes of clients wait for it, for a few milliseconds."""

log = logging.getLogger("bleepstore.replication")


async def check(call: Call) -> Json:
    """CheckReplication: compare the next versions of a bucket with their copies."""
    return await _page(call, repair=False)


async def repair(call: Call) -> Json:
    """RepairReplication: the same, and queue the versions that a target lacks or has in another state."""
    return await _page(call, repair=True)


async def _require_listing(call: Call, bucket: BucketRecord) -> None:
    """Check that the caller may list the versions below the prefix. Raises AdminError AccessDenied."""
    if not await call.may(LIST_VERSIONS, bucket, None, facts={"s3:prefix": call.query.get("prefix")}):
        raise AdminError("AccessDenied", f"The check needs {LIST_VERSIONS.action} for {bucket.name}.")


async def _page(call: Call, *, repair: bool) -> Json:
    """The reply to one call. It is about one target. Raises AdminError."""
    services = call.services
    bucket = await call.bucket()
    await _require_listing(call, bucket)
    deep = _flag(call, "deep")
    replicas = _flag(call, "replicas")
    target_only = _flag(call, "target_only")
    if services.metadata.replication is None:
        raise AdminError("NotImplemented", "This server does not replicate buckets.")
    request = CheckRequest(call.query.get("prefix", ""), deep, replicas, target_only)
    shown = str if await is_administrator(call) else public_error

    rules, targets = await _targets(services, bucket, call.query.get("target"))
    names = sorted(targets)
    after = call.query.get("after")
    cursor = Cursor.load(after) if after else Cursor(target=names[0])
    if cursor.target not in targets:
        raise AdminError("Conflict", f"The rules of {bucket.name} have changed. Run the check again.")
    target = targets[cursor.target]

    results = Results()
    error = None
    if not cursor.started:
        cursor.started = services.clock()
        cursor.was_walking = target.walked is not None
    try:
        async with aclosing(await open_destination(services, bucket, target.target)) as destination:
            await _authorize_target(call, target)
            await destination.probe()
            copies = CopyCheck(services, destination, target, deep=deep)
            has_more = await Merge(request, rules, copies, cursor, results).run()
    except ClientError as fault:
        has_more = False
        error = shown(failures.message(fault))

    if repair:
        queued = await queue_again(services, target, results.findings)
        if queued:
            text = "%s requeued %d versions of %s for replication target %s"
            log.info(text, call.caller, queued, target.bucket_name, target.target)

    later_names = [name for name in names if name > cursor.target]
    if has_more:
        following = cursor.dump()
    elif later_names:
        following = Cursor(target=later_names[0]).dump()
    else:
        following = None
    return {
        "target": target.target,
        "findings": [_json(finding, shown, repair=repair) for finding in results.findings],
        "counts": asdict(results.counts),
        "exclusions": dict(results.exclusions),
        "error": error,
        "after": following,
    }


def _flag(call: Call, name: str) -> bool:
    return call.number(name, 0, minimum=0, maximum=1) == 1


async def _targets(
    services: Services, bucket: BucketRecord, name: str | None
) -> tuple[Rules, dict[str, TargetState]]:
    """The rules of the bucket and the requested targets. Raises AdminError if there is no such target."""
    reads = services.metadata.replication
    assert reads is not None
    document = await services.metadata.bucket_document(bucket.id, REPLICATION)
    targets = {state.target: state for state in await reads.targets(bucket.id)}
    if document is None or not targets:
        message = f"{bucket.name} has no enabled replication rule, so there is nothing to compare it with."
        raise AdminError("ReplicationConfigurationNotFoundError", message)
    if name is not None:
        if name not in targets:
            message = f"No enabled rule of {bucket.name} has this target. Its targets: {', '.join(targets)}."
            raise AdminError("NoSuchTarget", message)
        targets = {name: targets[name]}
    return read_rules(document), targets


async def _authorize_target(call: Call, target: TargetState) -> None:
    """Check that the caller may list a target on this server.

    The server lists its own buckets with its own permissions, and the target can have another owner.
    """
    is_remote = target.target in replication_settings(call.services.settings).targets
    if is_remote:
        return
    bucket = await call.services.metadata.bucket(target.target)
    if bucket is not None:
        await _require_listing(call, bucket)


async def queue_again(services: Services, target: TargetState, findings: Sequence[Finding]) -> int:
    """Queue the work that repairs the findings. Returns the number of versions."""
    versions = sorted((finding.key, finding.seq, finding.work) for finding in findings if finding.work)
    for start in range(0, len(versions), QUEUED_VERSIONS):
        page = tuple(versions[start : start + QUEUED_VERSIONS])
        await services.metadata.apply(QueueVersions(**stamp_for(services, target), versions=page))
    return len(versions)


def _json(finding: Finding, shown: Callable[[str], str], *, repair: bool) -> Json:
    return {
        "kind": finding.kind,
        "key": finding.key,
        "version": finding.version,
        "delete_marker": finding.marker,
        "detail": finding.detail or shown(finding.error),
        "queued": repair and finding.work != 0,
        "not_repairable": finding.obstacle or None,
    }
