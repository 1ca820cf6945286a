"""A sender's link to its target: the checked destination, and the stored state of the target."""

from __future__ import annotations

import asyncio
import logging
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata.replication import WORKING, TargetState
from bleepstore.metadata.replication_commands import RecordTarget
from bleepstore.replication.destination import Destination, open_destination
from bleepstore.replication.failure_reasons import unusable
from bleepstore.replication.target_settings import replication_settings

PROBE_INTERVAL = 60.0
"""Seconds after which the bucket of a target is checked again, if there is something to send."""

log = logging.getLogger("bleepstore.replication")


class TargetLink:
    def __init__(self, services: Services, target: TargetState) -> None:
        self.name = f"replication target {target.target} of bucket {target.bucket_name}"
        self.state = target.state
        self.identity = target.identity
        """See :attr:`Destination.identity`."""
        self._services = services
        self._target = target
        self._is_remote = target.target in replication_settings(services.settings).targets
        self._destination: Destination | None = None
        self._probe_at = 0.0
        self._connecting = asyncio.Lock()

    async def connect(self, *, is_retry: bool = False) -> Destination:
        """Probe the bucket, unless that was done recently. Raises ClientError.

        ``is_retry``: a refused write is repeated. Another server then gets no probe in addition.
        """
        async with self._connecting:
            destination = self._destination
            if destination is None or (monotonic() >= self._probe_at and not (is_retry and self._is_remote)):
                await self.disconnect()
                self._destination = destination = await self._open()
                self._probe_at = monotonic() + PROBE_INTERVAL
            return destination

    async def _open(self) -> Destination:
        source = await self._services.metadata.bucket(self._target.bucket_name)
        if source is None or source.id != self._target.bucket:
            raise unusable("The source bucket was deleted.")
        destination = await open_destination(self._services, source, self._target.target)
        try:
            await destination.probe()
            if destination.identity not in ("", self.identity):
                await self._apply(self.state, identity=destination.identity)
        except BaseException:
            await destination.aclose()
            raise
        self.identity = destination.identity
        return destination

    @property
    def is_connected(self) -> bool:
        return self._destination is not None

    def probe_soon(self) -> None:
        self._probe_at = 0.0

    async def release(self, destination: Destination) -> None:
        """Call this after using a destination. If it was replaced, its last connections are closed."""
        if destination is not self._destination:
            await destination.aclose()

    async def close_idle(self) -> None:
        if self._destination is not None:
            await self._destination.aclose()

    async def disconnect(self) -> None:
        """The next request will be a probe."""
        await self.close_idle()
        self._destination = None

    async def record(self, state: str, error: str = "") -> None:
        """Store the state of the target, and log a change."""
        previous, self.state = self.state, state  # at once, because several keys report the same change
        try:
            await self._apply(state, error=error)
        except BaseException:
            self.state = previous
            raise
        if state == WORKING:
            log.info("%s works again", self.name)
        elif state != previous:
            log.warning("%s is %s: %s", self.name, state, error)

    async def _apply(self, state: str, *, error: str = "", identity: str = "") -> None:
        services, target = self._services, self._target
        await services.metadata.apply(
            RecordTarget(
                id=services.new_id(),
                at=services.clock(),
                bucket=target.bucket,
                target=target.target,
                state=state,
                error=error,
                identity=identity,
            )
        )
