"""A sender's link to its target: the checked destination, and the stored state of the target."""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from math import inf
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata.replication import WORKING, TargetState
from bleepstore.metadata.replication_commands import RecordTarget

from bleepstore_features.replication import failures
from bleepstore_features.replication.destination import Destination, open_destination, probe_bucket, stamp_for
from bleepstore_features.replication.failures import unusable
from bleepstore_features.replication.refill_record import Refill, write_refill
from bleepstore_features.replication.remote_target import remote_target
from bleepstore_features.replication.witnesses import witnesses_of

PROBE_INTERVAL = 60.0
"""Seconds after which the bucket of a target is checked again, if there is something to send."""
RECORD_INTERVAL = 60.0
"""Seconds after which an unchanged error of a target is stored again, with its new time."""

log = logging.getLogger("bleepstore.replication")


class TargetLink:
    def __init__(self, services: Services, target: TargetState) -> None:
        self.name = f"replication target {target.target} of bucket {target.bucket_name}"
        self.state = target.state
        self.identity = target.identity
        """See :attr:`Destination.identity`."""
        self.remote = remote_target(services, target.target)
        """``None`` for a bucket of this server. Each source probes it, because their permissions differ."""
        self._services = services
        self._target = target
        self._destination: Destination | None = None
        self._probe_at = 0.0
        self._connecting = asyncio.Lock()
        self._error = ""
        self._record_at = 0.0
        self._is_logged = target.state != WORKING
        """Whether the log has a line about this bucket, and so needs one when the target works again."""

    async def connect(self, *, is_retry: bool = False) -> Destination:
        """Probe the bucket, unless that was done recently. Raises ClientError.

        ``is_retry``: a refused write is repeated. Another server then gets no probe in addition.
        """
        async with self._connecting:
            destination = self._destination
            self._destination = None  # the link stays disconnected if the probe fails
            remote = self.remote
            if remote is None:
                if destination is None or monotonic() >= self._probe_at:
                    destination = await self._open()
                    await destination.probe()
                    self._probe_at = monotonic() + PROBE_INTERVAL
            else:
                destination = destination or await self._open()  # first, because it checks the sources
                probe = partial(probe_bucket, bucket=destination.bucket, headers={})
                identity = await remote.identity(probe, inf if is_retry else PROBE_INTERVAL)
                if not remote.is_current(destination.client):
                    destination = await self._open()
                destination.identify(identity)
            if destination.identity not in ("", self.identity):
                await self._begin_refill()
                await self._apply(self.state, identity=destination.identity)
            self.identity = destination.identity
            self._destination = destination
            return destination

    async def _begin_refill(self) -> None:
        """Record that the target has a new bucket, if it had one before.

        This must precede the walk that fills the bucket.
        """
        if self.identity:
            log.warning("%s has a new bucket; sending all versions again", self.name)
            refill = Refill(self._services.clock(), needs_comparison=False)
            await write_refill(self._services, self._target, refill)
            witnesses_of(self._services, self._target).clear()

    async def _open(self) -> Destination:
        source = await self._services.metadata.bucket(self._target.bucket_name)
        if source is None or source.id != self._target.bucket:
            raise unusable("The source bucket was deleted.")
        return await open_destination(self._services, source, self._target.target)

    @property
    def is_connected(self) -> bool:
        return self._destination is not None

    def probe_soon(self) -> None:
        self._probe_at = 0.0
        if self.remote is not None:
            self.remote.doubt()

    def retry_now(self) -> None:
        """End the delay after a failed probe."""
        if self.remote is not None:
            self.remote.retry_now()

    def shared_delay(self, error: Exception) -> float | None:
        """Seconds until the next probe, if this is the error of a probe that all buckets share."""
        return self.remote.delay if self.remote is not None and self.remote.is_failure(error) else None

    async def release(self, destination: Destination) -> None:
        """End the use of a destination. If its client was replaced, close the last connections."""
        if self.remote is not None and not self.remote.is_current(destination.client):
            await destination.aclose()

    def disconnect(self) -> None:
        """Drop the destination, so that the next request is a probe."""
        if self._destination is not None:
            self.probe_soon()
        self._destination = None

    async def record(self, state: str, error: Exception | None = None) -> None:
        """Store the state of the target, and log a change."""
        text = "" if error is None else failures.message(error)
        is_same_error = error is not None and state == self.state and text == self._error
        if is_same_error and monotonic() < self._record_at:
            return
        is_shared = error is not None and self.shared_delay(error) is not None
        previous = self.state
        self.state = state  # before the await, because several keys report the same change
        try:
            await self._apply(state, error=text)
        except BaseException:
            self.state = previous
            raise
        self._error = text
        self._record_at = monotonic() + RECORD_INTERVAL
        if state == WORKING:
            if self._is_logged:
                log.info("%s has recovered", self.name)
            self._is_logged = False
        elif state != previous:
            self._log_failure(state, text, is_shared=is_shared)

    def _log_failure(self, state: str, text: str, *, is_shared: bool) -> None:
        """Log a failure.

        With ``is_shared``, all buckets with this target get the error, and only the first one logs it.
        """
        if self.remote is not None:
            if is_shared and self.remote.logged_state == state:
                return
            self.remote.logged_state = state
        self._is_logged = True
        log.warning("%s is %s: %s", self.name, state, text)

    async def _apply(self, state: str, *, error: str = "", identity: str = "") -> None:
        stamp = stamp_for(self._services, self._target)
        await self._services.metadata.apply(
            RecordTarget(**stamp, state=state, error=error, identity=identity)
        )
