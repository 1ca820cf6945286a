#!/usr/bin/env python3
"""Measures a first backup to a URL and its restore, next to restic and a plain copy of the data directory.

    python tests/performance/restores.py [--stores 1000000:200 10000:100000 100:10000000] [--targets file s3]

A store is OBJECTS:BYTES of random bytes, and its server is stopped. The target ``file`` is a folder on the
disk of the store, and ``s3`` is another BleepStore on that disk. restic saves the same data directory to the
same kind of target, with its default settings. ``make bench-restores`` installs it.

The page cache is not emptied. Each duration includes a final ``sync``. The CPU time is that of the
command, without the server of the target. ``--servers bleepstore@COMMIT`` measures an earlier commit.
"""

from __future__ import annotations

import json
import os
import resource
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import buckets
from bench import ROOT, Bench, arguments
from bench_backups import Store
from bleepstore.settings import Settings
from servers import BleepStore, command, environment, remove

RESTIC = ROOT / ".tools/clients/programs/bin/restic"
BUCKET = "backups"


def processor_time_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def timed(name: str, words: Sequence[str | Path], variables: Mapping[str, str]) -> dict[str, float]:
    os.sync()
    began = time.monotonic()
    used_before = processor_time_of_children()
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL, env=environment() | variables)
    os.sync()
    times = {
        f"{name}_s": round(time.monotonic() - began, 2),
        f"{name}_cpu_s": round(processor_time_of_children() - used_before, 2),
    }
    print(f"  {times}", file=sys.stderr, flush=True)
    return times


def fill(store: Store) -> None:
    if store.size <= Settings().storage.inline_limit:
        store.fill()
    else:
        store.create_target()
        store.server.start()
        buckets.make(store.server, store.bucket)
        store.write(store.objects)
    store.server.stop()


def measure_target(
    store: Store, folder: Path, url: str, repository: str, access: dict[str, str]
) -> dict[str, float]:
    """``folder`` gets the restored files. ``repository`` is the target of restic."""
    folder.mkdir()
    variables = {**access, **store.server.code, "RESTIC_PASSWORD": "benchmark"}
    target = (url, "--key-file", store.key)
    restic = (RESTIC, "--repo", repository, "--cache-dir", folder / "cache")
    subprocess.run([*restic, "init"], check=True, stdout=subprocess.DEVNULL, env=environment() | variables)
    lines = {
        "restic_backup": [*restic, "backup", store.data, "--exclude", store.data / "backups"],
        "backup": [*command(), "backup", store.data, *target],
        "restic_restore": [*restic, "restore", "latest", "--target", folder / "restic"],
        "restore": [*command(), "restore", folder / "bleepstore", *target],
    }
    times = {}
    for name, words in lines.items():
        times |= timed(name, words, variables)
    return times


def measure_folder(store: Store) -> dict[str, float]:
    folder = store.server.directory / "from-file"
    return measure_target(store, folder, f"file://{store.target}", str(folder / "repository"), {})


def measure_bucket(store: Store) -> dict[str, float]:
    service = BleepStore("target", store.server.directory / "service", workers="1")
    service.directory.mkdir()
    service.start()
    try:
        buckets.make(service, BUCKET)
        access = {
            "AWS_ENDPOINT_URL": service.url,
            "AWS_ACCESS_KEY_ID": service.access_key,
            "AWS_SECRET_ACCESS_KEY": service.secret_key,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        folder = store.server.directory / "from-s3"
        repository = f"s3:{service.url}/{BUCKET}/restic"
        return measure_target(store, folder, f"s3://{BUCKET}/bleepstore", repository, access)
    finally:
        service.stop()


TARGETS = {"file": measure_folder, "s3": measure_bucket}


def main() -> None:
    parser = arguments(__doc__)
    parser.set_defaults(servers=["bleepstore"])
    parser.add_argument("--stores", nargs="+", default=["1000000:200", "10000:100000", "100:10000000"])
    parser.add_argument("--targets", nargs="+", choices=TARGETS, default=[*TARGETS])
    options = parser.parse_args()
    if not RESTIC.exists():
        raise SystemExit(f"{RESTIC} is missing: run `make bench-restores`")
    results: dict[str, Any] = {"restic": subprocess.check_output([RESTIC, "version"], text=True).split()[1]}
    with Bench(options, start=False, generator="Python") as bench:
        for number, text in enumerate(options.stores):
            objects, size = map(int, text.split(":"))
            server = replace(bench.servers[0], directory=bench.directory / f"store-{number}", made=[])
            server.directory.mkdir(parents=True)
            bench.will_end(server)
            store = Store(server, objects, size)
            fill(store)
            results[text] = {kind: TARGETS[kind](store) for kind in options.targets}
            results[text] |= timed("copy", ["cp", "-a", store.data, server.directory / "copied"], {})
            remove(server.directory)  # it has ten copies of the data
    print(json.dumps(results, indent=2))


if __name__ == "__main__":
    main()
