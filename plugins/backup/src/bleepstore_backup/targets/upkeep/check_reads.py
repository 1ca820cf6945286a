"""Reads files of a backup target to verify them, and keeps the downloads of a day (UTC) below a limit.

The files are *points* (backups), their *bases* (full copies of the database) and *blobs* (object data). All
consist of encrypted, authenticated blocks, so a file that can be read to its end is intact.

Routine reads (``read_in_turn``, ``read_blobs``) pause at the limit, even inside a file, and continue
on a later day. Reads that protect data (``read_now``, ``prove``) count towards the limit, but may exceed it.
The counts and positions are kept in the node's local record. Nothing at the target is changed.
"""

from __future__ import annotations

import contextlib
import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from bleepstore._time_units import DAY
from bleepstore.metadata.encryption import BLOCK
from bleepstore.objects.encryption.ciphers import STORED_BLOCK

from bleepstore_backup.blobs import in_groups
from bleepstore_backup.targets.encryption import HEADER
from bleepstore_backup.targets.files import FILE_FAULTS, MAX_STEP, TargetFiles
from bleepstore_backup.targets.local_record import LocalRecord

DAILY_LIMIT = 100_000_000
"""The default limit in bytes, for a target that is not a folder."""


class LimitReached(Exception):
    """A read has paused before the end of its file, and has found no fault so far."""


class CheckReads:
    """Verifies files within a limit of bytes a day, which may be infinite.

    A read returns the fault of the file, or an empty text if it is intact. It raises TargetFailed if the
    target as a whole fails.
    """

    def __init__(self, files: TargetFiles, record: LocalRecord, now: int, limit: float) -> None:
        self._files = files
        self._record = record
        self._day = now // DAY
        self.is_limited = limit < math.inf
        files.reads_in_steps = self.is_limited

        # Routine reads stop at three quarters of the limit, but blobs always get a tenth of it. The rest is
        # for the day's other backups, each of which reads the description of a point.
        self._routine_limit = limit * 0.75
        self._guaranteed_for_blobs = limit * 0.1
        self._reserved = 0

        saved = json.loads(record.facts.reads_json or "{}")
        self._used_by_earlier_runs = 0
        self._used_for_blobs = 0
        if saved.get("day") == self._day:
            self._used_by_earlier_runs, self._used_for_blobs = saved["bytes"]
        self._positions: dict[str, int] = saved.get("positions", {})
        """The block at which the reading of each file has paused or failed."""
        self._queue: list[str] = saved.get("queue", [])
        """The points and bases that wait for a routine read."""
        self.proven: set[str] = set(saved.get("proven", ()))
        """The points and bases that were read to their end."""

    def save(self) -> None:
        state = {
            "day": self._day,
            "bytes": (self.used, self._used_for_blobs),
            "positions": self._positions,
            "queue": self._queue,
            "proven": sorted(self.proven),
        }
        self._record.facts.reads_json = json.dumps(state)

    @property
    def used(self) -> int:
        """The bytes that this node's runs have downloaded today."""
        return self._used_by_earlier_runs + self._files.received_bytes

    @contextlib.contextmanager
    def without_limit(self, *, when: bool) -> Iterator[None]:
        """Lift the limit inside a ``with`` statement, if ``when`` is true."""
        was_limited = self.is_limited
        routine_limit = self._routine_limit
        if when:
            self.is_limited = False
            self._routine_limit = math.inf
        try:
            yield
        finally:
            self.is_limited = was_limited
            self._routine_limit = routine_limit

    def reserve(self, size: int) -> None:
        """Set bytes aside for later reads of this day that cannot wait."""
        self._reserved = size

    def fits(self, size: int) -> bool:
        """Whether a routine read of ``size`` bytes stays below the limit."""
        return self.used + self._reserved + size < self._routine_limit

    def _is_below_limit(self) -> bool:
        return self.fits(0)

    def keep_only(self, is_listed: Callable[[str], bool]) -> None:
        """Forget the files that the target no longer has."""
        self._positions = {name: block for name, block in self._positions.items() if is_listed(name)}
        self._queue = [name for name in self._queue if is_listed(name)]
        self.proven = {name for name in self.proven if is_listed(name)}

    async def read_now(self, name: str, size: int = 0) -> str:
        """Read a file whatever the limit is. Pass its stored ``size`` if it is probably damaged."""
        if self.is_limited and size > MAX_STEP:
            # One bad block saves the download of a large file. So try the likely one first: the block where
            # an earlier read has stopped, or else the last one.
            last_block = (size - HEADER - 1) // STORED_BLOCK
            likely_block = self._positions.get(name, last_block)
            if likely_block != 0:
                with contextlib.suppress(LimitReached):
                    fault = await self._read(name, likely_block, may_continue=lambda: False)
                    if fault:
                        return fault
        return await self._read(name, first_block=0)

    async def prove(self, name: str, size: int) -> str:
        """Verify a point or base before others are deleted in its favor.

        If it does not fit into the limit, earlier reads count, and only its unread part is downloaded.
        """
        if self.fits(size):
            fault = await self.read_now(name)
        elif name in self.proven:
            return ""
        else:
            fault = await self._read(name, self._positions.get(name, 0))
        self._note_result(name, fault)
        return fault

    async def read_in_turn(self, names: Iterable[str]) -> Mapping[str, str]:
        """Add points and bases to the queue, and read it up to the limit. Returns the faults by name."""
        self._queue = list(dict.fromkeys((*self._queue, *names)))  # a queued file keeps its place

        faults = {}
        while self._queue and self._is_below_limit():
            name = self._queue[0]
            try:
                fault = await self._read(name, self._first_block_of(name), self._is_below_limit)
            except LimitReached:
                break
            self._note_result(name, fault)
            if fault:
                faults[name] = fault
        return faults

    async def _read_blob(self, name: str) -> str:
        """Read the file of a blob. Raises :class:`LimitReached`, after which a later call continues in it."""
        used_before = self.used

        def may_continue() -> bool:
            used_for_blobs = self._used_for_blobs + self.used - used_before
            return self._is_below_limit() or used_for_blobs < self._guaranteed_for_blobs

        if not may_continue():
            raise LimitReached
        try:
            return await self._read(name, self._first_block_of(name), may_continue)
        finally:
            self._used_for_blobs += self.used - used_before

    async def read_blobs(self, sizes: Mapping[str, int]) -> list[str]:
        """Read the files of blobs until the limit, and return the results of the first ones in order.

        ``sizes`` has the stored size of each file, by name.
        """
        if self.fits(sum(sizes.values())):
            # The limit is only reached if a file has grown since it was listed.
            with contextlib.suppress(LimitReached):
                return await self._read_in_parallel(list(sizes))

        # One file after another, so that at most one of them pauses.
        faults = []
        with contextlib.suppress(LimitReached):
            for name in sizes:
                faults.append(await self._read_blob(name))
        return faults

    async def _read_in_parallel(self, names: Sequence[str]) -> list[str]:
        async def read(name: str) -> str:
            return await self._read(name, self._first_block_of(name), self._is_below_limit)

        used_before = self.used
        try:
            return await in_groups(read, names)
        finally:
            self._used_for_blobs += self.used - used_before

    def _first_block_of(self, name: str) -> int:
        return self._positions.get(name, 0) if self.is_limited else 0

    def _note_result(self, name: str, fault: str) -> None:
        """Take a point or base off the queue, and remember whether it is intact."""
        self._queue = [other for other in self._queue if other != name]
        if fault:
            self.proven.discard(name)
        else:
            self.proven.add(name)

    async def _read(
        self, name: str, first_block: int, may_continue: Callable[[], bool] = lambda: True
    ) -> str:
        """Read from a block to the end of a file. Raises LimitReached if ``may_continue`` stops it."""
        offset = first_block * BLOCK  # in decrypted bytes
        pieces = self._files.read_from(name, first_block) if first_block else self._files.read(name)
        try:
            async with contextlib.aclosing(pieces):
                async for piece in pieces:
                    offset += len(piece)
                    next_block = offset // BLOCK
                    is_full_block = offset % BLOCK == 0  # a shorter block is the last one
                    if is_full_block and not may_continue() and await self._has_block(name, next_block):
                        self._positions[name] = next_block
                        raise LimitReached
        except FILE_FAULTS as fault:
            self.proven.discard(name)
            if self.is_limited and offset >= MAX_STEP:
                self._positions[name] = offset // BLOCK  # read_now tries this block first
            return str(fault)

        self._positions.pop(name, None)
        return ""

    async def _has_block(self, name: str, block: int) -> bool:
        stored_size = await self._files.size(name) or 0
        return HEADER + block * STORED_BLOCK < stored_size
