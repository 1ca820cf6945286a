"""Finds out whether a disk accepts new files. Writes pass over a disk that does not, so no client notices."""

from __future__ import annotations

import asyncio
import os
import tempfile
import threading
from pathlib import Path
from time import monotonic

from bleepstore.storage import BackendFailed, StorageFault

from bleepstore_backend_local.faults import faults

WAIT = 1.0
"""Seconds for which a check waits for the probe. After that it uses the last result."""
POLL_INTERVAL = 0.01
TIMEOUT = 60.0
"""Seconds after which a probe that has not ended counts as failed."""


class WriteProbe:
    """Writes a file without a name, so a crash leaves nothing. It is not synced, so it delays no client.

    A file system refuses new files after its device has failed. The probe has a thread of its own, which does
    not delay the exit: a frozen file system blocks writes, but its files can still be read.
    """

    def __init__(self, disk: str) -> None:
        self._folder = str(Path(disk, "tmp"))
        self._thread: threading.Thread | None = None
        self._started = 0.0
        self._reason = ""

    async def why_unwritable(self) -> str:
        """The error of the operating system. Empty if the disk can be written, or is only full."""
        if self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._write, name="bleepstore-probe", daemon=True)
            self._started = monotonic()
            self._thread.start()
        while self._thread.is_alive() and monotonic() < self._started + WAIT:  # noqa: ASYNC110 - a thread
            await asyncio.sleep(POLL_INTERVAL)
        if self._thread.is_alive() and monotonic() > self._started + TIMEOUT:
            return f"a write has not ended within {TIMEOUT:.0f} seconds"
        return self._reason

    def _write(self) -> None:
        try:
            with faults(self._folder), tempfile.TemporaryFile(buffering=0, dir=self._folder) as file:
                os.write(file.fileno(), b"\n")
        except StorageFault as fault:
            self._reason = fault.__notes__[0] if isinstance(fault, BackendFailed) else ""
        else:
            self._reason = ""
