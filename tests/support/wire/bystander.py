"""Measures how long the requests of one account wait while another account keeps the server busy."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.support.accounts import THIRD
from tests.support.server import ServerProcess
from tests.support.wire.raw_http import request_bytes
from tests.support.wire.signed_wire import Wire

LONGEST_WAIT = 0.2
"""Seconds for which a request may wait for the work of another account."""
ATTEMPTS = 3


def processor_time(server: ServerProcess) -> float:
    """The seconds for which the server had a processor. Without ``/proc``, the wall clock."""
    assert server.process is not None
    try:
        fields = Path(f"/proc/{server.process.pid}/stat").read_text().rpartition(")")[2].split()
    except FileNotFoundError:
        return time.monotonic()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


class Bystander:
    """An account or a user that reads an object and lists its bucket."""

    def __init__(self, server: ServerProcess, pair: Any = THIRD, bucket: str = "bystander") -> None:
        self.wire = Wire(server, pair)
        self._bucket = f"/{bucket}"
        self.elapsed = 0.0
        """The seconds of its slowest request by the wall clock. They are for reports, not for assertions."""
        assert self.wire.ask("PUT", self._bucket, b"").status == 200
        assert self.wire.ask("PUT", f"{self._bucket}/key", b"1,2\n").status == 200

    def longest_wait(self, work: Callable[[], object]) -> float:
        """The seconds that the slowest request took during ``work``.

        On Linux, only time counts in which the server had a processor, because tests run on busy machines.
        """
        ended = threading.Event()
        with ThreadPoolExecutor(1) as threads:
            waits = threads.submit(self._ask_until, ended)
            try:
                work()
            finally:
                ended.set()
            return max(waits.result())

    def check(self, work: Callable[[], object]) -> None:
        """Fail if requests wait too long in each of several runs of ``work``."""
        waits: list[float] = []
        while len(waits) < ATTEMPTS:
            waits.append(self.longest_wait(work))
            if waits[-1] < LONGEST_WAIT:
                return
        raise AssertionError(f"another account waited {', '.join(f'{wait:.2f}' for wait in waits)} s")

    def _ask_until(self, ended: threading.Event) -> list[float]:
        targets = (f"{self._bucket}/key", f"{self._bucket}?list-type=2")
        requests = [request_bytes("GET", one, self.wire.signed("GET", one).headers) for one in targets]
        waits: list[float] = []
        with self.wire.connect() as connection:
            while True:
                is_last = ended.wait(0.002)
                for request in requests:
                    begun = time.monotonic()
                    used = processor_time(self.wire.server)
                    connection.send(request)
                    assert connection.reply().status == 200
                    elapsed = time.monotonic() - begun
                    self.elapsed = max(self.elapsed, elapsed)
                    waits.append(min(elapsed, processor_time(self.wire.server) - used))
                if is_last:
                    return waits
