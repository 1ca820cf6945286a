"""How long writes wait while one node is silent: ``python -m tests.modes.cluster.silences [--seconds N]``.

The connections of a silent node stay open, unlike those of a node that was killed. Each of three is
silent in turn, once because all its processes are stopped and once because its network is cut.
"""

from __future__ import annotations

import argparse
import sys
import threading
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from itertools import count, pairwise
from pathlib import Path
from signal import SIGCONT, SIGSTOP
from tempfile import TemporaryDirectory

from tests.modes.cluster.faults import are_whole
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.cluster.virtual_network import Network, make_network
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Lost, S3Client

BUCKET = "silences"
LONGEST = 10.0
"""Seconds that writes may wait."""
ELECTION = 9.0
"""Seconds after which a server of the log stands for election at the latest."""
SIZES = (100, 100, 100, 40_000)
"""Bytes of an object; the last one is a file."""


class Writer(threading.Thread):
    """Writes one object after the other through one node until ``ending``."""

    def __init__(self, node: Node, ending: threading.Event) -> None:
        super().__init__(name=node.name)
        self.node = node
        self.ending = ending
        self.written: list[tuple[float, str, bytes]] = []
        """When each write was acknowledged, its key and its content."""

    def run(self) -> None:
        """Write; an error or a lost answer is a write that was not acknowledged."""
        self.node.enter()
        with S3Client(self.node.port) as s3:
            for number in count():
                if self.ending.is_set():
                    return
                key = f"{self.name}-{number:06}"
                body = key.encode() * (SIZES[number % len(SIZES)] // len(key))
                try:
                    status = s3.ask("PUT", f"/{BUCKET}/{key}", body).status
                except Lost:
                    status = 0
                if status == 200:
                    self.written.append((time.monotonic(), key, body))
                time.sleep(0.1)

    def wait_for_writes(self, writes: int, start: float) -> None:
        """Wait until this many writes were acknowledged after ``start``."""
        wait_for(lambda: sum(at > start for at, *_ in self.written) >= writes, f"writes through {self.name}")

    def pause(self, start: float, end: float) -> float:
        """The longest time without an acknowledged write."""
        times = [start, *(time for time, *_ in self.written if start < time < end), end]
        return max(b - a for a, b in pairwise(times))


@contextmanager
def stopped(nodes: Sequence[Node], network: Network | None, at: int) -> Iterator[None]:
    """All processes of a node stand still."""
    nodes[at].signal(SIGSTOP)
    try:
        yield
    finally:
        nodes[at].signal(SIGCONT)


@contextmanager
def cut_off(nodes: Sequence[Node], network: Network | None, at: int) -> Iterator[None]:
    """No packet passes between a node and the others."""
    assert network is not None
    others = [other for other in range(len(nodes)) if other != at]
    network.set(cut=[pair for other in others for pair in ((at, other), (other, at))])
    try:
        yield
    finally:
        network.set()


KINDS = {"stopped": stopped, "cut off": cut_off}


@dataclass
class Silence:
    """What clients of the other nodes saw while one was silent."""

    kind: str
    node: str
    pauses: Mapping[str, float]
    """Seconds without an acknowledged write, by node."""
    elected: float
    """Seconds until the log had another leader; below 0 where it needed none."""
    back: float
    """Seconds until the node was in service again."""

    @property
    def longest(self) -> float:
        """The longest pause, without one repeated election: two servers can stand at the same moment."""
        return max(self.pauses.values()) - min(max(0, self.elected - ELECTION), ELECTION)

    def __str__(self) -> str:
        pauses = ", ".join(f"{pause:.1f} s through {node}" for node, pause in self.pauses.items())
        election = f", another leader after {self.elected:.1f} s" if self.elected > 0 else ""
        return f"{self.node} {self.kind}: longest pause {pauses}{election}; back after {self.back:.1f} s"


def silences(
    nodes: Sequence[Node], network: Network | None, kind: str, seconds: float, writes: int = 0
) -> Iterator[Silence]:
    """Make each node silent in turn: for ``seconds``, and until each other node has acknowledged ``writes``.

    Raises TimeoutError if the writes stall, and AssertionError if the node lacks a write afterwards.
    """
    ending = threading.Event()
    writers = [Writer(node, ending) for node in nodes]
    for writer in writers:
        writer.start()
    try:
        for at, node in enumerate(nodes):
            wait_for(lambda: all(len(writer.written) > 5 for writer in writers), "writes through each node")
            start = time.monotonic()
            began = datetime.now()
            with KINDS[kind](nodes, network, at):
                time.sleep(seconds)
                for writer in writers:
                    if writer.node is not node:
                        writer.wait_for_writes(writes, start)
                end = time.monotonic()
            pauses = {writer.name: writer.pause(start, end) for writer in writers if writer.node is not node}
            elected = max(last_election(other) for other in nodes if other is not node)
            wait_for(lambda: are_whole(nodes), "nodes in service")
            yield Silence(kind, node.name, pauses, (elected - began).total_seconds(), time.monotonic() - end)
            written = [write for writer in writers for write in writer.written if write[0] > start]
            node.call(partial(read, node, written))
    finally:
        ending.set()
        for writer in writers:
            writer.join()


def last_election(node: Node) -> datetime:
    """When the log's server of a node became its leader; long ago where it never did."""
    return datetime.strptime(node.elected.decode() or "1970/01/01 0:0:0.0", "%Y/%m/%d %H:%M:%S.%f")


def read(node: Node, written: Iterable[tuple[float, str, bytes]]) -> None:
    """Compare what a node answers with what was written."""
    with S3Client(node.port) as s3:
        for _, key, body in written:
            answer = s3.ask("GET", f"/{BUCKET}/{key}")
            assert answer.status == 200, f"{key} at {node.name}: {answer.status}"
            assert answer.body == body, f"{key} at {node.name}: {answer.status}"


def create_bucket(node: Node) -> None:
    """Make the bucket."""

    def ask() -> None:
        with S3Client(node.port) as s3:
            wait_for(lambda: s3.ask("PUT", f"/{BUCKET}").status == 200, "bucket")

    node.call(ask)


def main() -> int:
    """Run from the command line; 1 where writes waited too long."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--kind", nargs="+", choices=KINDS, default=list(KINDS))
    options = parser.parse_args()
    network, why = make_network()
    if network is None:
        print(f"NOT TESTED: cut off: {why}")
        options.kind.remove("cut off")
    longest = 0.0
    try:
        with TemporaryDirectory() as folder, running(Path(folder), network) as nodes:
            create_bucket(nodes[0])
            for kind in options.kind:
                for silence in silences(nodes, network, kind, options.seconds):
                    print(silence, flush=True)
                    longest = max(longest, silence.longest)
    finally:
        if network is not None:
            network.close()
    return longest > LONGEST


if __name__ == "__main__":
    sys.exit(main())
