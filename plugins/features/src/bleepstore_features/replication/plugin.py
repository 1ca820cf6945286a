"""The plugin for bucket replication."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence

from bleepstore.app.feature import DisabledFeature, Feature, lazy
from bleepstore.exchange import Services
from bleepstore.metadata import BucketRecord
from bleepstore.metadata.replication import REPLICATION
from bleepstore.plugin import BackgroundTask, CommandSpec, ProblemCheck, SectionSpec, hookimpl
from bleepstore.problems import Problem
from bleepstore.upkeep.due_work import add_preparation

from bleepstore_features.replication import Cleanup
from bleepstore_features.replication.settings import SECTION, ReplicationSettings

IDLE_INTERVAL = 1.0
"""Seconds between two checks for the first enabled rule."""


class _SettingsAndCleanup:
    """A disabled feature has them too: the configuration stays valid, and its metrics use the cleanup."""

    @hookimpl
    def bleepstore_sections(self) -> Iterable[SectionSpec]:
        return (SectionSpec(name=SECTION, section=ReplicationSettings),)

    @hookimpl
    def bleepstore_stop(self, services: Services) -> None:
        if cleanup := services.shared.get(Cleanup):
            cleanup.close()


class DisabledReplication(_SettingsAndCleanup, DisabledFeature):
    pass


class ReplicationPlugin(_SettingsAndCleanup, Feature):
    name = "replication"
    commands = (
        CommandSpec(
            name="replication",
            help="copy buckets to other buckets and servers",
            actions=(
                CommandSpec(
                    name="status",
                    help="show the lag and the last error of each rule",
                    module="bleepstore_features.replication.commands.status",
                ),
                CommandSpec(
                    name="check",
                    help="compare a bucket with its targets, version by version",
                    module="bleepstore_features.replication.commands.check",
                ),
                CommandSpec(
                    name="add",
                    help="add a rule that copies a bucket to a target",
                    module="bleepstore_features.replication.commands.add",
                ),
                CommandSpec(
                    name="remove",
                    help="remove a rule; existing copies are kept",
                    module="bleepstore_features.replication.commands.remove",
                ),
            ),
            group="Buckets",
            examples=(
                "bleepstore replication add photos archive  # to a bucket, or to a configured target",
                "bleepstore replication status photos",
                "bleepstore replication check photos",
                "bleepstore replication remove photos archive --yes  # existing copies are kept",
            ),
        ),
    )

    def when_disabled(self) -> DisabledFeature:
        return DisabledReplication(self)

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        add_preparation(services, _wait_for_copies)

    @hookimpl
    def bleepstore_background_tasks(self) -> Iterable[BackgroundTask]:
        return (self.task(lazy("bleepstore_features.replication.task.run_senders")),)

    async def wait_for_work(self, services: Services) -> None:
        # The engine counts the targets. That is faster than a search in all buckets.
        services.report(self.name, "no rules")
        while not await _has_targets(services):  # noqa: ASYNC110 - other processes add rules
            await asyncio.sleep(IDLE_INTERVAL)

    @hookimpl
    def bleepstore_problems(self) -> Iterable[ProblemCheck]:
        return (ProblemCheck(name=self.name, run=self._problems),)

    async def _problems(self, services: Services) -> Sequence[Problem]:
        reads = services.metadata.replication
        if reads is None or not services.metadata.runs_store_tasks:
            return ()
        if not await _has_targets(services):
            await self.end_failures(services)
            return ()
        from bleepstore_features.replication.problems import replication_problems

        return await replication_problems(services, reads)


async def _wait_for_copies(services: Services, bucket: BucketRecord) -> None:
    if REPLICATION in bucket.documents:
        from bleepstore_features.replication.pending_copies import wait_for_copies

        await wait_for_copies(services, bucket)


async def _has_targets(services: Services) -> bool:
    reads = services.metadata.replication
    return reads is not None and (await reads.active_targets())[0] > 0


plugin = ReplicationPlugin()
