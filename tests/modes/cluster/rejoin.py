"""A node with an empty disk joins a store with many objects while clients go on: how long that takes.

    python -m tests.modes.cluster.rejoin [--objects N] [--files N]

The small ones were in a server before it became the cluster, the files are put. Prints the seconds until
the node is in service and until it has all its files, and how clients fared. Then all objects are deleted,
and two rounds of upkeep later no node may have a file of them.
"""

from __future__ import annotations

import argparse
import base64
import hashlib
import random
import re
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.modes.cluster.faults import alone, are_whole
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.wire.s3_client import S3Client

sys.path.append(str(ROOT / "tests/performance"))  # the benchmarks are scripts, and import each other by name

from fill_store import fill
from keyspace import FLAT

from tests.support.waiting import wait_for

CLIENTS = 24
SMALL = 1000
LARGE = 20_000
PATIENCE = 3600.0
INTERVAL = 10
"""Seconds between two rounds of upkeep."""
SLACK = 10
"""Seconds that two rounds may take themselves."""


def begin(folder: Path, count: int) -> None:
    """A server with so many small objects."""
    server = ServerProcess(folder, forked=False)
    server.start()
    with S3Client(server.port) as s3:
        assert s3.ask("PUT", "/rejoin").status == 200
        key = FLAT.key(0, count)
        assert s3.ask("PUT", f"/rejoin/{key}", random.randbytes(SMALL)).status == 200
    assert server.stop() == 0
    fill(folder / "data" / "metadata.db", "rejoin", FLAT.name, count)


def put(nodes: list[Node], count: int) -> None:
    """Write ``count`` files through all nodes."""

    def work(client: int) -> None:
        with S3Client(nodes[client % len(nodes)].port) as s3:
            for number in range(client, count, CLIENTS):
                while s3.ask("PUT", f"/rejoin/large/{number}", random.randbytes(LARGE)).status != 200:
                    time.sleep(0.1)

    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(work, range(CLIENTS)))


def ask_on(node: Node, ending: threading.Event, times: list[float]) -> None:
    """Write and read until told to end; notes how long each pair took."""
    with S3Client(node.port) as s3:
        while not ending.is_set():
            start = time.monotonic()
            key = f"/rejoin/meanwhile/{len(times)}"
            while s3.ask("PUT", key, b"bytes").status != 200 or s3.ask("GET", key).status != 200:
                time.sleep(0.1)
            times.append(time.monotonic() - start)


def delete_all(node: Node) -> None:
    """Delete every object, 1000 at a time."""
    with S3Client(node.port) as s3:
        while True:
            page = s3.ask("GET", "/rejoin?list-type=2")
            assert page.status == 200, page
            keys = re.findall(rb"<Key>.*?</Key>", page.body)
            if not keys:
                return
            body = b"<Delete><Object>%s</Object></Delete>" % b"</Object><Object>".join(keys)
            digest = base64.b64encode(hashlib.md5(body, usedforsecurity=False).digest()).decode()
            deleted = s3.ask("POST", "/rejoin?delete", body, {"Content-MD5": digest})
            assert deleted.status == 200, deleted


def main() -> None:
    """Run from the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--objects", type=int, default=1_000_000, help="small ones, in the metadata")
    parser.add_argument("--files", type=int, default=5_000)
    options = parser.parse_args()
    ServerProcess.start_timeout = PATIENCE  # a node starts when it has a copy of all metadata
    with tempfile.TemporaryDirectory(prefix="rejoin-") as folder:
        begin(Path(folder, "node-1"), options.objects)
        with running(Path(folder), None, upkeep={"interval": INTERVAL}) as nodes:
            measure(nodes, options.files)


def measure(nodes: list[Node], files: int) -> None:
    """Put files, take a node's disk away, and print how all fared."""
    start = time.monotonic()
    put(nodes, files)
    print(f"{files} files in {time.monotonic() - start:.0f} s", flush=True)
    new = nodes[2]
    times = list[float]()
    ending = threading.Event()
    asking = threading.Thread(target=ask_on, args=(nodes[0], ending, times))
    asking.start()
    try:
        new.kill()
        new.lose_disk()
        start = time.monotonic()
        new.launch()
        wait_for(lambda: are_whole(nodes), "new node in service", PATIENCE)
        print(f"in service after {time.monotonic() - start:.1f} s", flush=True)
        missing = alone(nodes)
        wait_for(lambda: not missing & alone(nodes), "all files", PATIENCE)
        print(f"all files after {time.monotonic() - start:.1f} s, {len(new.files())} of them")
    finally:
        ending.set()
        asking.join()
    print(f"{len(times)} writes and reads meanwhile, the slowest took {max(times):.1f} s", flush=True)
    start = time.monotonic()
    delete_all(nodes[0])
    print(f"all objects deleted after {time.monotonic() - start:.1f} s", flush=True)
    wait_for(lambda: not any(node.files() for node in nodes), "empty folders", 2 * INTERVAL + SLACK)
    print("no file left on any node two rounds of upkeep later")


if __name__ == "__main__":
    main()
