"""Puts the damaged objects that a backup has found on the list of problems."""

from __future__ import annotations

from collections.abc import Sequence

from bleepstore.exchange import Services
from bleepstore.upkeep.damaged_objects import record_holders


async def record_damaged_blobs(
    services: Services, blobs: Sequence[str], detail: str = "a backup has found its data damaged or missing"
) -> None:
    """Record the objects that still use these blobs. Raises MetadataUnavailable."""
    holders = await services.metadata.holders(blobs)
    await record_holders(services, holders, detail)
