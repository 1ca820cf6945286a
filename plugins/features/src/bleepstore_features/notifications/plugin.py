"""The built-in plugin with notification targets and their delivery."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from bleepstore.app.feature import DisabledFeature, Feature, lazy
from bleepstore.events import NOTIFICATION, EventSink
from bleepstore.exchange import Services
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.notifications import TargetSpec
from bleepstore.plugin import CommandSpec, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.upkeep.used_documents import buckets_with

from bleepstore_features.notifications import TARGET_FAILING


async def _problems(services: Services) -> Sequence[Problem]:
    if not services.metadata.runs_store_tasks:
        return ()
    await FailingWork.of(services).keep_only(TARGET_FAILING, services.settings.notifications.targets)
    if not await buckets_with(services, (NOTIFICATION,)):
        return ()
    from bleepstore_features.notifications.problems import OrphanedRules

    search: OrphanedRules = services.shared.setdefault(OrphanedRules, OrphanedRules())
    return await search.problems(services)


class _Disabled(DisabledFeature):
    """The feature without sinks. The kernel keeps the events of its targets like those of removed ones."""

    @hookimpl
    def bleepstore_notification_targets(self) -> Iterable[TargetSpec]:
        # The types of targets remain, so that the configuration stays valid.
        return plugin.bleepstore_notification_targets()


class NotificationsPlugin(Feature):
    name = "notifications"
    commands = (
        CommandSpec(
            name="events",
            help="show and test notification targets",
            actions=(
                CommandSpec(
                    name="status",
                    help="show each notification target's backlog and last response",
                    module="bleepstore_features.notifications.commands.status",
                ),
                CommandSpec(
                    name="test",
                    help="deliver a test event to a notification target",
                    module="bleepstore_features.notifications.commands.test_event",
                ),
            ),
            group="Buckets",
            examples=(
                "bleepstore events status",
                "bleepstore events test thumbnails  # a name in notifications.targets",
            ),
        ),
    )

    @hookimpl
    def bleepstore_notification_targets(self) -> Iterable[TargetSpec]:
        from bleepstore_features.notifications.settings import AMQP, NATS, SQS, WEBHOOK

        return (AMQP, NATS, SQS, WEBHOOK)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        from bleepstore.upkeep.event_delivery import RuleReader  # commands do not need it

        services.shared[RuleReader] = RuleReader(lazy("bleepstore_features.notifications.rules.read_rules"))

    @hookimpl
    def bleepstore_event_sinks(self, context: Context) -> Iterable[EventSink]:
        """A sink for each configured target, with its own cursor."""
        targets = context.settings.notifications.targets.values()
        if not targets:
            return ()
        from bleepstore_features.notifications.delivery import TargetSink

        return [TargetSink(target) for target in targets]

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="notifications", run=_problems),)

    def when_disabled(self) -> DisabledFeature:
        return _Disabled(self)


plugin = NotificationsPlugin()
