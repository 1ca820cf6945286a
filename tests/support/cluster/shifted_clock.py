"""A plugin that puts the clock of a node under test forward or back, by the seconds that a file says."""

from __future__ import annotations

import os
import time
from pathlib import Path

from bleepstore.exchange import Services
from bleepstore.plugin import API_VERSION, hookimpl

VARIABLE = "SHIFTED_CLOCK"
"""Names the file."""


class ShiftedClock:
    """Changes the wall clock of the process; what measures spans of time goes on."""

    name = "shifted-clock"
    requires_api = API_VERSION  # earlier releases also load this plugin

    @hookimpl
    def bleepstore_start(self, services: Services) -> None:
        """Shift the clock before the first request."""
        file = Path(os.environ[VARIABLE])
        real = time.time_ns

        def time_ns() -> int:
            return real() + int(
                float(file.read_text() or 0) * 1_000_000_000
            )  # it is empty while it is written

        time.time_ns = time_ns
        time.time = lambda: time_ns() / 1_000_000_000


plugin = ShiftedClock()
