"""The built-in plugin with notification targets and their delivery."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from bleepstore.events import NOTIFICATION, EventSink
from bleepstore.exchange import Services
from bleepstore.monitoring.failing_work import FailingWork
from bleepstore.notifications import TargetSpec
from bleepstore.notify import TARGET_FAILING
from bleepstore.plugin import API_VERSION, Context, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.upkeep.store_listing import all_buckets

if TYPE_CHECKING:
    from bleepstore.notify.target_problems import OrphanedRules


class _RuleCheck:
    """Searches the rules of all buckets again after a bucket has changed."""

    def __init__(self) -> None:
        self._search: OrphanedRules | None = None
        self._seq: int | None = None
        self._problems: Sequence[Problem] = ()

    async def run(self, services: Services) -> Sequence[Problem]:
        if not services.metadata.runs_store_tasks:
            return ()
        await FailingWork.of(services).keep_only(TARGET_FAILING, services.settings.notifications.targets)
        seq = services.metadata.iam_seq
        if seq is None or seq != self._seq:
            buckets = [bucket async for bucket in all_buckets(services) if NOTIFICATION in bucket.documents]
            if buckets and self._search is None:
                from bleepstore.notify.target_problems import OrphanedRules

                self._search = OrphanedRules()
            self._problems = () if self._search is None else await self._search.problems(services, buckets)
            self._seq = seq
        return self._problems


class NotifyPlugin:
    name = "notify"
    requires_api = API_VERSION

    @hookimpl
    def bleepstore_notification_targets(self) -> Iterable[TargetSpec]:
        from bleepstore.notify.amqp import AMQP
        from bleepstore.notify.nats import NATS
        from bleepstore.notify.sqs import SQS
        from bleepstore.notify.webhook import WEBHOOK

        return (AMQP, NATS, SQS, WEBHOOK)

    @hookimpl
    def bleepstore_event_sinks(self, context: Context) -> Iterable[EventSink]:
        """A sink for each configured target, with its own cursor."""
        targets = context.settings.notifications.targets.values()
        if not targets:
            return ()
        from bleepstore.notify.delivery import TargetSink

        return [TargetSink(target) for target in targets]

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="notifications", run=_RuleCheck().run),)

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        """Close the memory with the states of targets."""
        if any(kind.__name__ == "TargetCounts" for kind in services.shared):
            from bleepstore.monitoring.target_counts import TargetCounts

            services.shared.pop(TargetCounts).close()


plugin = NotifyPlugin()
