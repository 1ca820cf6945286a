"""Finds the amounts by which a bucket must be aged for its rules to act. Only servers for tests need it."""

from __future__ import annotations

from collections.abc import Iterator

from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.lifecycle_rules import ParsedLifecycleRule, Rules, Version
from bleepstore.upkeep.stored_rules import aged_versions, stored_rules

_NEVER = 1 << 62


async def times_until_due(services: Services, bucket: BucketRecord) -> set[int]:
    """Milliseconds until each action on a version, or 0 if it is due.

    They are whole days. So the steps of an ageing do not depend on the time of day.
    """
    stored = await stored_rules(services.metadata, bucket.id)
    if stored is None:
        return set()

    day = services.settings.lifecycle.day
    now = services.clock()
    last_midnight = now // day * day
    configured = await stored.read_in_turns(day)
    rules = Rules([_without_future_dates(rule, now) for rule in configured.all], day=day)

    times = set[int]()
    async for _, version in aged_versions(services.metadata, bucket, rules):
        for at in _due_times(rules, version):
            times.add(0 if at <= now else at - last_midnight)
    return times


def _without_future_dates(rule: ParsedLifecycleRule, now: int) -> ParsedLifecycleRule:
    """The rule without actions at a future ``Date``, which ageing does not bring nearer."""
    return rule._replace(
        date=rule.date if (rule.date or 0) <= now else None,
        transitions=tuple(transition for transition in rule.transitions if (transition.date or 0) <= now),
    )


def _due_times(rules: Rules, version: Version) -> Iterator[int]:
    if expiration := rules.expiration(version):
        yield expiration.at
    before = _NEVER
    while transition := rules.transition(version, before - 1):
        before = transition.at
        yield before
