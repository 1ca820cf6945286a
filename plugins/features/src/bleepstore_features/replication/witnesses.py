"""Chooses the copies whose presence shows that a target on another server has not lost any.

A restore loses the copies that were sent last before the target stopped. So the witnesses are the last copy,
and the last one before each of the longest gaps. A witness is replaced only after it was found at the
target, so new copies do not hide a loss. A new process begins with the newest entries of the ledger.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from time import monotonic

from bleepstore.exchange import Services
from bleepstore.metadata.replication import LedgerEntry, ReplicationReads, TargetState

MIN_GAP = 0.2
"""Seconds without a copy in which a target may have been replaced."""
MAX_GAPS = 8
"""Gaps between two probes that get a witness."""
MAX_WITNESSES = 50
MAX_REPLACEMENTS = 3
"""Searches of the ledger for older witnesses, after the newer ones were deleted on purpose."""
_AFTER_ALL = (1 << 63) - 1


class Witnesses:
    """The witnesses of one bucket and one target."""

    def __init__(self, reads: ReplicationReads, target: TargetState) -> None:
        self.start = ""
        """The start of the target's server before the last probe. See ``replica_protocol.SERVER``."""
        self._reads = reads
        self._place = target.bucket, target.target
        self._loading = asyncio.Lock()
        self._is_loaded = False
        self._due: list[LedgerEntry] = []
        self._before_gaps: list[tuple[float, LedgerEntry]] = []
        self._last: tuple[float, LedgerEntry] | None = None
        self._replacements = 0

    async def load(self) -> None:
        """Load the last copies from the ledger. Call this before the first copy of this process."""
        async with self._loading:
            if not self._is_loaded:
                self._due = [*await self._reads.last_copies(*self._place, before=_AFTER_ALL)]
                self._is_loaded = True

    def add(self, copy: LedgerEntry) -> None:
        """Note a copy that the target has just stored."""
        now = monotonic()
        if self._last is not None and now - self._last[0] >= MIN_GAP:
            self._before_gaps.append((now - self._last[0], self._last[1]))
            if len(self._before_gaps) > MAX_GAPS:
                self._before_gaps.remove(min(self._before_gaps))
        self._last = (now, copy)
        self._replacements = 0

    def due(self) -> Sequence[LedgerEntry]:
        """The witnesses for a probe, the newest last. They stay until :meth:`keep`."""
        recent = [copy for _, copy in (*self._before_gaps, *filter(None, [self._last]))]
        self._due = [*self._due[:MAX_WITNESSES], *recent]
        self._before_gaps = []
        self._last = None
        return self._due

    def keep(self, copies: Sequence[LedgerEntry]) -> None:
        """End a probe. Only these witnesses are left for the next one."""
        self._due = [*copies]

    async def older(self, seq: int) -> Sequence[LedgerEntry]:
        """Replacements for a witness that was deleted on purpose."""
        self._replacements += 1
        if self._replacements > MAX_REPLACEMENTS:
            return ()
        return await self._reads.last_copies(*self._place, before=seq)

    def clear(self) -> None:
        """Forget all witnesses. The target is being filled, and its new copies become the witnesses."""
        self._due = []
        self._before_gaps = []
        self._last = None


def all_witnesses(services: Services) -> dict[tuple[int, str], Witnesses]:
    """The witnesses of this process, by bucket id and target name."""
    known: dict[tuple[int, str], Witnesses] = services.shared.setdefault(Witnesses, {})
    return known


def witnesses_of(services: Services, target: TargetState) -> Witnesses:
    known = all_witnesses(services)
    place = (target.bucket, target.target)
    if place not in known:
        assert services.metadata.replication is not None
        known[place] = Witnesses(services.metadata.replication, target)
    return known[place]
