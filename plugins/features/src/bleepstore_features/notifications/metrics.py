"""The metrics of notification targets."""

from __future__ import annotations

from collections.abc import Mapping

from bleepstore.exchange import Services
from bleepstore.metadata import MetadataBusy, MetadataUnavailable
from bleepstore.metrics import MetricFamily

from bleepstore_features.notifications.target_states import TargetStatus, target_statuses


async def families(services: Services) -> list[MetricFamily]:
    try:
        targets: Mapping[str, TargetStatus] = await target_statuses(services)
    except (MetadataBusy, MetadataUnavailable):
        targets = {}
    return [
        MetricFamily(
            name="bleepstore_target_waiting_events",
            help="Events waiting for a notification target.",
            labels=["target"],
            samples=[([name], status.waiting) for name, status in targets.items()],
        ),
        MetricFamily(
            name="bleepstore_target_lag_seconds",
            help="Age of the oldest event waiting for a target.",
            labels=["target"],
            samples=[([name], status.lag / 1000) for name, status in targets.items()],
        ),
        MetricFamily(
            name="bleepstore_target_messages",
            help="Messages that a target accepted (delivered) or refused until they were skipped (refused).",
            kind="counter",
            labels=["target", "result"],
            samples=[
                ([name, result], getattr(status.state, result))
                for name, status in targets.items()
                for result in ("delivered", "refused")
            ],
        ),
        MetricFamily(
            name="bleepstore_target_dropped_events",
            help="Events that were dropped because they had waited too long for a target.",
            kind="counter",
            labels=["target"],
            samples=[([name], status.state.dropped) for name, status in targets.items()],
        ),
    ]
