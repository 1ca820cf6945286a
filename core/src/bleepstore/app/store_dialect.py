"""Records the dialect of the configuration in the store, and gives each process the one that is recorded.

A single server does both before its first request. A node of a cluster must start without the other nodes,
and any of them can record a dialect later. See ``specs/minio/dialects.md``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import TypeAlias

from bleepstore.app.plugins.hooks import Hooks, StartFailed
from bleepstore.dialects import Dialect, DialectSpec
from bleepstore.errors import S3Error
from bleepstore.exchange import Exchange, Handler, Reply, Services
from bleepstore.metadata import MetadataBusy, MetadataFull, MetadataUnavailable, Refused
from bleepstore.metadata.commands.store_commands import SetDialect
from bleepstore.problems import Problem
from bleepstore.settings import ServerSettings

AWS = "aws"
"""The value of the settings that asks for no dialect."""
RETRY_SECONDS = 5.0
_PACKAGES = {"minio": "bleepstore-minio-compat"}

Find: TypeAlias = "Callable[[str, str, Mapping[str, str]], Awaitable[Handler | None]]"

log = logging.getLogger("bleepstore")


def check_dialect_names(hooks: Hooks, server: ServerSettings) -> None:
    """Check that a plugin has each dialect that the settings name. Raises StartFailed."""
    for at, name in (("dialect", server.dialect), ("new_store_dialect", server.new_store_dialect)):
        if name not in ("", AWS):
            _build(hooks, name, f"server.{at} is {name!r}")


def named_dialect(hooks: Hooks, name: str) -> Dialect | None:
    """The dialect for a value of ``server.dialect``. Raises StartFailed."""
    return None if name == AWS else _build(hooks, name, f"server.dialect is {name!r}")


def _build(hooks: Hooks, name: str, subject: str) -> Dialect:
    """Build the named dialect. Raises StartFailed with a message that begins with ``subject``."""
    of_plugins = hooks.by_plugin("dialects", DialectSpec)
    hooks.check_named("dialect", of_plugins, [AWS])
    specs = [spec for _, spec in of_plugins]
    for spec in specs:
        if spec.name == name:
            dialect: Dialect = spec.build()
            return dialect
    remedy = f"valid names are {', '.join((AWS, *(spec.name for spec in specs)))}"
    if name in _PACKAGES:
        remedy = f"install {_PACKAGES[name]}, and do not list it in plugins.disabled"
    raise StartFailed(f"{subject}, but no plugin provides this dialect; {remedy}")


class StoreDialect:
    """Sets ``Services.dialect`` in one process."""

    def __init__(self, hooks: Hooks, services: Services) -> None:
        self._hooks = hooks
        self._services = services
        self._started = services.clock()
        self._seen: int | None = -1
        """The ``iam_seq`` at which the record was last read."""
        self._unusable = ""
        """Why this node cannot serve the recorded dialect."""
        self._waiting = ""
        """Why the dialect of the configuration is not recorded yet."""

    async def open(self, *, record: bool) -> None:
        """Use the recorded dialect. ``record``: first record that of the settings. Raises StartFailed."""
        metadata = self._services.metadata
        check_dialect_names(self._hooks, self._services.settings.server)
        wanted = self._wanted()
        if wanted and await metadata.recorded_dialect() is None:
            engine = self._services.settings.metadata.engine
            raise StartFailed(f"server.dialect: the metadata engine {engine} cannot record a dialect")
        if wanted and record and not metadata.replicated and not await metadata.recorded_dialect():
            await self._record(wanted)
        await self._read()
        if self._unusable:
            raise StartFailed(self._unusable)

    def _wanted(self) -> str:
        server = self._services.settings.server
        is_new = self._services.metadata.fresh
        name = server.dialect or (server.new_store_dialect if is_new else "")
        return "" if name == AWS else name

    async def _record(self, name: str) -> None:
        """Record the dialect in the store. Raises StartFailed, and the errors of ``apply``."""
        prefix = _build(self._hooks, name, f"server.dialect is {name!r}").refused_key_prefix
        command = SetDialect(**self._services.stamp(), name=name, refused_key_prefix=prefix)
        try:
            await self._services.metadata.apply(command)
        except Refused as refused:
            raise StartFailed(
                f"server.dialect: {refused.detail}. With the dialect {name}, no request could reach a key "
                f"that begins with {prefix!r}. Rename or delete all such keys, with their versions and "
                "uploads, while the server runs without the setting"
            ) from None
        except MetadataFull:
            raise StartFailed(
                "server.dialect: the disk is too full to record it; free up space, or start without the "
                "setting"
            ) from None
        log.info("this store now has the dialect %s", name)

    async def _read(self) -> None:
        services = self._services
        seq = services.metadata.iam_seq
        configured = services.settings.server.dialect
        if services.dialect is None and (name := await services.metadata.recorded_dialect()):
            subject = f"this store has the dialect {name}"
            if configured not in ("", name):
                self._unusable = (
                    f"{subject}, which cannot be changed, but server.dialect is {configured!r}; remove the "
                    "setting, or import the objects into a new store"
                )
                return
            try:
                services.dialect = _build(self._hooks, name, subject)
            except StartFailed as error:
                self._unusable = str(error)
                return
        self._seen = seq

    # --- in a cluster ---------------------------------------------------------------------------------

    def guard(self, answer: Handler, find: Find) -> tuple[Handler, Find]:
        """Wrap the functions of the routing, so that no request is answered by outdated rules."""
        metadata = self._services.metadata

        async def answer_after_reading(x: Exchange) -> Reply:
            await self._read()
            if self._unusable:
                raise S3Error("ServiceUnavailable", "This node cannot serve the store's dialect.")
            return await answer(x)

        async def find_after_reading(path: str, query: str, headers: Mapping[str, str]) -> Handler | None:
            if self._seen != metadata.iam_seq:
                await self._read()
            return await find(path, query, headers)

        def guarded(x: Exchange) -> Awaitable[Reply]:
            return answer(x) if self._seen == metadata.iam_seq else answer_after_reading(x)

        return guarded, find_after_reading

    async def record_in_cluster(self, services: Services) -> None:
        """The task that records the dialect of the settings, as soon as all nodes and all keys allow it."""
        metadata = services.metadata
        wanted = self._wanted()
        while wanted and not await metadata.recorded_dialect():
            try:
                await metadata.current()
                if not (services.settings.server.dialect or await self._is_new_cluster()):
                    break
                if not await metadata.recorded_dialect():
                    await self._record(wanted)
            except (StartFailed, MetadataBusy, MetadataUnavailable) as error:
                self._waiting = str(error)
                await asyncio.sleep(RETRY_SECONDS)
        self._waiting = ""
        await self._read()

    async def _is_new_cluster(self) -> bool:
        # The age of the buckets decides, because a node that joins an older cluster also begins empty.
        buckets = await self._services.metadata.all_buckets(after="", limit=1000)
        return all(not isinstance(one, str) and one.created >= self._started for one in buckets.entries)

    async def problems(self, services: Services) -> Sequence[Problem]:
        await self._read()
        if self._unusable:
            text = f"This node cannot serve S3 requests: {self._unusable}."
            remedy = "Fix this node's installation or configuration, then restart it."
            return [
                Problem(
                    kind="dialect-unusable",
                    severity="critical",
                    text=text,
                    remedy=remedy,
                    fails_requests=True,
                )
            ]
        if self._waiting and services.dialect is None:
            text = f"The store still uses AWS's rules, not the dialect {self._wanted()}: {self._waiting}."
            remedy = "Upgrade and start all nodes, and remove any object keys listed in this problem."
            return [Problem(kind="dialect-waiting", severity="warning", text=text, remedy=remedy)]
        return ()
