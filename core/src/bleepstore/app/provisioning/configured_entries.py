"""Applies ``buckets``, ``users``, ``groups`` and ``policies`` once after each start, on each node.

Only a node knows its own configuration, and it never applies it a second time. So nodes whose files differ
during a rollout do not take turns: the one that started last wins. If the store cannot take an entry, the
server runs, reports a problem and tries again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING

from bleepstore.app.provisioning.account_quotas import apply_quotas, refused_quotas
from bleepstore.app.provisioning.configured_buckets import (
    APPLIED,
    BucketMustWait,
    configured_buckets,
    create_bucket,
    warn_of_owners,
)
from bleepstore.app.provisioning.configured_users import user_provisioning
from bleepstore.app.provisioning.entry_sources import Undeclared, absent_sources
from bleepstore.app.provisioning.interrupted_imports import resume_versioning
from bleepstore.app.provisioning.unbound_policies import bind_stored_policies
from bleepstore.app.provisioning.unenforced_quotas import quota_problems
from bleepstore.auth.policies.named_buckets import NamedBucket, is_named
from bleepstore.exchange import Services
from bleepstore.interprocess.shared_memory import Area, SharedMemory, server_file
from bleepstore.metadata import (
    BucketRecord,
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.problems import Problem
from bleepstore.settings import BucketSettings, ConfigError
from bleepstore.upkeep.store_listing import readable_buckets

if TYPE_CHECKING:
    from bleepstore.app.provisioning.bucket_changes import BucketChange
    from bleepstore.app.provisioning.user_provisioning import UserProvisioning

RETRY_INTERVAL = 1.0
"""Seconds between two attempts."""
RACE_ATTEMPTS = 10
"""Attempts for a bucket that other nodes change at the same time."""
RACE_DELAY = 0.05
"""Seconds between these attempts."""
_OTHER_OWNER = "the bucket belongs to another account"
POLL_INTERVAL = 0.01
"""Seconds between two checks of a worker that waits for the first attempt."""
_CHECKED = "checked"
_APPLIED = "applied"

log = logging.getLogger("bleepstore")


async def provision(services: Services) -> None:
    """Apply the configuration now. Raises ConfigError."""
    provisioning = await Provisioning.of(services, await check_documents(services, has_store=True))
    await provisioning.attempt()


async def check_documents(services: Services, *, has_store: bool) -> dict[str, dict[str, bytes]]:
    """The documents of the entries, by bucket and option. Raises ConfigError with a line for each mistake."""
    documents = {}
    errors: list[str] = []
    for entry in configured_buckets(services.settings):
        if entry.lifecycle or entry.notifications or entry.policy:
            from bleepstore.app.provisioning.declared_documents import declared_documents

            name = NamedBucket.parse(entry.name).name
            documents[name] = await declared_documents(services, entry, errors, has_store=has_store)
    if errors:
        raise ConfigError(*errors)
    return documents


def _has_options(entry: BucketSettings) -> bool:
    return entry != BucketSettings(name=entry.name)


def _not_applied(text: str, remedy: str, subject: str = "") -> Problem:
    return Problem(kind="buckets-not-applied", subject=subject, severity="critical", text=text, remedy=remedy)


class Provisioning:
    """The state of one process."""

    def __init__(
        self, services: Services, users: UserProvisioning | None, documents: Mapping[str, Mapping[str, bytes]]
    ) -> None:
        self.users = users
        self._services = services
        self._documents = documents
        self._entries = {NamedBucket.parse(e.name).name: e for e in configured_buckets(services.settings)}
        self._pending: list[str] | None = None
        """The names of the buckets that are left; ``None`` before they were listed."""
        self._earlier_removals: list[str] = []
        self._has_quotas = False
        self._is_applied = False
        self._undeclared: set[str] = set()
        self._of_other_owners: set[str] = set()
        self._fault = ""
        """Why the last attempt failed."""

    @classmethod
    async def of(cls, services: Services, documents: Mapping[str, Mapping[str, bytes]]) -> Provisioning:
        """``documents``: the result of :func:`check_documents`. Raises ConfigError for invalid users."""
        return cls(services, await user_provisioning(services), documents)

    async def start(self) -> None:
        """Check the store, and apply the entries, before any worker answers a request. Raises ConfigError."""
        metadata = self._services.metadata
        has_workers = server_file() is not None
        while has_workers and not (metadata.is_writer or self._progress.read("")):  # noqa: ASYNC110
            await asyncio.sleep(POLL_INTERVAL)  # another process does it, and sends no notification
        if not metadata.is_writer or self._progress.read(""):
            return
        await self._check_store()
        # A node must start even if the others do not answer.
        self._is_applied = not metadata.replicated and await self.attempt()
        self._record_progress()

    @cached_property
    def _progress(self) -> Area:
        """How far the server is. A worker that replaces another must not undo what was changed since."""
        return SharedMemory.of(self._services).area("provisioning")

    def _record_progress(self) -> None:
        with self._progress.locked():
            self._progress.write(_APPLIED if self._is_applied else _CHECKED)

    async def _check_store(self) -> list[str]:
        """Refuse a start that lacks a source, or that a bucket cannot take. Raises ConfigError.

        It writes nothing, and returns a line for each change of a bucket.
        """
        metadata = self._services.metadata
        undeclared: list[Undeclared] = []
        if self.users is not None:
            with suppress(MetadataDamaged):  # applying them reports that
                undeclared = await self.users.undeclared()
        lines: list[str] = []
        errors = await refused_quotas(self._services)
        for name in await self._bucket_names():
            with suppress(MetadataDamaged):  # applying it reports that
                bucket = await metadata.bucket(name)
                lines += [f"bucket {name}: is created"] if bucket is None else []
                if change := await self._plan(name, bucket):
                    undeclared += filter(None, [change.undeclared])
                    lines += change.lines
                    # The database of a node may be behind, and it catches up only if the node runs.
                    errors += [] if metadata.replicated else change.errors
        if errors := [*absent_sources(undeclared), *errors]:
            raise ConfigError(*errors)
        self._earlier_removals = [entry.problem().text for entry in undeclared]
        return lines

    async def preview(self) -> list[str]:
        """A line for each change that a start would make. Raises ConfigError if it would be refused."""
        of_buckets = await self._check_store()
        return [*([] if self.users is None else await self.users.preview()), *of_buckets]

    def warnings(self) -> list[str]:
        """The problems that :meth:`preview` has found, which a start would report."""
        names = (self._entries[name].name for name in sorted(self._of_other_owners))
        not_applied = [f"buckets: {name}: its options are not applied: {_OTHER_OWNER}" for name in names]
        return [*not_applied, *self._earlier_removals]

    async def run(self, services: Services) -> None:
        """The background task. It ends when all entries are applied."""
        if not self._is_applied and self._progress.read("") == _APPLIED:
            with suppress(ConfigError):
                await self._check_store()  # it finds the problems that the earlier worker has reported
            return
        while not self._is_applied:
            try:
                self._is_applied = await self.attempt()
            except ConfigError as error:
                self._fail("; ".join(error.lines))
            self._record_progress()
            await asyncio.sleep(0 if self._is_applied else RETRY_INTERVAL)

    async def attempt(self) -> bool:
        """Apply what is not applied yet. Returns whether nothing is left. Raises ConfigError."""
        metadata = self._services.metadata
        try:
            if metadata.replicated:
                await metadata.check()
                await metadata.current()  # an outdated record could make a changed entry look applied
        except MetadataUnavailable:
            return False  # the engine reports that the node has no contact
        # Users come first, because the policies of buckets name them.
        has_users = self.users is None or await self.users.attempt()
        try:
            if self._pending is None:
                await resume_versioning(self._services)
                await warn_of_owners(self._services)
                await bind_stored_policies(self._services)
                self._pending = await self._bucket_names()
            await self._attempt_buckets(self._pending)
        except MetadataFull:
            self._fail("the disk is full")
        except (MetadataBusy, MetadataUnavailable) as error:
            self._fail(str(error) or "the metadata is not accepting changes")
        else:
            self._fault = ""
        return has_users and not self._fault

    async def problems(self, services: Services) -> list[Problem]:
        """The problems that ``bleepstore status`` shows."""
        problems = [] if self.users is None else await self.users.problems(services)
        for name in sorted(self._undeclared):
            bucket = await services.metadata.bucket(name)
            change = bucket and await self._plan(name, bucket)
            if change and change.undeclared:
                problems.append(change.undeclared.problem())
        for name in sorted(self._of_other_owners):
            entry = self._entries[name]
            bucket = await services.metadata.bucket(name)
            if bucket is not None and not is_named(services, "buckets", (entry.name,), bucket):
                text = f"The options of {entry.name} in `buckets` are not applied: {_OTHER_OWNER}."
                remedy = "Write the entry as OWNER/BUCKET, or choose another name, and restart."
                problems.append(_not_applied(text, remedy, subject=name))
        problems += await quota_problems(services)
        if self._fault:
            text = f"Some configured buckets or quotas have not been applied: {self._fault}."
            remedy = "Fix the cause. The server retries every second; only a changed file needs a restart."
            problems.append(_not_applied(text, remedy))
        return problems

    def _fail(self, fault: str) -> None:
        if fault != self._fault:
            log.warning("the configured buckets and quotas have not been applied yet, will retry: %s", fault)
        self._fault = fault

    async def _bucket_names(self) -> list[str]:
        """The buckets that had an entry, and then those that have one. So revoking comes first."""
        names = []
        try:
            async for bucket in readable_buckets(self._services):
                if APPLIED in bucket.documents and bucket.name not in self._entries:
                    names.append(bucket.name)
        except MetadataUnavailable:
            if self._services.metadata.replicated:
                raise  # other engines may be unable to list all buckets
        return [*names, *self._entries]

    async def _attempt_buckets(self, pending: list[str]) -> None:
        # One bucket must not keep the others from losing what was revoked.
        errors: list[str] = []
        obstacle: MetadataBusy | MetadataUnavailable | None = None
        for name in list(pending):
            try:
                await self._apply(name)
            except ConfigError as error:
                errors += error.lines
            except (MetadataDamaged, BucketMustWait) as error:
                obstacle = error
            else:
                pending.remove(name)
        if not self._has_quotas:
            await apply_quotas(self._services)
            self._has_quotas = True
        if errors:
            raise ConfigError(*errors)
        if obstacle is not None:
            raise obstacle

    async def _apply(self, name: str) -> None:
        services = self._services
        try:
            entry = self._entries.get(name)
            if entry is not None and not await create_bucket(services, entry):
                return
            for _ in range(RACE_ATTEMPTS):
                if await self._commit(name):
                    return
                await asyncio.sleep(RACE_DELAY)
            raise BucketMustWait(f"bucket {name} was changed concurrently")
        except MetadataDamaged:
            if services.metadata.replicated:
                raise  # the node has started, and tries again
            # Requests to this bucket fail too, but the other buckets can be served.
            log.warning("bucket %s: its settings were not applied, because its row is damaged", name)

    async def _commit(self, name: str) -> bool:
        """Apply the entry of a bucket, or its removal. Returns false if another writer was faster."""
        bucket = await self._services.metadata.bucket(name)
        change = bucket and await self._plan(name, bucket)
        if not change:
            return True
        if change.errors:
            raise ConfigError("\n".join(change.errors))
        if change.undeclared:
            log.warning("%s", change.undeclared.problem().text)
        try:
            await change.commit()
        except Refused as refused:
            if refused.reason not in (Reason.DOCUMENT_CHANGED, Reason.NO_SUCH_BUCKET):
                raise ConfigError(f"buckets: {name}: {refused.detail}") from None
            return False
        return True

    async def _plan(self, name: str, bucket: BucketRecord | None) -> BucketChange | None:
        """The change for a bucket; ``None`` if it has no options, now and before."""
        entry = self._entries.get(name)
        if entry is not None and entry.only_creates:
            entry = None
        if entry and bucket and not is_named(self._services, "buckets", (entry.name,), bucket):
            # The start is not refused, or else any account could prevent it by taking a name.
            if _has_options(entry):
                self._of_other_owners.add(name)
            entry = None
        has_options = entry is not None and _has_options(entry)
        if not (has_options or (bucket is not None and APPLIED in bucket.documents)):
            return None
        from bleepstore.app.provisioning.bucket_changes import BucketChange  # most servers do not need it
        from bleepstore.app.provisioning.declared_documents import planned_bucket

        if bucket is None:
            assert entry is not None
            bucket = planned_bucket(self._services, entry)
        documents = {} if entry is None else self._documents.get(name, {})
        change = BucketChange(self._services, bucket, entry, documents)
        await change.plan()
        if change.undeclared:
            self._undeclared.add(name)
        return change
