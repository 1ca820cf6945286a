#!/usr/bin/env python3
"""Measures a served folder next to ``rclone serve s3``: the first scan, new files, and requests.

Each server gets its own copy of a tree, which exists before its start.
"""

from __future__ import annotations

import http.client
import os
import random
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path

import clients
import wrk
from bench import BUCKET, MIB, Bench, arguments
from load import Load
from processes import Peak, resident
from servers import BleepStore, Server

IN_FOLDER = 100
"""Files in each folder."""
SAMPLE = 2000
"""Files that GET and HEAD repeat."""
OTHER = "other"
"""The bucket of the large file and of uploads, so that they do not change the listings."""
PUT_RATE = 4000
"""PUTs per second to prepare. A faster server ends its run early, so the tree grows only a little."""
MAX_SCAN = 600.0
"""Seconds within which a server must list a file."""
CONNECTIONS = 32


def key_of(number: int) -> str:
    return f"folder-{number // IN_FOLDER:05}/file-{number:07}.bin"


def served_folder(server: Server) -> Path:
    return server.directory / ("share" if isinstance(server, BleepStore) else "data")


def write_tree(root: Path, files: int, large_mib: int) -> None:
    chance = random.Random(0)
    for number in range(files):
        path = root / BUCKET / key_of(number)
        if number % IN_FOLDER == 0:
            path.parent.mkdir(parents=True)
        path.write_bytes(chance.randbytes(1024))
    (root / OTHER).mkdir()
    with (root / OTHER / "large").open("wb") as file:
        file.writelines([chance.randbytes(MIB)] * large_mib)


def is_listed(server: Server, key: str) -> bool:
    query = {"list-type": "2", "prefix": key, "delimiter": "/", "max-keys": "1"}
    with closing(http.client.HTTPConnection("127.0.0.1", server.port, timeout=MAX_SCAN)) as connection:
        connection.request("GET", server.presigner().request("GET", BUCKET, query).target)
        return f"<Key>{key}</Key>".encode() in connection.getresponse().read()


def wait_until_listed(server: Server, key: str) -> None:
    end = time.monotonic() + MAX_SCAN
    while not is_listed(server, key):
        if time.monotonic() > end:
            raise RuntimeError(f"{server.name} did not list {key} within {MAX_SCAN:g} s")
        time.sleep(0.1)


def measure_scan(bench: Bench, server: Server) -> None:
    files = bench.options.files
    began = time.monotonic()
    server.start()
    with Peak(lambda: resident(server.pids())) as peak:
        wait_until_listed(server, key_of(files - 1))
    row = f"first start, until it lists the last of {files:,} files"
    bench.record("scans", row, server.name, time.monotonic() - began, "s")
    bench.record("scans", "peak memory until then", server.name, peak.highest / 1e6, "MB")
    if not isinstance(server, BleepStore):
        return  # rclone lists a new file only after five minutes
    for round_ in bench.rounds():
        key = f"{key_of(0)}.{round_}"
        (served_folder(server) / BUCKET / key).write_bytes(b"new")
        began = time.monotonic()
        wait_until_listed(server, key)
        bench.record("scans", "until a new file is listed", server.name, time.monotonic() - began, "s")


def loads(bench: Bench, server: Server, round_: int) -> dict[str, Callable[[], Load]]:
    """The runs of one round, by the name of their row."""
    files = bench.options.files
    seconds = bench.options.seconds
    sign = server.presigner().request
    with_wrk = partial(wrk.run, server.url, connections=CONNECTIONS, seconds=seconds)
    # Unlike wrk, it waits for the last response, which can take longer than the run.
    with_python = partial(clients.run, server.url, seconds=seconds)
    paths = [f"{BUCKET}/{key_of(number)}" for number in random.Random(0).sample(range(files), SAMPLE)]
    heads = [clients.Sent(sign("HEAD", path)) for path in paths]
    puts = [sign("PUT", f"{OTHER}/put-{round_}/{number}") for number in range(int(PUT_RATE * seconds))]
    first_page = clients.Sent(sign("GET", BUCKET, {"list-type": "2"}))
    large = clients.Sent(sign("GET", f"{OTHER}/large"))
    return {
        "GET 1 KB": partial(with_wrk, [sign("GET", path) for path in paths]),
        "HEAD 1 KB": partial(with_python, heads, connections=CONNECTIONS),
        "PUT 1 KB": partial(with_wrk, puts, body=os.urandom(1024), once=True),
        "LIST 1,000 keys, one connection": partial(with_python, [first_page], connections=1),
        "GET a large file, one connection": partial(with_python, [large], connections=1),
    }


def main() -> None:
    parser = arguments(__doc__, ["bleepstore", "rclone"])
    parser.add_argument("--files", type=int, default=100_000, help=f"at least {SAMPLE}")
    parser.add_argument("--large", type=int, default=256, help="size of the large file in MiB")
    options = parser.parse_args()
    if options.peer or any(not name.startswith(("bleepstore", "rclone")) for name in options.servers):
        parser.error("only bleepstore and rclone serve a folder: use --servers with these names")
    with Bench(options) as bench:
        for server in bench.servers:
            write_tree(served_folder(server), options.files, options.large)
            if isinstance(server, BleepStore):
                files = {"path": str(served_folder(server))}
                server.settings["storage"] = {"backend": "files", "files": files}
        os.sync()
        for server in bench.servers:
            measure_scan(bench, server)
        for server in bench.servers:  # under load, BleepStore starts its workers
            loads(bench, server, 0)["GET 1 KB"]()
        for round_ in bench.rounds():
            runs = {server.name: loads(bench, server, round_) for server in bench.servers}
            for row in runs[bench.servers[0].name]:
                size = options.large * MIB if "large" in row else 0
                for server in bench.servers:
                    bench.run(server, row, runs[server.name][row], size=size)


if __name__ == "__main__":
    main()
