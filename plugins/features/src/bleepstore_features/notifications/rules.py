"""The rules of a bucket's notification configuration: which events go to which target.

Authority: https://docs.aws.amazon.com/AmazonS3/latest/userguide/notification-how-to-filtering.html
"""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypeAlias
from urllib.parse import unquote_plus

from bleepstore import xml
from bleepstore.auth.regions import location_of
from bleepstore.event_messages import body
from bleepstore.events import NOTIFICATION, Event
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord, MetadataDamaged
from bleepstore.notifications import Notification
from bleepstore.settings import TargetSettings
from bleepstore.xml.shapes import (
    FilterRule,
    LambdaFunctionConfiguration,
    NotificationConfiguration,
    QueueConfiguration,
    TopicConfiguration,
)

from bleepstore_features.notifications.targets import Targets, is_source

TargetConfiguration: TypeAlias = "TopicConfiguration | QueueConfiguration | LambdaFunctionConfiguration"
MAX_BUCKETS = 1000
"""Maximum number of buckets whose rules are cached."""

log = logging.getLogger("bleepstore.notify")


@dataclass(frozen=True, slots=True, kw_only=True)
class NotificationRule:
    """One TopicConfiguration, QueueConfiguration or CloudFunctionConfiguration."""

    id: str
    arn: str
    """The ARN of the target, as the client wrote it."""
    events: frozenset[str]
    """Names such as ``s3:ObjectCreated:Put`` and ``s3:ObjectCreated:*``."""
    prefix: str
    suffix: str

    def matches(self, event_name: str, key: str) -> bool:
        """Whether the target wants this event. ``key`` is the key itself, not its URL-encoded form."""
        return (
            (event_name in self.events or _family(event_name) in self.events)
            and key.startswith(self.prefix)
            and key.endswith(self.suffix)
        )

    def selects(self, event: Event) -> bool:
        """Whether the target gets this event."""
        return is_notified(event) and self.matches(event.name, event.key)

    def overlaps(self, other: NotificationRule) -> bool:
        """Whether one event could match both rules."""
        return (
            (self.prefix.startswith(other.prefix) or other.prefix.startswith(self.prefix))
            and (self.suffix.endswith(other.suffix) or other.suffix.endswith(self.suffix))
            and (_share(self.events, other.events) or _share(other.events, self.events))
        )


def is_notified(event: Event) -> bool:
    """Whether targets may get an event. S3 sends none for objects that nobody uploaded or deleted through it.

    That are imported objects, and those that other programs changed in the cloud behind a gateway.
    """
    return event.origin is not None or not event.name.startswith(("s3:ObjectCreated:", "s3:ObjectRemoved:"))


def _family(event_name: str) -> str:
    return f"{event_name.rpartition(':')[0]}:*"


def _share(events: frozenset[str], others: frozenset[str]) -> bool:
    return any(name in others or _family(name) in others for name in events)


def rules_of(configuration: NotificationConfiguration) -> tuple[NotificationRule, ...]:
    return tuple(
        NotificationRule(
            id=target.id or "",
            arn=arn_of(target),
            events=frozenset(target.events),
            prefix=_filter_value(target, "prefix"),
            suffix=_filter_value(target, "suffix"),
        )
        for target in target_configurations(configuration)
    )


async def read_rules(document: bytes) -> tuple[NotificationRule, ...]:
    """The rules in a stored configuration."""
    return rules_of(await xml.read_in_turns(NotificationConfiguration, document))


def target_configurations(configuration: NotificationConfiguration) -> tuple[TargetConfiguration, ...]:
    """The elements that name a target."""
    return (
        *configuration.topic_configurations,
        *configuration.queue_configurations,
        *configuration.lambda_function_configurations,
    )


def arn_of(target: TargetConfiguration) -> str:
    if isinstance(target, TopicConfiguration):
        arn = target.topic_arn
    elif isinstance(target, QueueConfiguration):
        arn = target.queue_arn
    else:
        arn = target.lambda_function_arn
    return (arn or "").strip()


def aws_service(arn: str) -> str | None:
    """The service in the ARN of a queue, topic or function of AWS: ``sqs``, ``sns`` or ``lambda``."""
    match = re.fullmatch(r"arn:aws[a-z-]*:(sqs|sns|lambda):.+", arn)
    return match[1] if match else None


def filter_rules(target: TargetConfiguration) -> tuple[FilterRule, ...]:
    if target.filter is None or target.filter.key is None:
        return ()
    return target.filter.key.filter_rules


def _filter_value(target: TargetConfiguration, name: str) -> str:
    # Terraform sends ``Prefix``, other clients ``prefix``.
    values = (rule.value for rule in filter_rules(target) if (rule.name or "").lower() == name)
    # As on AWS, values are URL-encoded: ``+`` is a space.
    return unquote_plus(next(values, None) or "")


@dataclass(frozen=True, slots=True)
class BucketRules:
    """A bucket and its notification rules, as they were read last."""

    bucket: BucketRecord
    document: bytes
    rules: Sequence[NotificationRule]


class TargetRules:
    """The rules that name one target, in the buckets of one account."""

    def __init__(self, services: Services, target: TargetSettings) -> None:
        self._services = services
        self._target = target
        self._rules: dict[str, BucketRules] = {}
        """The rules by bucket name. They also serve the last events of a deleted bucket."""
        self._reported: set[int] = set()
        """Ids of the buckets that have a rule, but are not sources of the target."""
        self._damaged: set[str] = set()

    async def message(self, event: Event) -> Notification | None:
        """The message about an event; ``None`` if no rule selects it."""
        try:
            stored = await self._rules_of(event) if is_notified(event) else None
        except MetadataDamaged as fault:
            if self._services.metadata.replicated:
                raise  # this node takes the database of another one
            if event.bucket not in self._damaged:
                self._damaged.add(event.bucket)
                log.warning(
                    "events from bucket %s are not sent to %s: %s", event.bucket, self._target.name, fault
                )
            return None
        if stored is None:
            return None
        rule = next((rule for rule in stored.rules if rule.matches(event.name, event.key)), None)
        if rule is None:
            return None
        region = location_of(self._services.settings, stored.bucket)
        return Notification(
            id=f"{event.seq:016X}-{event.at:X}",  # queues drop repeated ids, and other stores also have seq 1
            event=event.name,
            bucket=event.bucket,
            key=event.key,
            body=body(event, rule.id, stored.bucket, region, self._target.format),
        )

    async def _rules_of(self, event: Event) -> BucketRules | None:
        """The rules of its bucket, as they were at the time of the event."""
        metadata = self._services.metadata
        name = event.bucket
        bucket = await metadata.bucket(name)
        document: bytes | None = b""
        if bucket is not None and NOTIFICATION in bucket.documents:
            document = await metadata.bucket_document(bucket.id, NOTIFICATION)
        # Read last, so that it includes a change during the reads above.
        former = await metadata.notified_bucket(name, event.seq)
        if former is not None:
            return await self._read_rules(*former)
        if bucket is None or document is None:
            return self._rules.get(name)
        return await self._read_rules(bucket, document)

    async def _read_rules(self, bucket: BucketRecord, document: bytes) -> BucketRules:
        known = self._rules.get(bucket.name)
        if known is not None and known.bucket == bucket and known.document == document:
            return known
        rules = await read_rules(document) if document else ()
        name = self._target.name
        targets = Targets.of(self._services)
        rules = tuple(rule for rule in rules if targets.find(rule.arn) == name)
        if rules and not is_source(self._services, name, bucket):
            rules = ()
            if bucket.id not in self._reported:
                self._reported.add(bucket.id)
                text = (
                    "notification target %s receives no events from bucket %s, which is not one of its "
                    "sources"
                )
                log.warning(text, name, bucket.name)
        if len(self._rules) >= MAX_BUCKETS:
            self._rules.clear()
        stored = self._rules[bucket.name] = BucketRules(bucket, document, rules)
        return stored
