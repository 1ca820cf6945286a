"""Keeps access key and user agent of events out of the log until all nodes know them.

A write must not fail because of them. The first such writes wait for the agreement on the feature level. If
it fails, these and all later writes continue at once, without that part of their ``origin``.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from bleepstore.events import CLIENT_LEVEL, CLIENT_SEPARATOR
from bleepstore.metadata import MetadataBusy
from bleepstore.metadata.commands import Command, Reserve

from bleepstore_metadata_raft.replication.level_agreement import LevelAgreement


class EventClients:
    """The cluster uses this while its level is below ``CLIENT_LEVEL``."""

    def __init__(self, levels: LevelAgreement) -> None:
        self._levels = levels
        self._has_waited = False

    def must_wait(self, command: Command) -> bool:
        """Whether to call :meth:`wait` before the command is submitted. Otherwise it names no client now."""
        write: Any = command.command if isinstance(command, Reserve) else command
        request, _, client = (getattr(write, "origin", None) or "").partition(CLIENT_SEPARATOR)
        if client and self._has_waited:
            self._levels.want(CLIENT_LEVEL)
            write.origin = request
            return False
        return bool(client)

    async def wait(self) -> None:
        """Wait until the level is reached, or a node does not agree."""
        with suppress(MetadataBusy):
            await self._levels.reach(CLIENT_LEVEL)
        self._has_waited = True
