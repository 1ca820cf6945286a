#!/usr/bin/env python3
"""Measures the first backup of a million tiny objects, and later backups after a few writes.

All objects are random bytes in the database. This is the costly case, because a file is sent only once. The
target is a folder on the store's disk.
"""

from __future__ import annotations

import json
import random
import subprocess
import time

from bench import Bench, arguments
from keyspace import PREFIXED
from processes import Peak, peak_resident
from servers import BleepStore, command, environment
from stores import TINY, fill_database, put_random_objects

WRITES = 1000


def back_up(bench: Bench, server: BleepStore, row: str) -> None:
    target = f"file://{server.directory}/target"
    words = [*command(), "backup", server.data, target, "--key-file", server.directory / "key", "--json"]
    began = time.monotonic()
    with (
        subprocess.Popen(words, stdout=subprocess.PIPE, env=environment() | server.code) as process,
        Peak(lambda: peak_resident(process.pid)) as memory,
    ):
        output, _ = process.communicate()
    if process.returncode:
        raise RuntimeError(f"{server.name}: the backup ended with {process.returncode}")
    if len(bench.servers) > 1:
        row = f"{server.name}, {row}"
    bench.record("runs", row, "duration", time.monotonic() - began, "s")
    bench.record("runs", row, "sent", json.loads(output)["sent_bytes"] / 1e6, "MB")
    bench.record("runs", row, "peak memory", memory.highest / 1e6, "MB")


def measure(bench: Bench, server: BleepStore) -> None:
    count = bench.options.objects
    fill_database(server, count, is_random=True)
    (server.directory / "target").mkdir()
    create_key = [*command(), "key", "create", server.directory / "key"]
    subprocess.run(create_key, check=True, capture_output=True, env=environment())
    server.start()
    back_up(bench, server, f"first backup of {count:,} objects")
    chance = random.Random(0)
    for round_ in bench.rounds():
        keys = [PREFIXED.key(chance.randrange(count), count) for _ in range(WRITES)]
        put_random_objects(server, keys, TINY)
        back_up(bench, server, f"backup {round_ + 2}, after {WRITES:,} more writes")
    server.stop()


def main() -> None:
    parser = arguments(__doc__, ["bleepstore"])
    parser.set_defaults(rounds=2)
    parser.add_argument("--objects", type=int, default=1_000_000)
    with Bench(parser.parse_args()) as bench:
        for server in bench.bleepstores():
            measure(bench, server)


if __name__ == "__main__":
    main()
