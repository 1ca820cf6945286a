"""A plugin of the test server: it keeps two counts in a file, which the process of the tests maps.

The counts are the position of the log of requests and the number of faults. With them, the beginning and the
end of a test need no request, and the server imports the admin API only for tests that use it.
"""

from __future__ import annotations

import mmap
from pathlib import Path

from bleepstore.exchange import Exchange, Services
from bleepstore.http.reply_writer import ReplyWriter
from bleepstore.plugin import API_VERSION, hookimpl

from bleepstore_testing.rehearsal.faults.active_faults import ActiveFault, ActiveFaults
from bleepstore_testing.rehearsal.request_log import RequestLog
from bleepstore_testing.server.rehearsing import COUNTS_SIZE, FAULTS, POSITION


class SharedCountsPlugin:
    """Replaces the log and the faults of ``rehearsal`` with subclasses that write their counts."""

    name = "shared-counts"
    requires_api = API_VERSION
    file: Path
    """Set it before the server starts."""
    _counts: memoryview | None = None

    @hookimpl(trylast=True)
    def bleepstore_start(self, services: Services) -> None:
        """Create the file, if this is a server for tests."""
        if RequestLog in services.shared:
            self.file.write_bytes(bytes(COUNTS_SIZE))
            with self.file.open("r+b") as file:
                counts = self._counts = memoryview(mmap.mmap(file.fileno(), COUNTS_SIZE)).cast("Q")
            services.shared[RequestLog] = _CountedLog(counts)
            services.shared[ActiveFaults] = _CountedFaults(counts)

    def close(self) -> None:
        """Unmap the file after the server has stopped. Windows cannot delete a mapped file."""
        if self._counts is not None:
            self._counts.release()


class _CountedLog(RequestLog):
    def __init__(self, counts: memoryview) -> None:
        super().__init__()
        self._counts = counts

    def arrived(self, x: Exchange, writer: ReplyWriter) -> None:
        super().arrived(x, writer)
        self._counts[POSITION] = self.position


class _CountedFaults(ActiveFaults):
    def __init__(self, counts: memoryview) -> None:
        super().__init__()
        self._counts = counts

    def __setitem__(self, id: str, active: ActiveFault) -> None:
        super().__setitem__(id, active)
        self._counts[FAULTS] = len(self)

    def remove(self, id: str) -> ActiveFault:
        active = super().remove(id)
        self._counts[FAULTS] = len(self)
        return active


plugin = SharedCountsPlugin()
