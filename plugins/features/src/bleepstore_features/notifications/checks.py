"""Refuses the notification configurations that AWS would refuse, with its error codes and messages.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketNotificationConfiguration.html and
https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-how-to-filtering.html
The settings define the targets (:mod:`bleepstore_features.notifications.targets`).
A configuration names them by their ARNs.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import combinations
from typing import Any

from bleepstore import xml
from bleepstore.auth.refusal_reasons import refuse_session
from bleepstore.config.parsing.setting_values import nearest
from bleepstore.errors import S3Error, invalid_argument
from bleepstore.exchange import Exchange, Services
from bleepstore.http.rehearsal_hooks import is_lenient
from bleepstore.metadata import BucketRecord
from bleepstore.s3.authorization import authorize_again
from bleepstore.s3.bucket.configuration import accepts_minio_rules
from bleepstore.shares import ACCOUNT
from bleepstore.turns import in_turns
from bleepstore.upkeep.event_delivery import NewSinks
from bleepstore.xml.json_form import from_json
from bleepstore.xml.shapes import (
    FilterRule,
    LambdaFunctionConfiguration,
    NotificationConfiguration,
    QueueConfiguration,
    TopicConfiguration,
)

from bleepstore_features.notifications.rules import (
    NotificationRule,
    TargetConfiguration,
    arn_of,
    aws_service,
    filter_rules,
    rules_of,
    target_configurations,
)
from bleepstore_features.notifications.targets import Targets, is_source

SKIP_VALIDATION = "x-amz-skip-destination-validation"
TARGET_TIMEOUT = 10.0
"""Seconds in which a target must answer."""
_NAMES = {
    "LifecycleExpiration": "* Delete DeleteMarkerCreated",
    "ObjectAccessed": "* Attributes Get GetLegalHold GetRetention Head",  # MinIO's; `mc event add` sends it
    "ObjectAcl": "Put",
    "ObjectAnnotation": "* Put Delete",
    "ObjectCreated": "* Put Post Copy CompleteMultipartUpload",
    "ObjectRemoved": "* Delete DeleteMarkerCreated",
    "ObjectRestore": "* Post Completed Delete",
    "ObjectRetention": "Put",
    "ObjectTagging": "* Put Delete",
    "Replication": "* OperationFailedReplication OperationMissedThreshold OperationNotTracked "
    "OperationReplicatedAfterThreshold",
}
EVENTS = frozenset(
    {
        *(f"s3:{family}:{name}" for family, names in _NAMES.items() for name in names.split()),
        "s3:IntelligentTiering",
        "s3:LifecycleTransition",
        "s3:ReducedRedundancyLostObject",
    }
)
"""The event names of the API. Some of these events never occur on this server."""
UPLOAD_EVENTS = frozenset(
    f"s3:MultipartUpload:{name}" for name in ("*", "Aborted", "PartCopied", "PartUploaded")
)
"""The other event names of the API. They are refused: these things happen here, but send no event."""
_MINIO_EVENTS = (
    "s3:BucketCreated:",
    "s3:BucketRemoved:",
    "s3:LifecycleDelMarkerExpiration:",
    "s3:ObjectCreated:DeleteTagging",
    "s3:ObjectCreated:PutLegalHold",
    "s3:ObjectCreated:PutRetention",
    "s3:ObjectCreated:PutTagging",
    "s3:ObjectRemoved:DeleteAllVersions",
    "s3:ObjectRemoved:NoOP",
    "s3:ObjectTransition:",
    "s3:Replication:OperationCompletedReplication",
    "s3:Scanner:",
)
"""The beginnings of the other names that only MinIO has."""
_SERVICES: dict[type, str] = {
    QueueConfiguration: "sqs",
    TopicConfiguration: "sns",
    LambdaFunctionConfiguration: "lambda",
}
MAX_RULES = 100
MAX_ID_LENGTH = 255
MAX_FILTER_BYTES = 1024
_REPEATED_RULE = (
    "An object key name filtering rule defined with overlapping prefixes, overlapping suffixes, or "
    "overlapping combinations of prefixes and suffixes for the same event types."
)
"""``mc event add --ignore-existing`` succeeds if the error has this text, so only a repeated rule gets it."""

log = logging.getLogger("bleepstore.s3")


async def check_declared(services: Services, bucket: BucketRecord, document: dict[str, Any]) -> bytes | None:
    """The document to store for the option ``notifications`` of a bucket. Raises S3Error.

    It tests no target, because the server must start before them.
    """
    requested = from_json(NotificationConfiguration, document)
    if not _has_rules(services, requested):
        return None
    targets = services.settings.notifications.targets
    for queue in requested.queue_configurations:
        name = queue.queue_arn or ""
        if name in targets:
            queue.queue_arn = f"arn:bleepstore:sqs::{name}:{targets[name].type}"
        elif not name.startswith("arn:"):
            message = f"notifications.targets has no target {name!r}{nearest(name, targets)}"
            raise invalid_argument(message, "Queue", name)
    await _check_for_bucket(services, bucket, requested)
    return xml.write(requested)


def _has_rules(services: Services, requested: NotificationConfiguration) -> bool:
    has_bridge = requested.event_bridge_configuration is not None
    if has_bridge and not is_lenient(services):
        message = (
            "This server does not support EventBridge. Remove EventBridgeConfiguration, and add a "
            "QueueConfiguration with the ARN of a notification target on this server."
        )
        raise S3Error("NotImplemented", message)
    return has_bridge or bool(target_configurations(requested))


async def _check_for_bucket(
    services: Services, bucket: BucketRecord, requested: NotificationConfiguration
) -> dict[str, str]:
    """Check the rules, and that the bucket may use their targets. Returns :func:`_target_names`."""
    await _check_rules(requested, minio=accepts_minio_rules(services))
    targets = Targets.of(services)
    configurations = target_configurations(requested)
    arns = (
        arn_of(one) for one in configurations if not (is_lenient(services) and _is_invented(targets, one))
    )
    names = _target_names(targets, arns)
    if closed := [arn for name, arn in names.items() if not is_source(services, name, bucket)]:
        reason = "the bucket is not one of the target's sources: ask the server's operator to add it"
        raise _invalid_targets(closed, reason)
    return names


async def check(x: Exchange, requested: NotificationConfiguration) -> NotificationConfiguration | None:
    if not _has_rules(x.services, requested):
        return None
    refuse_session(x.identity, "configure notifications")
    names = await _check_for_bucket(x.services, x.loaded_bucket, requested)
    if new_sinks := x.services.shared.get(NewSinks):  # a node of a cluster does not do this at its start
        await new_sinks.add(x.services)
    if x.headers.get(SKIP_VALIDATION, "").lower() != "true":
        await _test_in_turn(x, names)
        await authorize_again(x)  # a target can take seconds to answer
    for one in target_configurations(requested):
        one.id = one.id or x.services.new_id()
    return requested


def _is_invented(targets: Targets, configuration: TargetConfiguration) -> bool:
    """Whether it has an ARN of the service that its element requires, and no target has this ARN."""
    arn = arn_of(configuration)
    return aws_service(arn) == _SERVICES[type(configuration)] and targets.find(arn) is None


def _target_names(targets: Targets, arns: Iterable[str]) -> dict[str, str]:
    """The names of the targets, and the ARNs of the request. Raises S3Error for unknown ARNs."""
    names = {}
    unknown = []
    for arn in dict.fromkeys(arns):
        name = targets.find(arn)
        if name is None:
            unknown.append(arn)
        else:
            names[name] = arn
    if unknown:
        raise _invalid_targets(unknown, "not the ARN of a notification target of this server")
    return names


async def _test_in_turn(x: Exchange, names: dict[str, str]) -> None:
    """Test the targets when it is the account's turn. Raises S3Error SlowDown if that takes too long."""
    tests = Targets.of(x.services).tests
    account = ACCOUNT.get()
    try:
        async with asyncio.timeout(TARGET_TIMEOUT):
            await tests.acquire(account)
    except TimeoutError:
        raise S3Error(
            "SlowDown", "Too many requests are testing notification targets at the same time."
        ) from None
    try:
        await _test_targets(x, names)
    finally:
        tests.release(account)


async def _test_targets(x: Exchange, names: dict[str, str]) -> None:
    """Send a test event to each target. Raises S3Error if one does not answer; then none gets an event."""
    targets = Targets.of(x.services)
    bucket = x.loaded_bucket.name

    async def check(name: str) -> bool:
        try:
            async with asyncio.timeout(TARGET_TIMEOUT):
                await targets.check(name)
        except Exception as error:
            # Users of buckets must not see the address of a target.
            log.warning("notification target %s does not answer: %s", name, error or type(error).__name__)
            return False
        return True

    async def send(name: str) -> None:
        try:
            async with asyncio.timeout(TARGET_TIMEOUT):
                await targets.send_test(name, bucket, x.request_id, x.host_id)
        except Exception as error:
            text = "notification target %s did not accept the test event of bucket %s: %s"
            log.warning(text, name, bucket, error or type(error).__name__)

    answers = await asyncio.gather(*map(check, names))
    silent = [arn for arn, answered in zip(names.values(), answers, strict=True) if not answered]
    if silent:
        raise _invalid_targets(
            silent, "this store is a test restore" if x.services.is_trial else "the target does not answer"
        )
    await asyncio.gather(*map(send, names))


def _invalid_targets(arns: Iterable[str], reason: str) -> S3Error:
    """The error of AWS, which is followed by the ARNs and the reason."""
    listed = ", ".join(arn[:200] for arn in arns)
    message = f"Unable to validate the following destination configurations: {listed} ({reason})"
    return invalid_argument(message, listed, reason)


async def _check_rules(configuration: NotificationConfiguration, *, minio: bool = False) -> None:
    """Check everything except the targets. ``minio``: the store has that dialect. Raises S3Error."""
    configurations = target_configurations(configuration)
    if len(configurations) > MAX_RULES:
        message = f"A bucket can have at most {MAX_RULES} notification configurations."
        raise invalid_argument(message, "NotificationConfiguration", str(len(configurations)))
    _check_ids((one.id for one in configurations if one.id), unique=not minio)
    async for one in in_turns(configurations):
        _check_events(one.events)
        _check_filter(filter_rules(one))
    async for rule, other in in_turns(combinations(rules_of(configuration), 2)):
        if minio and replace(rule, id=other.id) != other:
            continue  # MinIO refuses only a repeated rule. A target still gets each event once.
        if rule.overlaps(other):
            raise _overlap(rule, other)


def _check_events(events: Sequence[str]) -> None:
    if not events:
        raise S3Error("MalformedXML", "A notification configuration needs at least one event.")
    for event in events:
        if event.startswith(_MINIO_EVENTS):
            message = f"The MinIO event {event[:100]} is not implemented. Use S3 event names."
            raise S3Error("NotImplemented", message)
        if event in UPLOAD_EVENTS:
            message = f"The event {event} is not implemented. Use s3:ObjectCreated:CompleteMultipartUpload."
            raise S3Error("NotImplemented", message)
        if event not in EVENTS:
            message = f"A specified event is not supported for notifications: {event[:100]}"
            raise invalid_argument(message, "Event", event)
    if all(event.startswith("s3:ObjectAccessed:") for event in events):
        message = f"The MinIO event {events[0]} is not implemented. Use the access log to see reads."
        raise S3Error("NotImplemented", message)


def _check_ids(ids: Iterable[str], *, unique: bool) -> None:
    for id, count in Counter(ids).items():
        if len(id) > MAX_ID_LENGTH:
            raise invalid_argument(f"The Id is longer than {MAX_ID_LENGTH} characters.", "Id", id)
        if unique and count > 1:
            raise invalid_argument("Same ID used for multiple configurations. IDs must be unique", "Id", id)


def _check_filter(rules: Iterable[FilterRule]) -> None:
    found = set()
    for rule in rules:
        name = (rule.name or "").lower()
        if name not in ("prefix", "suffix"):
            message = "filter rule name must be either prefix or suffix"
            raise invalid_argument(message, "FilterRule.Name", name)
        if name in found:
            message = f"Cannot specify more than one {name} rule in a filter."
            raise invalid_argument(message, "FilterRule.Name", name)
        found.add(name)
        value = rule.value or ""
        if len(value.encode()) > MAX_FILTER_BYTES:
            message = (
                f"Size of filter rule value cannot exceed {MAX_FILTER_BYTES} bytes in UTF-8 representation"
            )
            raise invalid_argument(message, "FilterRule.Value", value)


def _overlap(rule: NotificationRule, other: NotificationRule) -> S3Error:
    # AWS has two messages.
    message = "Configurations overlap. Configurations on the same bucket cannot share a common event type."
    if rule.prefix or rule.suffix or other.prefix or other.suffix:
        message = (
            "Configuration is ambiguously defined. Cannot have overlapping suffixes in two rules if the "
            "prefixes are overlapping for the same event type."
        )
    if rule.arn.startswith("arn:minio:") and replace(rule, id=other.id) == other:
        message += f" {_REPEATED_RULE}"
    return invalid_argument(message, "Event", ", ".join(sorted(rule.events | other.events)))
