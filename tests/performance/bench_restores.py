#!/usr/bin/env python3
"""Measures a first backup to a URL and its restore, next to restic.

The store has files of random bytes, and its server is stopped. restic saves the same data directory to the
same kind of target, with its default settings. A ``file://`` target is a folder on the store's disk, and an
``s3://`` target is another BleepStore on that disk. It runs the code of this checkout, even with ``--old``.

The page cache is not emptied. Each duration includes a final ``sync``. The CPU time is that of the command,
without the server of the target.
"""

from __future__ import annotations

import os
import resource
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import buckets
import machine
from bench import BUCKET, ROOT, Bench, arguments
from delayed_link import delayed_link
from servers import BleepStore, command, environment, remove
from stores import put_random_objects

RESTIC = ROOT / ".tools/clients/programs/bin/restic"
ROUND_TRIP = 0.030
TARGETS = {"file": "`file://`", "s3": "`s3://`", "delayed": "`s3://`, 30 ms round trip"}


@dataclass
class Target:
    url: str
    repository: str
    """The same target for restic."""
    variables: Mapping[str, str] = field(default_factory=dict)


@contextmanager
def new_target(kind: str, folder: Path) -> Iterator[Target]:
    if kind == "file":
        folder.mkdir()
        yield Target(f"file://{folder}", str(folder))
        return
    service = BleepStore("target", folder, workers="1")
    service.start()
    try:
        buckets.make(service, BUCKET)
        with delayed_link(service.port, ROUND_TRIP) as delayed_url:
            endpoint = delayed_url if kind == "delayed" else service.url
            variables = {**service.aws_variables(), "AWS_ENDPOINT_URL": endpoint}
            place = f"{BUCKET}/{folder.parent.name}"
            yield Target(f"s3://{place}", f"s3:{endpoint}/{place}", variables)
    finally:
        service.stop()


def run(words: Sequence[str | Path], variables: Mapping[str, str]) -> None:
    subprocess.run(words, check=True, stdout=subprocess.DEVNULL, env=environment() | variables)


def cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(bench: Bench, server: BleepStore, row: str, kind: str, *, with_restic: bool) -> None:
    """Back up the store of a server to a new target, and restore it."""
    # Each run needs a new URL, because a store refuses a target that has lost its earlier backups.
    folder = Path(tempfile.mkdtemp(prefix="run-", dir=bench.directory))
    with new_target(kind, folder / "target") as target:
        variables = {**target.variables, **server.code, "RESTIC_PASSWORD": "benchmark"}
        if with_restic:
            restic = (RESTIC, "--repo", target.repository, "--cache-dir", folder / "cache")
            run([*restic, "init"], variables)
            backup = [*restic, "backup", server.data, "--exclude", server.data / "backups"]
            restore = [*restic, "restore", "latest", "--target", folder / "restored"]
        else:
            run([*command(), "key", "create", folder / "key"], variables)
            place = (target.url, "--key-file", folder / "key")
            backup = [*command(), "backup", server.data, *place]
            restore = [*command(), "restore", folder / "restored", *place]
        column = "restic" if with_restic else server.name
        for table, words in (("backup", backup), ("restore", restore)):
            os.sync()
            machine.wait_for_discards(folder)
            began = time.monotonic()
            cpu_before = cpu_of_children()
            run(words, variables)
            os.sync()
            bench.record(table, row, column, time.monotonic() - began, "s")
            bench.record(f"{table}_cpu", row, column, cpu_of_children() - cpu_before, "s")
    remove(folder)


def measure_store(bench: Bench, files: int, size: int, kinds: Sequence[str]) -> None:
    servers = bench.bleepstores()
    bench.start_servers()
    for server in servers:
        put_random_objects(server, [f"file-{number:08d}" for number in range(files)], size)
        server.stop()
    size_name = f"{size / 1e6:g} MB" if size >= 1e6 else f"{size / 1e3:g} KB"
    for kind in kinds:
        row = f"{files:,} files of {size_name}, {TARGETS[kind]}"
        # The delay makes a run long, and determines its duration.
        for _ in range(1) if kind == "delayed" else bench.rounds():
            for server in servers:
                measure(bench, server, row, kind, with_restic=False)
            measure(bench, servers[0], row, kind, with_restic=True)
    for server in servers:
        remove(server.directory)


def main() -> None:
    parser = arguments(__doc__, ["bleepstore"])
    parser.add_argument("--small", type=int, default=10_000, help="number of files of 100 KB")
    parser.add_argument("--large", type=int, default=100, help="number of files of 10 MB, or 0")
    parser.add_argument("--targets", nargs="+", choices=TARGETS, default=TARGETS, help="for the small files")
    options = parser.parse_args()
    if not RESTIC.exists():
        raise SystemExit(f"{RESTIC} is missing: run `make bench-tools`")
    with Bench(options) as bench:
        if options.large:
            measure_store(bench, options.large, 10_000_000, ["file"])
        measure_store(bench, options.small, 100_000, options.targets)


if __name__ == "__main__":
    main()
