"""The events of a bucket for one request, for as long as its caller has the right to them."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Sequence
from copy import copy
from time import monotonic

from bleepstore.auth.refusal_reasons import access_denied
from bleepstore.auth.signatures.signers import is_current
from bleepstore.auth.signatures.sigv4 import has_url_expired
from bleepstore.backoff import Backoff
from bleepstore.errors import S3Error
from bleepstore.events import Event
from bleepstore.exchange import Exchange
from bleepstore.fairness.holders import current_holder
from bleepstore.http.bodies.request_body import RequestBody
from bleepstore.http.connections.cycle import RequestCycle
from bleepstore.http.rehearsal_hooks import clock_offset
from bleepstore.metadata import BucketRecord, MetadataBusy
from bleepstore.metadata.watch_commands import ALL_BUCKETS, WatchReads
from bleepstore.s3.authorization import authorize_again, denied, may_have_changed
from bleepstore.s3.error_replies import FAULTS
from bleepstore.s3.listeners.event_feed import EventFeed, FeedTimer, Pages
from bleepstore.s3.listeners.listener_limit import ListenerLimit
from bleepstore.s3.listeners.visible_events import (
    WatchedEvent,
    are_buckets_hidden,
    event_size,
    is_hidden,
    visible_events,
)
from bleepstore.turns import is_set_within, next_turn

READ_TIMEOUT = 30.0
"""Seconds after which a client that does not read its reply is dropped."""
CHECK_INTERVAL = 30.0
"""Seconds between two authorizations while no event happens, and no bucket or user changes. A policy can
depend on the time, and the authorizer of a plugin on anything."""
END_TIMEOUT = 1.0
"""Seconds in which the client of an ended watch must read the rest of its reply."""
BUFFER_BYTES = 8 * 1024
"""Unsent bytes of a connection, in the process and again in the kernel, from which its listener waits. It is
also the size of a read: TLS passes a whole write to a buffer that its flow control does not count."""
FULL_SOCKET_DELAYS = 0.001, 0.5
"""The first and the longest delay between two checks of a full socket, in seconds."""

log = logging.getLogger("bleepstore.watching")


class _Listeners:
    """The listeners of one process."""

    def __init__(self) -> None:
        self.limit = ListenerLimit()
        self.feeds: dict[int, EventFeed] = {}
        """The feeds by bucket id."""
        self.pages: Pages = {}
        self.timer: FeedTimer | None = None


class BucketListener:
    """A :class:`bleepstore.watching.Watch` for its operation, and a ``Listener`` for the feed."""

    bucket: BucketRecord

    def __init__(self, x: Exchange, prefix: str, wants: Callable[[Event], bool] | None) -> None:
        self._x = copy(x)  # its time and identity change
        self._x.rights_seq = None  # a GET does not record it
        self._prefix = prefix
        self._wants = wants
        self._listeners: _Listeners = x.services.shared.setdefault(_Listeners, _Listeners())
        self._feed: EventFeed | None = None
        self._changed = asyncio.Event()
        self._has_ended = self._is_closed = False
        self._sending_since: float | None = None
        self._authorized_at = monotonic()
        self._sender: asyncio.Task[object] | None = None
        """The task that sends the reply through another ASGI server."""
        self._disconnect: asyncio.Task[None] | None = None
        self._batch = deque[WatchedEvent]()
        """Authorized events that :meth:`read` has not returned yet."""
        self._bucket_id = ALL_BUCKETS if x.bucket is None else x.bucket.id
        self.cursor = 0

    async def start(self) -> None:
        """Begin. Raises S3Error AccessDenied, NotImplemented, SlowDown, and errors of the metadata engine."""
        metadata = self._x.services.metadata
        reads = metadata.watch_reads
        if reads is None:
            raise S3Error("NotImplemented", "The server's metadata engine cannot store watched events.")
        await self._check_scope()
        self._listeners.limit.add(self, current_holder())
        try:
            await self._join(reads)
            self._limit_buffers(BUFFER_BYTES)
            self._sending_since = monotonic()
        except BaseException as error:
            self.end()
            is_unagreed = metadata.replicated and not metadata.is_cut_off
            if isinstance(error, MetadataBusy) and is_unagreed and not await reads.is_agreed():
                raise S3Error("NotImplemented", f"Listening for events is not available: {error}") from error
            raise

    async def _join(self, reads: WatchReads) -> None:
        services = self._x.services
        feeds = self._listeners.feeds
        bucket = self._bucket_id
        timer = self._listeners.timer = self._listeners.timer or FeedTimer(services, reads)
        for ended in [key for key, feed in feeds.items() if feed.has_ended]:
            del feeds[ended]
        while self._feed is None:
            feed = feeds.get(bucket)
            if feed is None or feed.has_ended:
                feed = feeds[bucket] = EventFeed(services, reads, bucket, self._listeners.pages, timer)
            if await feed.join(self):
                self._feed = feed
        if self._has_ended:  # another listener has taken its place
            self._feed.leave(self)

    async def read(self, seconds: float) -> Sequence[Event] | None:
        await self._wait_for_tls_client()
        self._sending_since = None
        deadline = monotonic() + seconds
        batch = self._batch
        self._notice_disconnect()
        if not batch:
            self._listeners.limit.release(self)
        try:
            while not (batch or self._has_ended) and (left := deadline - monotonic()) > 0:
                batch += await self._next_batch(left)
        except S3Error as error:
            self.end(f"its request is now refused with {error.code}")
        except FAULTS as fault:
            self.end(str(fault))
        if self._has_ended:
            return None
        self._sending_since = monotonic()
        events: list[Event] = []
        size = 0
        while batch and size < BUFFER_BYTES and not (events and batch[0][0] is not self.bucket):
            self.bucket, event = batch.popleft()
            events.append(event)
            size += event_size(event)
        return events

    async def _next_batch(self, seconds: float) -> Sequence[WatchedEvent]:
        feed = self._feed
        x = self._x
        assert feed is not None, "call start first"
        if self.cursor >= feed.last:
            self._changed.clear()
            if not await is_set_within(self._changed, seconds):
                return ()
        await next_turn()  # many listeners wake up together
        events = await feed.events_after(self.cursor) if self.cursor < feed.last else ()
        capacity = self._listeners.limit.reserve(self)
        wanted, end = self._select(events or (), capacity)
        is_lost = events is None
        events = ()  # the rest of the page must not stay in memory
        await self._authorize()  # after the read, so that no event is newer than the permissions
        if is_lost:
            self.end("events were deleted before it read them")
            return ()
        batch = await visible_events(x, list(wanted.values()), capacity)
        self.cursor = end if batch.examined == len(wanted) else list(wanted)[batch.examined - 1]
        self._listeners.limit.hold(self, batch.size)
        return batch.events

    def _select(self, events: Sequence[Event], capacity: int) -> tuple[dict[int, Event], int]:
        """The wanted events by number, until they exceed ``capacity`` bytes, and the last number seen."""
        wanted = {}
        number = self.cursor
        for event in events:
            number += 1
            if event.key.startswith(self._prefix) and (self._wants is None or self._wants(event)):
                wanted[number] = event
                capacity -= event_size(event)
                if capacity < 0:
                    break
        return wanted, number

    async def _authorize(self) -> None:
        """Check that the client may still listen. Raises S3Error."""
        x = self._x
        if x.services.metadata.is_cut_off:
            raise S3Error("ServiceUnavailable")
        x.now = x.services.clock()
        self._authorized_at = monotonic()
        if has_url_expired(x) and not clock_offset(x):  # other replies continue, but this one would never end
            raise access_denied("the presigned URL has expired")
        await authorize_again(x)
        await self._check_scope()

    async def _check_scope(self) -> None:
        """Check that the client may see the bucket and prefix, or all buckets. Raises S3Error."""
        x = self._x
        account = self._x.identity.account
        if x.bucket is None:
            if account is None or not account.is_administrator:  # the writes of all accounts pay for it
                raise access_denied("only the root account and its users can listen to all buckets")
            if await are_buckets_hidden(x):
                raise denied(x)
        elif x.bucket.id != self._bucket_id:
            raise S3Error("NoSuchBucket")
        elif await is_hidden(x, self._prefix):
            raise denied(x)

    async def aclose(self) -> None:
        """End the watch. Idempotent."""
        if not self._is_closed:
            self._limit_buffers(None)  # the connection may serve further requests
        self._is_closed = True
        self.end()
        if self._disconnect is not None:
            self._disconnect.cancel()
        if self._feed is not None:
            await self._feed.wait_until_released()

    def _limit_buffers(self, size: int | None) -> None:
        if isinstance(sender := self._x.sender, RequestCycle):
            sender.flow.limit_buffers(size)

    async def _wait_for_tls_client(self) -> None:
        """Wait while the socket of a TLS connection is full, because the buffer below TLS has no limit."""
        sender = self._x.sender
        backoff = Backoff(*FULL_SOCKET_DELAYS)
        if isinstance(sender, RequestCycle) and sender.tls is not None:
            while not self._has_ended and sender.flow.is_socket_full:  # noqa: ASYNC110 - no callback
                await asyncio.sleep(backoff.next_delay())

    def _notice_disconnect(self) -> None:
        """Watch for a disconnect: another ASGI server may silently accept data for a closed connection."""
        body = self._x.body
        if self._x.sender is None and self._disconnect is None and isinstance(body, RequestBody):
            self._sender = asyncio.current_task()
            self._disconnect = asyncio.create_task(body.wait_for_disconnect())

    def wake(self) -> None:
        self._changed.set()

    def supervise(self) -> None:
        sender = self._x.sender
        is_closed = isinstance(sender, RequestCycle) and (sender.disconnected or sender.half_closed)
        is_closed = is_closed or (self._disconnect is not None and self._disconnect.done())
        if is_closed or self._x.services.stopping.is_set():
            self.end()
        elif self._sending_since is not None and monotonic() - self._sending_since > READ_TIMEOUT:
            self.end(f"the client has not read its events within {READ_TIMEOUT:g} seconds")
        elif self._may_have_lost_right():
            self.wake()

    def _may_have_lost_right(self) -> bool:
        """Whether an idle listener must be authorized again. This check is fast."""
        x = self._x
        if may_have_changed(x) or x.services.metadata.is_cut_off:
            return True
        x.now = x.services.clock()
        has_expired = (has_url_expired(x) and not clock_offset(x)) or not is_current(x.identity, x)
        return has_expired or monotonic() >= self._authorized_at + CHECK_INTERVAL

    def end(self, cause: str = "") -> None:
        if self._has_ended:
            return
        self._has_ended = True
        x = self._x
        if cause:
            place = f"bucket {x.bucket_name}" if x.bucket_name else "all buckets"
            log.info("dropped a listener of %s, request %s: %s", place, x.request_id, cause)
        self._listeners.limit.remove(self)
        if self._feed is not None:
            self._feed.leave(self)
        self._batch.clear()
        self._changed.set()
        asyncio.get_running_loop().call_later(END_TIMEOUT, self._abort_unfinished_reply)

    def abort(self, cause: str) -> None:
        self.end(cause)
        self._abort_unfinished_reply()

    def _abort_unfinished_reply(self) -> None:
        if isinstance(sender := self._x.sender, RequestCycle):
            sender.abort_if_unread()
        elif self._sender is not None and not self._is_closed:
            self._sender.cancel()
