#!/usr/bin/env python3
"""Measures how a batch job and the catch-up of a replication give way to a client.

    python tests/performance/background_work.py [--commit COMMIT]

It prints JSON. ``p99_ms``: of the PUTs and GETs of one client in another bucket. ``per_s``: tasks or versions
per second, without and with this client. The target of the replication runs on the same machine.
"""

from __future__ import annotations

import argparse
import json
import os
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from batch_jobs import cold_job_server, wait_until
from fill_store import fill
from keyspace import FLAT
from replication import KB, bleepstore, endpoint, outage, p99_during, seconds_until_empty

from tests.support.jobs import ACCOUNT, NO_REPORT, TAGGING, generated
from tests.support.releases.release_code import environment_of
from tests.support.replication import put_rules, rule, target, versioned_bucket
from tests.support.server import ServerProcess


def measure_work(server: ServerProcess, remaining: str, seconds: float) -> dict[str, Any]:
    """``remaining``: a query for the number of items that are not done."""
    time.sleep(seconds / 10)
    [(first,)] = server.rows(remaining)
    time.sleep(seconds / 2)
    [(second,)] = server.rows(remaining)
    p99 = p99_during(server, lambda: time.sleep(seconds))
    [(third,)] = server.rows(remaining)
    rates = {"without_client": 2 * (first - second) // seconds, "with_client": (second - third) // seconds}
    return {"p99_ms": p99, "per_s": rates, "needs_more_keys": not third}


def measure(server: ServerProcess, far: Any, options: argparse.Namespace) -> dict[str, Any]:
    for bucket in ("lake", "other"):
        server.s3.create_bucket(Bucket=bucket)
    server.s3.put_object(Bucket="lake", Key=FLAT.key(0, options.keys), Body=bytes(KB))
    server.s3.put_bucket_versioning(Bucket="lake", VersioningConfiguration={"Status": "Enabled"})
    server.stop()
    fill(server.directory / "data" / "metadata.db", "lake", FLAT.name, options.keys)
    server.start()
    os.sync()
    results = {"alone": {"p99_ms": p99_during(server, lambda: time.sleep(options.seconds))}}
    job = server.jobs.create(TAGGING, generated("lake"), Report=NO_REPORT)
    wait_until(server, "done > 0")
    results["job"] = measure_work(server, "SELECT total - done FROM jobs", options.seconds)
    with suppress(server.jobs.control.exceptions.JobStatusException):  # the job may be complete
        server.jobs.control.update_job_status(AccountId=ACCOUNT, JobId=job, RequestedJobStatus="Cancelled")
    wait_until(server, "FALSE")
    put_rules(server.s3, "lake", rule("far"))
    with outage(far):
        seconds_until_empty(server, "replication_targets WHERE walked IS NOT NULL")
    results["catch_up"] = measure_work(server, "SELECT count(*) FROM replication_queue", options.seconds)
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--keys", type=int, default=50_000)
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement with the client")
    parser.add_argument("--commit", help="measure the code of this commit")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-background-") as name, bleepstore(Path(name)) as copy:
        folder, far = Path(name), endpoint(copy)
        server = cold_job_server(
            Path(tempfile.mkdtemp(dir=folder)),
            metadata={"durability": "full"},
            replication={"targets": {"far": target(far.url, versioned_bucket(far.client()))}},
        )
        if options.commit:
            server.code = environment_of(options.commit, folder / "code")
        try:
            print(json.dumps(measure(server.start(), far, options), indent=1))
        finally:
            server.kill()


if __name__ == "__main__":
    main()
