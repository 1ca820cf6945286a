#!/usr/bin/env python3
"""Measures a batch job that tags all objects of a large bucket.

    python tests/performance/batch_jobs.py [--keys 1000000] [--kills 10]

The server is killed at equal steps in the second half of the job. Then the report is compared with the tags
in the database. It prints JSON:

- ``tasks_per_s``: from the start of the tasks to the first kill, or to their end,
- ``p99_ms``: of the PUTs and GETs of one client in another bucket, before the job and in its phases,
- ``memory_mb``: of the server before the job, and at most until the report is written.
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

from fill_store import fill
from keyspace import FLAT
from processes import Peak, resident
from replication import KB, p99_during

from tests.support.jobs import ENDED, TAGGING, generated, job_server
from tests.support.server import ServerProcess


def cold_job_server(directory: Path, **sections: Any) -> ServerProcess:
    """The command starts it, so that its memory is that of a real server."""
    server = job_server(directory, **sections)
    server.forked = False
    return server


def wait_until(server: ServerProcess, condition: str) -> None:
    while not server.rows(f"SELECT 1 FROM jobs WHERE {condition} OR ended IS NOT NULL"):
        time.sleep(0.1)


def memory(server: ServerProcess) -> int:
    process = server.process
    return 0 if process is None else resident([process.pid])


def measure(server: ServerProcess, options: argparse.Namespace) -> dict[str, Any]:
    keys, kills = options.keys, options.kills
    for bucket in ("lake", "other"):
        server.s3.create_bucket(Bucket=bucket)
    server.s3.put_object(Bucket="lake", Key=FLAT.key(0, keys), Body=bytes(KB))
    server.stop()
    fill(server.directory / "data" / "metadata.db", "lake", FLAT.name, keys)
    server.start()
    os.sync()
    p99, idle = {"before": p99_during(server, lambda: time.sleep(options.seconds))}, memory(server)
    first = keys // 2 if kills else keys
    with Peak(lambda: memory(server)) as peak:
        job, begun = server.jobs.create(TAGGING, generated("lake")), time.monotonic()
        p99["preparing"] = p99_during(server, lambda: wait_until(server, "done > 0"))
        started = time.monotonic()
        p99["active"] = p99_during(server, lambda: wait_until(server, f"done >= {first}"))
        rate = first / (time.monotonic() - started)
        for number in range(kills):
            wait_until(server, f"done >= {first + number * (keys - first) // kills}")
            server.kill()
            server.start()
        wait_until(server, "done >= total")
        p99["reporting"] = p99_during(server, lambda: wait_until(server, "FALSE"))
    seconds = time.monotonic() - begun
    assert server.jobs.describe(job)["Status"] == ENDED[0]
    reported = [row["Key"] for row in server.jobs.report(job) if row["TaskStatus"] == "succeeded"]
    tagged = server.rows("SELECT key FROM current WHERE tags = CAST('seen=yes' AS BLOB) ORDER BY key")
    assert reported == [key.decode() for (key,) in tagged]
    return {
        "tagged": len(reported),
        "kills": kills,
        "seconds": {"preparing": round(started - begun), "all": round(seconds)},
        "tasks_per_s": round(rate),
        "p99_ms": p99,
        "memory_mb": {"before": round(idle / 1e6), "peak": round(peak.highest / 1e6)},
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("--seconds", type=float, default=10, help="of the requests before the job")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-jobs-") as folder:
        server = cold_job_server(Path(folder), metadata={"durability": "full"})
        try:
            print(json.dumps(measure(server.start(), options), indent=1))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
