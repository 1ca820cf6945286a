#!/usr/bin/env python3
"""Measures how fast bucket replication catches up after an outage. All servers run on this machine.

    python tests/performance/replication.py [--small 5000] [--large 16]

It prints JSON with the versions of 1 KB per second and the MB per second of large objects, to a BleepStore
and to MinIO (``make emulators``). ``rclone`` is ``rclone copy`` of the same objects with as many transfers.
An outage is a target that is stopped with SIGSTOP.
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
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2]))

import clients
from presigned import Presigner

from tests.support.accounts import FIRST
from tests.support.emulators.aws import EMULATORS, Endpoint, minio
from tests.support.replication import put_rules, rule, target, versioned_bucket
from tests.support.repository import ROOT
from tests.support.server import ServerProcess

KB = 1024
MB = 1024**2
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


def has_backlog(server: ServerProcess) -> bool:
    uri = f"{(server.directory / 'data' / 'metadata.db').as_uri()}?mode=ro"
    with contextlib.closing(sqlite3.connect(uri, uri=True)) as database:
        return database.execute("SELECT 1 FROM replication_queue LIMIT 1").fetchone() is not None


def seconds_until_empty(server: ServerProcess) -> float:
    begun = time.monotonic()
    while has_backlog(server):
        assert time.monotonic() - begun < 300, server.log.read_text()
        time.sleep(0.02)
    return time.monotonic() - begun


def upload(server: ServerProcess, bucket: str, count: int, body: bytes) -> None:
    signer = Presigner(server.url, FIRST.access_key, FIRST.secret_key)
    requests = [clients.Sent(signer.request("PUT", f"{bucket}/{number}"), body) for number in range(count)]
    load = clients.run(server.url, requests, connections=CLIENTS, seconds=600, once=True)
    assert load.requests == count, load.told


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
                    upload(source, bucket, options.small, os.urandom(KB))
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


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--small", type=int, default=5000, help="objects of 1 KB to catch up with")
    parser.add_argument("--large", type=int, default=16, help="objects of 32 MiB to catch up with")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bleepstore-replication-") as folder:
        results = catch_up(Path(folder), options)
    print(json.dumps(results, indent=1))


if __name__ == "__main__":
    main()
