#!/usr/bin/env python3
"""Measures bucket replication. All servers run on this machine and share its processors.

    python tests/performance/replication.py [--only catch_up backlog put rules] [--baseline COMMIT]

It prints JSON. An outage is a target that is stopped with SIGSTOP. Needs wrk.

- ``catch_up``: versions of 1 KB and MB of large objects per second after an outage, to a BleepStore and to
  MinIO (``make emulators``). ``rclone`` is ``rclone copy`` of the same objects with as many transfers.
- ``backlog``: the walk over existing keys in an outage, the 99th percentile of GETs and PUTs in another
  bucket before and during it, and the memory of the source before it and at most until sending has begun.
- ``put``: PUTs of 1 KB per second in a versioned bucket without a rule, with a rule in an outage, and with
  a rule whose target works. With ``--baseline``, also in a bucket of the code of that commit. ``cpu_us`` is
  the processor time of the source per PUT, which depends less on other programs.
- ``rules``: 1,000 buckets with a rule for one target. The source's processor time and open files while it is
  idle, the cost of the status, and the requests that a target gets while it answers all of them with 503.
  With ``--baseline``, the source runs the code of that commit.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from statistics import median, quantiles
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

import wrk
from fill_store import fill
from keyspace import FLAT
from presigned import Presigner
from processes import Peak, cpu_seconds, resident

from tests.support.accounts import FIRST
from tests.support.emulators.aws import EMULATORS, Endpoint, minio
from tests.support.emulators.faulty_http import faulty, refused
from tests.support.releases.release_code import environment_of
from tests.support.replication import put_rules, rule, target, versioned_bucket
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

KB, MB = 1024, 1024**2
CLIENTS = 32
PARALLEL = 16
"""The default of ``replication.parallel``."""
RCLONE = shutil.which("rclone", path=f"{ROOT}/.tools/clients/programs/bin:{os.environ['PATH']}")


@contextlib.contextmanager
def bleepstore(folder: Path, **more: Any) -> Iterator[ServerProcess]:
    server = ServerProcess(Path(tempfile.mkdtemp(dir=folder)), **more, forked=False)
    try:
        yield server.start()
    finally:
        server.kill()
        shutil.rmtree(server.directory)


def source_for(folder: Path, far: Endpoint, *buckets: str) -> Any:
    """A server with the target ``far-BUCKET`` for each of these buckets."""
    targets = {f"far-{bucket}": target(far.url, versioned_bucket(far.client(), bucket)) for bucket in buckets}
    return bleepstore(folder, settings={"replication": {"targets": targets}})


def endpoint(server: ServerProcess) -> Endpoint:
    assert server.process is not None
    return Endpoint(server.url, server.process.pid)


@contextlib.contextmanager
def outage(far: Endpoint) -> Iterator[None]:
    os.kill(far.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(far.pid, signal.SIGCONT)


def has_rows(server: ServerProcess, query: str) -> bool:
    uri = f"{(server.directory / 'data' / 'metadata.db').as_uri()}?mode=ro"
    with contextlib.closing(sqlite3.connect(uri, uri=True)) as database:
        return database.execute(f"SELECT 1 FROM {query} LIMIT 1").fetchone() is not None


def seconds_until_empty(server: ServerProcess, query: str = "replication_queue") -> float:
    begun = time.monotonic()
    while has_rows(server, query):
        assert time.monotonic() - begun < 300, server.log.read_text()
        time.sleep(0.02)
    return time.monotonic() - begun


def put(server: ServerProcess, bucket: str, keys: int, body: bytes, seconds: float = 0) -> Any:
    """Write each key once, or again and again for some seconds."""
    signer = Presigner(server.url, FIRST.access_key, FIRST.secret_key)
    requests = [signer.request("PUT", f"{bucket}/{number}") for number in range(keys)]
    result = wrk.run(
        server.url, requests, connections=CLIENTS, seconds=seconds or 50, body=body, once=not seconds
    )
    assert not result.errors
    return result


def rclone_seconds(source: ServerProcess, far: Endpoint, bucket: str) -> float:
    assert RCLONE is not None
    environ = {"RCLONE_CONFIG": os.devnull}
    for name, url in (("FROM", source.url), ("TO", far.url)):
        keys = {"ACCESS_KEY_ID": FIRST.access_key, "SECRET_ACCESS_KEY": FIRST.secret_key}
        remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": url, **keys}
        environ |= {f"RCLONE_CONFIG_{name}_{setting}": value for setting, value in remote.items()}
    command = [RCLONE, "copy", f"from:{bucket}", f"to:{versioned_bucket(far.client())}"]
    command += [f"--transfers={PARALLEL}", "--s3-no-check-bucket", "--s3-no-head"]
    begun = time.monotonic()
    subprocess.run(command, env=environ, check=True, capture_output=True)
    return time.monotonic() - begun


def catch_up_to(folder: Path, far: Endpoint, options: argparse.Namespace) -> dict[str, Any]:
    results = {}
    with source_for(folder, far, "small", "large") as source:
        s3 = endpoint(source).client()
        for bucket, name, amount in (
            ("small", "versions_per_s", options.small),
            ("large", "mb_per_s", options.large * 32 * MB / 1e6),
        ):
            put_rules(s3, versioned_bucket(s3, bucket), rule(f"far-{bucket}"))
            with outage(far):
                if bucket == "small":
                    put(source, bucket, options.small, os.urandom(KB))
                else:
                    body = os.urandom(32 * MB)
                    for number in range(options.large):
                        s3.put_object(Bucket=bucket, Key=str(number), Body=body)
                os.sync()
            results[name] = {"replication": round(amount / seconds_until_empty(source))}
            pages = far.client().get_paginator("list_objects_v2").paginate(Bucket=bucket)
            assert sum(page["KeyCount"] for page in pages) == getattr(options, bucket)
            if RCLONE is not None:
                os.sync()
                results[name]["rclone"] = round(amount / rclone_seconds(source, far, bucket))
    return results


def catch_up(folder: Path, options: argparse.Namespace) -> dict[str, Any]:
    with bleepstore(folder) as server:
        results = {"bleepstore": catch_up_to(folder, endpoint(server), options)}
    if (EMULATORS / "minio").exists():
        with minio(Path(tempfile.mkdtemp(dir=folder))) as far:
            results["minio"] = catch_up_to(folder, far, options)
    return results


def p99_during(server: ServerProcess, wait: Callable[[], Any]) -> dict[str, float]:
    """Milliseconds of the PUTs and GETs of one client, while ``wait`` runs."""
    waiting = threading.Thread(target=wait)
    waiting.start()
    seconds: dict[str, list[float]] = {"PUT": [], "GET": []}
    with S3Client(server.port) as client:
        while waiting.is_alive() or len(seconds["GET"]) < 2:
            for method, body in (("PUT", bytes(KB)), ("GET", b"")):
                begun = time.perf_counter()
                assert client.ask(method, "/other/key", body).status == 200
                seconds[method].append(time.perf_counter() - begun)
            time.sleep(0.002)
    return {
        method: round(1000 * quantiles(all_, n=100, method="inclusive")[98], 1)
        for method, all_ in seconds.items()
    }


def backlog(folder: Path, options: argparse.Namespace) -> dict[str, Any]:
    with bleepstore(folder) as server, source_for(folder, far := endpoint(server), "lake") as source:
        s3 = endpoint(source).client()
        for bucket in ("lake", "other"):
            s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket="lake", Key=FLAT.key(0, options.keys), Body=bytes(KB))
        s3.put_bucket_versioning(Bucket="lake", VersioningConfiguration={"Status": "Enabled"})
        source.stop()
        fill(source.directory / "data" / "metadata.db", "lake", FLAT.name, options.keys)
        near = endpoint(source.start())
        os.sync()
        before = p99_during(source, lambda: time.sleep(options.seconds))
        idle, walk = resident([near.pid]), list[float]()
        with Peak(lambda: resident([near.pid])) as peak:
            put_rules(near.client(), "lake", rule("far-lake"))
            with outage(far):
                unwalked = "replication_targets WHERE walked IS NOT NULL"
                during = p99_during(source, lambda: walk.append(seconds_until_empty(source, unwalked)))
            sending = p99_during(source, lambda: time.sleep(3 * options.seconds))
        return {
            "keys": options.keys,
            "walk_keys_per_s": round(options.keys / walk[0]),
            "p99_ms": {"before": before, "walking": during, "sending": sending},
            "memory_mb": {"before": round(idle / 1e6), "peak": round(peak.highest / 1e6)},
        }


def put_rates(folder: Path, options: argparse.Namespace) -> dict[str, Any]:
    with contextlib.ExitStack() as stack:
        far = endpoint(stack.enter_context(bleepstore(folder)))
        source = stack.enter_context(source_for(folder, far, "in-outage", "with-rule"))
        plain = stack.enter_context(bleepstore(folder))  # its database must be as small as the baseline's
        cases = {"without-rule": plain, "in-outage": source, "with-rule": source}
        if options.baseline:
            code = environment_of(options.baseline, folder / "baseline")
            cases["baseline"] = stack.enter_context(bleepstore(folder, environ=code))
        for bucket, server in cases.items():
            versioned_bucket(endpoint(server).client(), bucket)
        results: dict[str, list[tuple[float, float]]] = {bucket: [] for bucket in cases}
        s3 = endpoint(source).client()
        for number in range(options.rounds):
            for bucket, server in list(cases.items())[:: -1 if number % 2 else 1]:
                has_rule = bucket in ("in-outage", "with-rule")
                if has_rule:  # without a walk, and later without a backlog that takes time from other cases
                    new_only = {"ExistingObjectReplication": {"Status": "Disabled"}}
                    put_rules(s3, bucket, rule(f"far-{bucket}", **new_only))
                    seconds_until_empty(source, "replication_targets WHERE enabled AND walked IS NOT NULL")
                os.sync()
                with outage(far) if bucket == "in-outage" else contextlib.nullcontext():
                    pids = [endpoint(server).pid]
                    used = cpu_seconds(pids)
                    load = put(server, bucket, 5000, bytes(KB), options.seconds)
                    used = cpu_seconds(pids) - used
                    if has_rule:
                        s3.delete_bucket_replication(Bucket=bucket)
                results[bucket].append((load.requests / load.seconds, 1e6 * used / load.requests))
    return {
        bucket: {"per_s": round(median(r[0] for r in rounds)), "cpu_us": round(median(r[1] for r in rounds))}
        for bucket, rounds in results.items()
    }


def many_rules(folder: Path, options: argparse.Namespace) -> dict[str, Any]:
    code = environment_of(options.baseline, folder / "baseline") if options.baseline else {}
    relaxed = {"metadata": {"durability": "relaxed"}}
    with bleepstore(folder, settings=relaxed) as copy, faulty(copy.url) as proxy:
        targets = {"far": target(proxy.endpoint, versioned_bucket(endpoint(copy).client()))}
        with bleepstore(
            folder, settings={**relaxed, "replication": {"targets": targets}}, code=code
        ) as source:
            s3, pid = endpoint(source).client(), endpoint(source).pid
            buckets = [versioned_bucket(s3) for _ in range(options.rules)]
            for bucket in buckets:
                put_rules(s3, bucket, rule("far"))

            def cost(work: Callable[[], object]) -> float:
                before = cpu_seconds([pid])
                work()
                return round(cpu_seconds([pid]) - before, 2)

            def write_to_all() -> None:
                with S3Client(source.port) as client:
                    for bucket in buckets:
                        client.ask("PUT", f"/{bucket}/{bucket}", b"1")

            def status() -> None:
                with S3Client(source.port) as client:
                    assert client.ask("GET", "/_bleepstore/v1/replication").status == 200

            write_to_all()
            seconds_until_empty(source)
            results = {"open_files": len([*Path(f"/proc/{pid}/fd").iterdir()]), "status_cpu_s": cost(status)}
            results["idle_percent"] = round(10 * cost(lambda: time.sleep(10)), 1)
            proxy.arm(refused(503, "ServiceUnavailable"), times=10**9)
            write_to_all()
            time.sleep(20)
            before = len(proxy.seen)
            results["outage_percent"] = round(100 / 15 * cost(lambda: time.sleep(15)), 1)
            return {**results, "outage_requests_in_15_s": len(proxy.seen) - before}


PARTS = {"catch_up": catch_up, "backlog": backlog, "put": put_rates, "rules": many_rules}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--small", type=int, default=5000, help="objects of 1 KB to catch up with")
    parser.add_argument("--large", type=int, default=16, help="objects of 32 MiB to catch up with")
    parser.add_argument("--keys", type=int, default=200_000, help="keys of the backlog")
    parser.add_argument("--rules", type=int, default=1000, help="buckets with a rule")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2)
    parser.add_argument("--baseline", metavar="COMMIT", help="a commit to compare PUTs without a rule with")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-replication-") as folder:
        results = {part: PARTS[part](Path(folder), options) for part in options.only}
    print(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
