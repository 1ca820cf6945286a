"""Updates the list of problems when a backup finds damage, or a restore repairs it."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from bleepstore.config.built_in_engine import built_in_engine
from bleepstore.exchange import Services
from bleepstore.metadata import Holder
from bleepstore.problems import Problem, Problems
from bleepstore.storage import ENDINGS
from bleepstore.upkeep.damaged_objects import KIND, blob_of, describe_holder, record_holders

__all__ = ["RecordedDamage", "describe_holder", "record_damaged_blobs"]


async def record_damaged_blobs(
    services: Services, blobs: Sequence[str], detail: str = "a backup found its data damaged or missing"
) -> None:
    """Record the objects that still use these blobs. Raises MetadataUnavailable."""
    holders = await services.metadata.holders(blobs)
    await record_holders(services, holders, detail)


def _recorded_blobs(directory: Path) -> set[str]:
    """The damaged blobs that ``status`` knows. The store need not be open."""
    return {*filter(None, map(blob_of, Problems(directory).recorded(KIND)))}


class RecordedDamage(NamedTuple):
    """The problems of the kind ``damaged-object`` at one moment."""

    services: Services
    problems: Sequence[Problem]
    blobs: Collection[str]
    """The blobs that they name, and the other parts of their objects: a problem names only one part."""

    @classmethod
    async def of(cls, services: Services, database: Path) -> RecordedDamage:
        """Load the recorded problems of damaged objects, with their blobs. Raises MetadataUnavailable."""
        problems = services.problems.recorded(KIND)
        blobs = {*filter(None, map(blob_of, problems))}
        if blobs:
            blobs.update(await built_in_engine().other_parts(database, blobs))
        return cls(services, problems, blobs)

    @property
    def is_incomplete(self) -> bool:
        """Whether there is damage in blobs whose names are not recorded."""
        return not all(map(blob_of, self.problems))

    async def update(self, whole: Collection[str], lacking: Sequence[Holder], *, is_all_read: bool) -> None:
        """End the problems of the blobs that are ``whole``, and record the objects that are ``lacking``.

        ``is_all_read``: all other files were read without an error. Raises MetadataUnavailable.
        """
        is_rest_whole = is_all_read and self.is_incomplete and not await self._has_damaged_inline()
        for problem in self.problems:
            if blob in whole if (blob := blob_of(problem)) else is_rest_whole:
                self.services.problems.resolve(KIND, problem.subject)
        await record_holders(
            self.services, lacking, "its data is damaged or missing in both the store and the backup"
        )

    async def _has_damaged_inline(self) -> bool:
        return bool([blob async for blob in self.services.metadata.inline_blobs(ENDINGS) if not blob.whole])
