"""The contract of export targets: a target reports whether it has an object, and receives those it needs."""

from __future__ import annotations

import enum
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass

from bleepstore.metadata import BucketRecord, Lock, ObjectRecord

from bleepstore_transfer.run_report import Report


@dataclass(frozen=True, slots=True)
class Original:
    """An object of the store."""

    bucket: BucketRecord
    row: ObjectRecord
    lock: Lock | None
    """Its retention and legal hold, as far as they are in force."""
    read: Callable[[], AsyncGenerator[bytes, None]]
    """Yields its bytes. Raises VerificationFailed, StorageFault."""


class State(enum.Enum):
    """Whether a target has the bytes of an object."""

    ABSENT = enum.auto()
    SAME = enum.auto()
    OTHER = enum.auto()
    """It has different bytes under this key."""
    UNPROVEN = enum.auto()
    """It has as many bytes, and only reading them shows whether they are the same."""


@dataclass(frozen=True, slots=True)
class Comparison:
    """What a target has under the key of an object."""

    state: State
    other_properties: tuple[str, ...] = ()
    """Names of the headers, metadata and tags that differ, and that only a new copy corrects."""


class Target(ABC):
    at_once: int
    """How many objects are copied in parallel. For large objects it is ``s3_endpoint.AT_ONCE``."""

    @abstractmethod
    async def start(self, report: Report, *, dry_run: bool) -> None:
        """Prepare the target for an export. Raises CommandFailed."""

    @abstractmethod
    async def stop(self) -> None:
        """Flush everything that was written. Idempotent."""

    @abstractmethod
    async def bucket(self, bucket: BucketRecord) -> None:
        """Create a bucket if it is missing. Called before its objects. Raises CommandFailed."""

    @abstractmethod
    async def compare(self, original: Original) -> Comparison:
        """Compare an object with the target, and change nothing.

        Raises ObjectFault and the errors of ``original.read``.
        """

    @abstractmethod
    async def put(self, original: Original) -> None:
        """Write an object completely or not at all. Replaces an existing one.

        Raises ObjectFault and the errors of ``original.read``.
        """

    @abstractmethod
    def read(self, original: Original) -> AsyncGenerator[bytes, None]:
        """Read the copy of an object from the target. Raises ObjectFault."""

    @abstractmethod
    async def complete(self, original: Original, *, is_new: bool) -> list[str]:
        """Add what a copy with the right bytes still lacks, such as a lock. Returns what cannot be added.

        ``is_new``: :meth:`put` has just written the copy. A dry run changes nothing. Raises ObjectFault.
        """

    @abstractmethod
    def release(self, key: str) -> None:
        """Forget what the calls for an object have remembered. It is the last call for each object."""
