"""Collects replies into batches for the access log and the metrics.

A request only adds a tuple. Processing hundreds of tuples in one loop is faster than processing one after
each request, because the code and its data stay in the cache of the processor.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import TypeAlias

from bleepstore.access import Identity
from bleepstore.exchange import EndedReply

SIZE = 500
"""Replies per batch. Waking the log's thread and writing costs as much as formatting 200 lines."""
INTERVAL = 0.25
"""Seconds after which a smaller batch is processed."""
CONSOLE = "BleepStore-Console"
"""User-Agent of the console. Each of its pages causes several requests."""

Entry: TypeAlias = tuple[
    int, str, int, str, str, str, str | None, str | None, Identity, str, int, int, float, bool, str
]
"""Time, request id, status, error, operation, method, bucket, key, identity, address, bytes received and
sent, seconds, whether the reply was complete, and why access was denied."""


def is_of_console(reply: EndedReply) -> bool:
    return bool(getattr(reply.exchange, "headers", {}).get("user-agent") == CONSOLE)


class ReplyBatches:
    """A reply observer that passes batches to its receivers. A killed process loses its last batch."""

    def __init__(
        self, *receivers: Callable[[Sequence[Entry]], None], count_probes: Callable[[int], None] | None = None
    ) -> None:
        """Collect replies for the receivers.

        ``count_probes`` gets the number of replies with status 404 to the console in a batch. With such
        requests, the console finds out which settings and names exist.
        """
        self._receivers = receivers
        self._count_probes = count_probes
        self._probes = 0
        self._entries: list[Entry] = []
        self._timer: asyncio.TimerHandle | None = None

    def __call__(self, reply: EndedReply) -> None:
        x = reply.exchange
        status = reply.status
        # fmt: off
        self._entries.append((
            x.now, x.request_id, status, x.error, reply.operation, x.method, x.bucket_name, x.key,
            reply.identity, x.client, reply.received, reply.sent, reply.seconds, reply.whole,
            "" if status < 403 else self._note_error(reply),
        ))
        # fmt: on
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(INTERVAL, self.flush)
        elif len(self._entries) >= SIZE:
            self.flush()

    def _note_error(self, reply: EndedReply) -> str:
        """Count a probe of the console. Returns why access was denied."""
        if reply.status == 404 and is_of_console(reply):
            self._probes += 1
        return reply.refusal if reply.status == 403 else ""

    def flush(self) -> None:
        """Process the collected replies now."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._entries:
            entries, self._entries = self._entries, []
            for receive in self._receivers:
                receive(entries)
        probes, self._probes = self._probes, 0
        if probes and self._count_probes is not None:
            self._count_probes(probes)

    close = flush
