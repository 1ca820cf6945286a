"""Writes and reads for the tests of cloud backends."""

import secrets
from typing import Any

from bleepstore.storage import Blob, Target
from bleepstore.storage.native import NativeBackend

from tests.support.waiting import async_wait_for


async def staged(storage: NativeBackend, body: bytes, target: Target) -> Any:
    """Begin a write and send it the body."""
    write = await storage.stage(secrets.token_hex(16), target=target)
    await write.write(body)
    return write


async def read(storage: NativeBackend, blob: Blob, start: int = 0, length: int | None = None) -> bytes:
    """Read a span."""
    reader = await storage.open(blob, start, length)
    try:
        return b"".join([piece async for piece in reader])
    finally:
        await reader.close()


async def held_in_memory(storage: Any, size: int) -> None:
    """Wait until writes hold ``size`` bytes: a thread releases its call a moment after the result."""
    await async_wait_for(lambda: sum(storage.buffers._out.values()) == size)
