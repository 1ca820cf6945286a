"""Requests the next page of a listing while the current one is processed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import TypeVar

T = TypeVar("T")


async def read_ahead(pages: AsyncIterator[T]) -> AsyncIterator[T]:
    async def next_page() -> T | None:
        return await anext(pages, None)

    coming = asyncio.create_task(next_page(), name="listing")
    try:
        while (page := await coming) is not None:
            coming = asyncio.create_task(next_page(), name="listing")
            yield page
    finally:
        coming.cancel()
        await asyncio.gather(coming, return_exceptions=True)
