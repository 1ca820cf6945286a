"""The admin calls of lifecycle rules, and of the setting ``keep_deleted``.

The calls for rules show which objects will be removed, and why others stay. They remove nothing.
To change the setting, the caller needs only the S3 permissions to configure versioning and lifecycle rules.
"""

from __future__ import annotations

import logging
from functools import partial

from bleepstore.access import AclRight, Permission, Scope
from bleepstore.admin_calls import AdminError, Call, CallSpec, Json, iso
from bleepstore.auth.refusal_reasons import refuse_session
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.default_retention import OBJECT_LOCK
from bleepstore.metadata.lifecycle_rules import (
    DAY,
    Due,
    ParsedLifecycleRule,
    Rules,
    Version,
    due,
    matches,
    next_midnight,
)
from bleepstore.metadata.version_ids import VERSIONING
from bleepstore.objects.current_rows import current_row
from bleepstore.objects.name_rules import stored_key
from bleepstore.terminal import counted, format_time
from bleepstore.turns import next_turn
from bleepstore.upkeep.keep_deleted import keep_deleted, kept_days
from bleepstore.upkeep.stored_rules import aged_versions, stored_rules, uploads

PAGE = 10_000
"""Versions that are checked for one reply. The versions of a key are never divided between replies."""
MAX_VERSIONS = 100
"""Versions of one key that are explained, newest first."""
MAX_DAYS = 36_500
SETTING = "/buckets/{bucket}/keep-deleted"
READ = Permission(action="s3:GetLifecycleConfiguration", right=AclRight.OWNER, on=Scope.BUCKET)
CHANGE = Permission(action="s3:PutLifecycleConfiguration", right=AclRight.OWNER, on=Scope.BUCKET)
CHANGE_VERSIONING = Permission(action="s3:PutBucketVersioning", right=AclRight.OWNER, on=Scope.BUCKET)

log = logging.getLogger("bleepstore.admin")


async def list_due(call: Call) -> Json:
    """ListExpirations: objects and uploads that are due at one of the next ``days`` midnights.

    ``disabled=1``: also apply disabled rules, to test a rule before it removes anything.
    """
    from bleepstore_features.shared.rule_pauses import lifecycle_pause  # any admin call imports this module

    bucket = await call.bucket()
    days = call.number("days", 1, maximum=MAX_DAYS)
    rules = await _rules(call, bucket)
    if call.number("disabled", 0, minimum=0, maximum=1):
        rules = Rules(rules.all + rules.disabled, day=rules.day)
    expires_objects = any(rule.days is not None or rule.date is not None for rule in rules.all)
    if expires_objects and call.services.objects._lists_cloud:
        raise AdminError("NotImplemented", "No rule can expire the objects of a served cloud bucket.")
    until = next_midnight(call.services.clock(), rules.day) + (days - 1) * rules.day
    pause = await lifecycle_pause(call.services)
    expirations = list[Json]()
    checked = 0
    last_key = ""
    after = call.query.get("after", "")
    async for row, version in aged_versions(call.services.metadata, bucket, rules, after=after):
        if checked >= PAGE and row.key != last_key:
            return {"due": expirations, "looked_at": checked, "after": last_key, "pause": pause}
        checked += 1
        last_key = row.key
        due = rules.due(version, until)
        if due is not None:
            expirations.append({"key": row.key, "version": row.version, "bytes": row.size, **_due(due)})
    async for upload in uploads(call.services.metadata, bucket):
        due = rules.upload_expiration(upload.key, upload.created)
        if due is not None and due.at <= until:
            expirations.append({"key": upload.key, "version": None, "bytes": 0, **_due(due)})
    return {"due": expirations, "looked_at": checked, "after": None, "pause": pause}


async def explain_object(call: Call) -> Json:
    """ExplainExpiration: the effect of each rule on each version of a key."""
    from bleepstore_features.shared.rule_pauses import lifecycle_pause  # any admin call imports this module

    bucket = await call.bucket()
    key = stored_key(call.services.dialect, call.query.get("key", ""))
    rules = await _rules(call, bucket)
    pause = await lifecycle_pause(call.services)
    explain_rule = partial(explain, is_paused=pause is not None, day=rules.day)
    if key and call.services.objects._lists_cloud:
        await current_row(call.services.objects, bucket, key)  # the object may have no row yet
    versions: list[Json] = []
    everything = Rules([ParsedLifecycleRule("")])
    async for row, version in aged_versions(call.services.metadata, bucket, everything, prefix=key):
        if row.key != key or len(versions) >= MAX_VERSIONS:
            break
        await next_turn()  # explaining a thousand rules takes milliseconds
        due = rules.expiration(version)
        _, record = await call.services.metadata.object(bucket.name, key, row.version or "null")
        modified = row.modified if record is None else record.modified
        versions.append(
            {
                "version": row.version,
                "latest": version.since is None,
                "delete_marker": version.marker,
                "modified": iso(modified),
                "arrived": iso(row.modified) if row.modified > modified else None,
                "bytes": row.size,
                "due": None if due is None else _due(due),
                "lock": None if version.marker else await _lock(call, bucket, key, row.version),
                "rules": [
                    {"rule": rule.id, "says": explain_rule(rule, version, enabled=enabled)}
                    for enabled, rules_of_kind in ((True, rules.all), (False, rules.disabled))
                    for rule in rules_of_kind
                ],
            }
        )
    if not versions:
        raise AdminError("NoSuchKey")
    return {"versions": versions, "pause": pause}


async def _lock(call: Call, bucket: BucketRecord, key: str, version: str | None) -> Json | None:
    """The object lock that protects a version from the rules, if there is one."""
    if OBJECT_LOCK not in bucket.documents:
        return None
    metadata = call.services.metadata
    now = call.services.clock()
    _, record = await metadata.object(bucket.name, key, version or "null")
    lock = None if record is None else await metadata.lock(record)
    if lock is None:
        return None
    if lock.until is not None and lock.until > now:
        return {"until": iso(lock.until), "legal_hold": lock.hold is True}
    if lock.hold:
        return {"until": None, "legal_hold": lock.hold is True}
    return None


async def _rules(call: Call, bucket: BucketRecord) -> Rules:
    stored = await stored_rules(call.services.metadata, bucket.id)
    if stored is None:
        raise AdminError("NoSuchLifecycleConfiguration")
    return await stored.read_in_turns(call.services.settings.lifecycle.day)


def _due(due: Due) -> Json:
    return {"action": str(due.action), "rule": due.rule.id, "at": iso(due.at)}


def explain(
    rule: ParsedLifecycleRule,
    version: Version,
    *,
    enabled: bool = True,
    is_paused: bool = False,
    day: int = DAY,
) -> str:
    """One line that continues after the name of the rule."""
    if not enabled:
        return f"is disabled; otherwise it {explain(rule, version, day=day)}"
    if not rule.expires and rule.abort_days is not None:
        return "applies only to unfinished uploads"
    if not matches(rule, version):
        return f"does not apply: {_filter(rule, version)}"
    at = due(rule, version, day)
    if at is not None:
        removal = f"removes it at {format_time(at)}"
        return f"is paused; otherwise it {removal}" if is_paused else removal
    if version.since is not None:
        if rule.old_days is None:
            return "has no NoncurrentVersionExpiration, which older versions need"
        return f"keeps the newest {counted(rule.newest, 'older version')}"
    if version.marker:
        return "keeps the delete marker: it hides older versions, or the rule has no Expiration"
    if rule.old_days is not None:
        return "applies only to deleted and replaced objects"
    return "has no Expiration by Days or Date"


def _filter(rule: ParsedLifecycleRule, version: Version) -> str:
    if not version.key.startswith(rule.prefix):
        return f"the key must begin with {rule.prefix!r}"
    if version.marker:
        return "a delete marker has neither size nor tags"
    if rule.larger is not None and version.size <= rule.larger:
        return f"the object must be larger than {rule.larger:,} bytes, but its size is {version.size:,}"
    if rule.smaller is not None and version.size >= rule.smaller:
        return f"the object must be smaller than {rule.smaller:,} bytes, but its size is {version.size:,}"
    return "the object must have the tags " + ", ".join(f"{key}={value}" for key, value in sorted(rule.tags))


async def get_keep_deleted(call: Call) -> Json:
    """GetKeepDeleted: ``days`` is null if the setting is off, and ``versioning`` if it was never enabled."""
    bucket = await call.bucket()
    services = call.services
    versioning = await services.metadata.bucket_document(bucket.id, VERSIONING)
    return {
        "days": await kept_days(services, bucket.id),
        "versioning": None if versioning is None else versioning.decode(),
    }


async def set_keep_deleted(call: Call) -> Json:
    """SetKeepDeleted: also enables versioning."""
    bucket = await _changeable_bucket(call)
    days = call.content["days"]
    refuse_session(call.identity, "configure lifecycle rules")
    if type(days) is not int or not 1 <= days <= MAX_DAYS:
        raise AdminError("InvalidArgument", f"days must be a whole number from 1 to {MAX_DAYS}.")
    await keep_deleted(call.services, bucket.id, days)
    log.info("%s configured bucket %s to keep deleted objects for %d days", call.caller, bucket.name, days)
    return await get_keep_deleted(call)


async def delete_keep_deleted(call: Call) -> Json:
    """DeleteKeepDeleted: turn the setting off. It succeeds even if the setting is already off."""
    bucket = await _changeable_bucket(call)
    await keep_deleted(call.services, bucket.id, None)
    log.info("%s configured bucket %s not to keep deleted objects", call.caller, bucket.name)
    return await get_keep_deleted(call)


async def _changeable_bucket(call: Call) -> BucketRecord:
    """The bucket in the path. Raises AdminError AccessDenied if the caller may not change versioning."""
    bucket = await call.bucket()
    if not await call.may(CHANGE_VERSIONING, bucket, None):
        raise AdminError("AccessDenied", f"This also needs the permission {CHANGE_VERSIONING.action}.")
    return bucket


CALLS = (
    CallSpec(name="GetKeepDeleted", method="GET", path=SETTING, handler=get_keep_deleted, permission=READ),
    CallSpec(
        name="SetKeepDeleted",
        method="PUT",
        path=SETTING,
        handler=set_keep_deleted,
        content=("days",),
        permission=CHANGE,
    ),
    CallSpec(
        name="DeleteKeepDeleted",
        method="DELETE",
        path=SETTING,
        handler=delete_keep_deleted,
        permission=CHANGE,
    ),
    CallSpec(
        name="ListExpirations",
        method="GET",
        path="/buckets/{bucket}/lifecycle",
        handler=list_due,
        query=("after", "days", "disabled"),
    ),
    CallSpec(
        name="ExplainExpiration",
        method="GET",
        path="/buckets/{bucket}/lifecycle/object",
        handler=explain_object,
        query=("key",),
    ),
)
