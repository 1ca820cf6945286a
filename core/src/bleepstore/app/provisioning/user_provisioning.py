"""Applies the users, groups and policies of the configuration, and the removal of their entries.

If the store cannot take them, the server runs, reports a problem and tries again. :mod:`.user_changes` has
the rules for a single entry.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import TypeVar

from bleepstore.app.provisioning.configured_buckets import configured_buckets
from bleepstore.app.provisioning.entry_sources import Undeclared
from bleepstore.app.provisioning.removed_users import applied_entries
from bleepstore.app.provisioning.user_changes import EntryChange
from bleepstore.auth.policies.named_buckets import NamedBucket
from bleepstore.auth.users.iam_records import GroupRecord, PolicyRecord, UserRecord
from bleepstore.config.parsing.file import dotted
from bleepstore.config.parsing.mistakes import Reporter
from bleepstore.config.user_checks import check_users
from bleepstore.exchange import Services
from bleepstore.metadata import (
    MetadataBusy,
    MetadataDamaged,
    MetadataFull,
    MetadataUnavailable,
    Reason,
    Refused,
)
from bleepstore.problems import Problem
from bleepstore.settings import ConfigError, GroupSettings, IamUserSettings

T = TypeVar("T")

RACE_ATTEMPTS = 10
"""Attempts for an entry that other nodes change at the same time."""
RACE_DELAY = 0.05
"""Seconds between these attempts."""

log = logging.getLogger("bleepstore")


async def _each(names: list[str], apply: Callable[[str], Awaitable[None]]) -> MetadataDamaged | None:
    """Apply entries, and take them off the list. A damaged row must not delay the others, and is returned."""
    damage = None
    for name in list(names):
        try:
            await apply(name)
        except MetadataDamaged as error:
            damage = error
        else:
            names.remove(name)
    return damage


class UserProvisioning:
    """The state of one process."""

    def __init__(self, services: Services) -> None:
        """Check that the configured users are valid, and can be stored. Raises ConfigError."""
        settings = services.settings
        # If a program embeds the server, the loader of the configuration has not checked the settings.
        check_users(settings, Reporter(lambda *at: dotted(at)))
        if services.metadata.iam_seq is None:
            raise ConfigError(f"users: the metadata engine {settings.metadata.engine} cannot store users")
        self._services = services
        keys = {key.access_key for user in settings.users for key in user.key_pairs}
        apply_user = partial(EntryChange.user, all_keys=keys)
        self._entries: dict[str, Callable[[EntryChange], Awaitable[None]]] = {
            **{PolicyRecord.document(n): partial(EntryChange.policy, name=n) for n in settings.policies},
            **{GroupRecord.document(n): partial(EntryChange.group, name=n) for n in settings.groups},
            **{UserRecord.document(u.user_name): partial(apply_user, entry=u) for u in settings.users},
        }
        """The function that applies each entry, by document name. An entry refers only to earlier ones."""
        self._pending = list(self._entries)
        self._taken_keys: dict[str, dict[str, str]] = {}
        """The access keys of each entry that other users have, with the names of these users."""
        self._fault = ""
        """Why the last attempt failed."""
        self._removals: list[str] | None = None
        """The removed entries that are left; ``None`` before they were listed."""
        self._has_reported = False
        self._undeclared: set[str] = set()

    async def undeclared(self) -> list[Undeclared]:
        """The entries that the configuration lacks, and that a start would not revoke. It writes nothing."""
        entries = []
        for name in await self._removed():
            with suppress(MetadataDamaged):  # applying it reports that
                if entry := await EntryChange(self._services).remove(name):
                    self._undeclared.add(name)
                    entries.append(entry)
        return entries

    async def preview(self) -> list[str]:
        """A line for each change that a start would make. It writes nothing."""
        # One change for all entries, because later ones read what earlier ones have created.
        change = EntryChange(self._services, is_preview=True)
        for name in await self._removed():
            await change.remove(name)
        for prepare in self._entries.values():
            await prepare(change)
        return change.changes()

    async def attempt(self) -> bool:
        """Apply the entries that are not applied yet. Returns whether none is left."""
        metadata = self._services.metadata
        try:
            if self._removals is None:
                self._removals = await self._removed()
            damage = await _each(self._removals, self._apply_removal)
            if damage := await _each(self._pending, self._apply) or damage:
                raise damage
            if not self._has_reported:
                await self._report()
                self._has_reported = True
            for name, keys in list(self._taken_keys.items()):
                owners = [await metadata.iam_document(f"key/{key}") for key in keys]
                has_freed_key = not all(owners)
                if has_freed_key:
                    await self._apply(name)
        except MetadataFull:
            self._fail("the disk is full")
        except (MetadataBusy, MetadataUnavailable) as error:
            self._fail(str(error) or "the metadata is not accepting changes")
        except Refused as refused:
            if refused.reason is not Reason.IAM_CHANGED:
                raise
            self._pending = list(self._entries)  # a group or a policy may have been deleted
            self._fail("the users were changed concurrently")
        else:
            self._fault = ""
        return not (self._fault or self._taken_keys)

    async def problems(self, services: Services) -> list[Problem]:
        """The problems that ``bleepstore status`` shows."""
        problems = [
            Problem(
                kind="user-key-taken",
                subject=key,
                severity="warning",
                text=f"{text}.",
                remedy=f"Change the access key in `users`, or remove it with `bleepstore user key {owner} "
                f"--remove {key}`; the server will then apply it.",
            )
            for key, owner, text in self._conflicts()
        ]
        for name in sorted(self._undeclared):
            if undeclared := await EntryChange(services).remove(name):
                problems.append(undeclared.problem())
        if self._fault:
            text = f"Some configured users, groups or policies have not been applied: {self._fault}."
            remedy = "Fix the cause. The server retries every second, so no restart is needed."
            problems.append(Problem(kind="users-not-applied", severity="critical", text=text, remedy=remedy))
        return problems

    def _conflicts(self) -> Iterator[tuple[str, str, str]]:
        """Each taken key, the user who has it, and a text."""
        for name, keys in self._taken_keys.items():
            for key, owner in keys.items():
                user = name.partition("/")[2]
                text = (
                    f"users: {user} was not given the access key {key}, because user {owner} already has it"
                )
                yield key, owner, text

    def _fail(self, fault: str) -> None:
        if fault != self._fault:
            log.warning("the configured users have not been applied yet, will retry: %s", fault)
        self._fault = fault

    async def _apply(self, name: str) -> None:
        change, _ = await self._commit(self._entries[name])
        self._taken_keys.pop(name, None)
        if change.taken_keys:
            self._taken_keys[name] = change.taken_keys

    async def _commit(self, prepare: Callable[[EntryChange], Awaitable[T]]) -> tuple[EntryChange, T]:
        attempts = 0
        while True:
            attempts += 1
            change = EntryChange(self._services)
            try:
                result = await prepare(change)
                await change.commit()
            except Refused:
                if attempts == RACE_ATTEMPTS:
                    raise
                await asyncio.sleep(RACE_DELAY)
            else:
                return change, result

    async def _report(self) -> None:
        """Log what the operator may not expect."""
        settings = self._services.settings
        users = self._services.users
        for _, _, text in self._conflicts():
            log.warning("%s", text)
        buckets = {NamedBucket.parse(bucket.name).name for bucket in configured_buckets(settings)}
        for name, group in settings.groups.items():
            await self._report_buckets(f"group {name}", group, buckets)
        for user in settings.users:
            await self._report_buckets(f"user {user.user_name}", user, buckets)
        if users is not None and (line := await users.unable_to_sign()):
            log.warning("%s", line)

    async def _removed(self) -> list[str]:
        return [name async for name in applied_entries(self._services.metadata) if name not in self._entries]

    async def _apply_removal(self, name: str) -> None:
        _, undeclared = await self._commit(partial(EntryChange.remove, name=name))
        if undeclared is not None:
            self._undeclared.add(name)
            log.warning("%s", undeclared.problem().text)

    async def _report_buckets(
        self, holder: str, entry: IamUserSettings | GroupSettings, configured: set[str]
    ) -> None:
        """Warn of permissions with a ``*``, or for a bucket that neither exists nor is ``configured``."""
        targets = [grant.partition(":")[2] for grant in entry.rights if not grant.startswith("arn:")]
        for target in targets:
            if "*" in target:
                log.warning(
                    "%s: the * in %s is not a wildcard; a folder includes all its keys", holder, target
                )
        for bucket in sorted({target.partition("/")[0] for target in targets if target} - configured):
            if await self._services.metadata.bucket(bucket) is None:
                log.warning(
                    "%s: has permissions for the bucket %s, which does not exist; see `buckets`",
                    holder,
                    bucket,
                )
