"""The plugin for lifecycle rules and the setting ``keep_deleted``."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence

from bleepstore.app.feature import Feature, lazy
from bleepstore.exchange import Services
from bleepstore.plugin import BackgroundTask, CommandSpec, ProblemCheck, hookimpl
from bleepstore.problems import Problem
from bleepstore.upkeep.due_work import add_due_work


async def _paused_rules(services: Services) -> Sequence[Problem]:
    if not services.settings.lifecycle.paused:
        return ()
    problem = Problem(
        kind="lifecycle-paused",
        severity="warning",
        text="Lifecycle rules are not applied, because lifecycle.paused is set. No objects expire.",
        remedy="Check the rules with `bleepstore lifecycle BUCKET`, remove the setting, and restart.",
    )
    return (problem,)


class LifecyclePlugin(Feature):
    name = "lifecycle"
    commands = (
        CommandSpec(
            name="lifecycle",
            help="show what a bucket's lifecycle rules will delete, or why they keep an object",
            module="bleepstore_features.lifecycle.commands.preview",
            group="Buckets",
            examples=(
                "bleepstore lifecycle photos --days 30  # what the rules delete in the next 30 days",
                "bleepstore lifecycle photos 2026/cat.jpg  # when they delete this object",
            ),
        ),
        CommandSpec(
            name="keep-deleted",
            help="show or set how long a bucket keeps deleted objects",
            module="bleepstore_features.lifecycle.commands.keep_deleted",
            parent="admin",
            examples=("bleepstore admin keep-deleted photos 30d",),
        ),
    )

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        times = lazy("bleepstore_features.lifecycle.due_times.times_until_due")
        work = lazy("bleepstore_features.lifecycle.task.apply_now")
        add_due_work(
            services, self.name, work, due_times=None if services.settings.lifecycle.paused else times
        )

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        apply_rules = self.task(lazy("bleepstore_features.lifecycle.task.run")).run

        async def run(services: Services) -> None:
            settings = services.settings.lifecycle
            if settings.paused:
                services.report(self.name, "paused by the lifecycle.paused setting")
                await asyncio.Event().wait()
            await apply_rules(services)

        return (BackgroundTask(name=self.name, run=run),)

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name="lifecycle", run=_paused_rules),)


plugin = LifecyclePlugin()
