#!/usr/bin/env python3
"""Measures the small PUTs of one client while the files of large deleted objects are removed.

    python tests/performance/large_garbage.py [--commit COMMIT] [--objects 4] [--megabytes 100]

It prints JSON with the medians of the rounds, for the PUTs before the deletes and during the removal:
``max_ms``, ``p99_ms``, and the number of PUTs ``over_20_ms``. ``freed_s``: from the first unlink until the
server has closed the last file. The temporary folder must be on the disk that you want to measure.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median, quantiles
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

from processes import family

from tests.support.releases.release_code import environment_of
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

KB = 1000


def puts_during(client: S3Client, wait: Callable[[], Any]) -> dict[str, float]:
    waiting = threading.Thread(target=wait)
    waiting.start()
    times: list[float] = []
    while waiting.is_alive() or len(times) < 2:
        begun = time.perf_counter()
        assert client.ask("PUT", "/lake/small", bytes(KB)).status == 200
        times.append(1000 * (time.perf_counter() - begun))
    p99 = quantiles(times, n=100, method="inclusive")[98]
    return {"max_ms": max(times), "p99_ms": p99, "over_20_ms": sum(took > 20 for took in times)}


def has_removed_files(server: ServerProcess) -> bool:
    """Whether the server has the file of a removed blob open."""
    assert server.process is not None
    for pid in family(server.process.pid):
        for link in Path(f"/proc/{pid}/fd").glob("*"):
            with contextlib.suppress(OSError):
                if "/blobs/" in (name := str(link.readlink())) and name.endswith(" (deleted)"):
                    return True
    return False


def one_round(server: ServerProcess, client: S3Client, options: argparse.Namespace) -> dict[str, Any]:
    keys, body = [f"/lake/{n}" for n in range(options.objects)], os.urandom(KB) * (options.megabytes * 1000)
    for key in keys:
        assert client.ask("PUT", key, body).status == 200
    files = list(server.directory.glob("data/objects/blobs/*/*"))
    assert len(files) == len(keys)
    os.sync()
    before = puts_during(client, lambda: time.sleep(options.seconds))
    freed: dict[str, float] = {}

    def remove() -> None:
        with S3Client(server.port) as deleting:
            for key in keys:
                assert deleting.ask("DELETE", key).status == 204
        while all(file.exists() for file in files):
            time.sleep(0.01)
        begun = time.perf_counter()
        while any(file.exists() for file in files) or has_removed_files(server):
            time.sleep(0.02)
        freed["freed_s"] = time.perf_counter() - begun
        time.sleep(0.3)  # the last file loses its name before its blocks are free

    return {"before": before, "during": puts_during(client, remove) | freed}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--objects", type=int, default=4)
    parser.add_argument("--megabytes", type=int, default=100, help="of each object")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1, help="of the measurement before the deletes")
    parser.add_argument("--commit", help="measure the code of this commit")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-garbage-") as name:
        settings = {"metadata": {"durability": "full"}, "upkeep": {"interval": 1}}
        server = ServerProcess(Path(name) / "server", settings=settings, forked=False)
        if options.commit:
            server.code = environment_of(options.commit, Path(name) / "code")
        try:
            with S3Client(server.start().port) as client:
                assert client.ask("PUT", "/lake").status == 200
                rounds = [one_round(server, client, options) for _ in range(options.rounds)]
        finally:
            server.kill()
    medians = {
        phase: {name: round(median(round_[phase][name] for round_ in rounds), 2) for name in figures}
        for phase, figures in rounds[0].items()
    }
    print(json.dumps(medians, indent=1))


if __name__ == "__main__":
    main()
