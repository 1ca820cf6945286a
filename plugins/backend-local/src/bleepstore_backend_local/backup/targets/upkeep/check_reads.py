"""Reads whole files for the checks, and keeps the downloads of a day below a limit.

The fact ``reads`` of the record has the bytes of the day, and how far large files were read.
"""

from __future__ import annotations

import contextlib
import json
import math
from collections.abc import Callable, Iterable, Iterator, Mapping

from bleepstore._time_units import DAY
from bleepstore.metadata.encryption import BLOCK
from bleepstore.objects.encryption.ciphers import STORED_BLOCK

from bleepstore_backend_local.backup.targets.encryption import HEADER
from bleepstore_backend_local.backup.targets.files import FILE_FAULTS, MAX_STEP, TargetFiles
from bleepstore_backend_local.backup.targets.local_record import LocalRecord

DAILY_LIMIT = 100_000_000


class CheckReads:
    """The methods return the fault of a file, or an empty text. They raise TargetFailed."""

    def __init__(self, files: TargetFiles, record: LocalRecord, now: int, limit: float) -> None:
        """``limit``: bytes a day, which may be infinite."""
        self._files = files
        self._record = record
        self._day = now // DAY
        self.is_limited = files.reads_in_steps = limit < math.inf
        noted = json.loads(str(record.fact("reads") or "{}"))
        counts: list[int] = noted["bytes"] if noted.get("day") == self._day else [0, 0]
        self._earlier, self._of_blobs = counts
        self._positions: dict[str, int] = noted.get("positions", {})
        """The block at which the reading of a file has paused or failed."""
        self._queue: list[str] = noted.get("queue", [])
        self.proven: set[str] = set(noted.get("proven", ()))
        """The points and bases that were read to their end."""
        # Blobs are sure of a tenth. The rest is for the runs of the day, which each read a description.
        self._for_blobs = limit * 0.1
        self._usable = limit * 0.75
        self._reserve = 0

    @property
    def used(self) -> int:
        """The bytes of this day."""
        return self._earlier + self._files.received_bytes

    @contextlib.contextmanager
    def lifted(self, *, when: bool) -> Iterator[None]:
        """Set no limit for a block."""
        before = self.is_limited, self._usable
        if when:
            self.is_limited = False
            self._usable = math.inf
        try:
            yield
        finally:
            self.is_limited, self._usable = before

    def reserve(self, size: int) -> None:
        """Leave room for later reads of this day that cannot wait."""
        self._reserve = size

    def fits(self, size: int) -> bool:
        return self.used + self._reserve + size < self._usable

    def save(self) -> None:
        noted = {"day": self._day, "bytes": (self.used, self._of_blobs), "positions": self._positions}
        self._record.note(reads=json.dumps(noted | {"queue": self._queue, "proven": sorted(self.proven)}))

    def keep_only(self, is_listed: Callable[[str], object]) -> None:
        """Forget the files that the target no longer has."""
        self._positions = {name: block for name, block in self._positions.items() if is_listed(name)}
        self._queue, self.proven = [*filter(is_listed, self._queue)], {*filter(is_listed, self.proven)}

    async def read_now(self, name: str, size: int = 0) -> str:
        """Read a file whatever the limit is. With its ``size``, the likely place of a fault comes first."""
        if self.is_limited and size > MAX_STEP:
            block = self._positions.get(name, (size - HEADER - 1) // STORED_BLOCK)
            if block and (fault := await self._read(name, block, lambda: False)):
                return fault
        return await self._read(name, 0, lambda: True) or ""

    async def prove(self, name: str, size: int) -> str:
        """Read a point or base before others are deleted. At the limit, earlier reads of it count."""
        if self.fits(size):
            fault = await self.read_now(name)
        elif name in self.proven:
            return ""
        else:
            fault = await self._read(name, self._positions.get(name, 0), lambda: True) or ""
        self._note_proof(name, fault)
        return fault

    async def read_in_turn(self, names: Iterable[str]) -> Mapping[str, str]:
        """Add points and bases to the queue, and read it up to the limit. Returns the faults by name."""
        self._queue, faults = [*dict.fromkeys((*self._queue, *names))], dict[str, str]()
        while self._queue and self.fits(0):
            name = self._queue[0]
            if (fault := await self._read(name, self._start_of(name), lambda: self.fits(0))) is None:
                break
            self._note_proof(name, fault)
            faults |= {name: fault} if fault else {}
        return faults

    async def read_blob(self, name: str) -> str | None:
        """Returns ``None`` at the limit. A later call continues in the file."""
        before = self.used

        def may_continue() -> bool:
            return self.fits(0) or self._of_blobs + self.used - before < self._for_blobs

        try:
            return await self._read(name, self._start_of(name), may_continue) if may_continue() else None
        finally:
            self._of_blobs += self.used - before

    def _start_of(self, name: str) -> int:
        return self._positions.get(name, 0) if self.is_limited else 0

    def _note_proof(self, name: str, fault: str) -> None:
        self._queue = [other for other in self._queue if other != name]
        (self.proven.discard if fault else self.proven.add)(name)

    async def _read(self, name: str, block: int, may_continue: Callable[[], bool]) -> str | None:
        """Returns ``None`` if it has paused."""
        at = block * BLOCK
        pieces = self._files.read_from(name, block) if block else self._files.read(name)
        try:
            async with contextlib.aclosing(pieces):
                async for piece in pieces:
                    at += len(piece)
                    if at % BLOCK == 0 and not may_continue():  # a shorter block is the last one
                        size = await self._files.size(name) or 0
                        if HEADER + at // BLOCK * STORED_BLOCK < size:
                            self._positions[name] = at // BLOCK
                            return None
        except FILE_FAULTS as fault:
            self.proven.discard(name)
            if self.is_limited and at >= MAX_STEP:
                self._positions[name] = at // BLOCK
            return str(fault)
        self._positions.pop(name, None)
        return ""
