"""The plugin for storage class analyses."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from bleepstore._time_units import DAY
from bleepstore.app.feature import Feature, lazy
from bleepstore.exchange import Services
from bleepstore.plugin import BackgroundTask, CommandSpec, hookimpl
from bleepstore.upkeep.due_work import add_due_work

POLL_INTERVAL = 60.0
"""Seconds between two checks whether a new day began."""


class AnalyticsPlugin(Feature):
    name = "analytics"
    commands = (
        CommandSpec(
            name="analytics",
            help="write a bucket's storage class analyses now",
            module="bleepstore_features.analytics.commands",
            parent="admin",
            examples=("bleepstore admin analytics run photos",),
        ),
    )

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        add_due_work(
            services, self.name, lazy("bleepstore_features.analytics.task.write_now"), is_report=True
        )

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        return (self.task(lazy("bleepstore_features.analytics.task.run")),)

    async def wait_for_work(self, services: Services) -> None:
        # The first export is due at midnight, so that tests and Terraform can delete new buckets.
        await super().wait_for_work(services)
        today = services.clock() // DAY
        while services.clock() // DAY == today:  # noqa: ASYNC110 - the clock can be set
            await asyncio.sleep(POLL_INTERVAL)


plugin = AnalyticsPlugin()
