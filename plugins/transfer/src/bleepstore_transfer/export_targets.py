"""The contract of export targets: a target reports whether it has an object, and receives those it needs."""

from __future__ import annotations

import enum
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator

from bleepstore.metadata import BucketRecord, ObjectRecord

from bleepstore_transfer.run_report import Report


class State(enum.Enum):
    """Whether a target has an object."""

    ABSENT = enum.auto()
    SAME = enum.auto()
    OTHER = enum.auto()
    """It has a different object with the same key."""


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
    async def state(self, bucket: BucketRecord, row: ObjectRecord) -> State:
        """Compare an object with the target. Raises ObjectFault."""

    @abstractmethod
    async def put(self, bucket: BucketRecord, row: ObjectRecord, pieces: AsyncGenerator[bytes, None]) -> None:
        """Write an object completely or not at all. Replaces an existing one.

        Raises ObjectFault and the errors of ``pieces``.
        """

    @abstractmethod
    def read(self, bucket: BucketRecord, row: ObjectRecord) -> AsyncGenerator[bytes, None]:
        """Read an object from the target. Raises ObjectFault."""
