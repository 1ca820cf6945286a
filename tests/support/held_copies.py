"""A server whose snapshots and forks stay unfinished until the test lets them continue."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.server import ServerProcess

_PRELUDE = """
import os
from bleepstore.upkeep import bucket_copying

async def _unless_held(*arguments, in_steps=bucket_copying._in_steps, exists=os.path.exists):
    return not exists({path!r}) and await in_steps(*arguments)

bucket_copying._in_steps = _unless_held
"""


def server_that_holds_copies(directory: Path) -> ServerProcess:
    """A server for :func:`held_copies`. It is not started."""
    return ServerProcess(directory, prelude=_PRELUDE.format(path=str(directory / "held")))


@contextmanager
def held_copies(server: ServerProcess) -> Iterator[None]:
    """No rows are copied within this block."""
    path = server.directory / "held"
    path.touch()
    try:
        yield
    finally:
        path.unlink()
