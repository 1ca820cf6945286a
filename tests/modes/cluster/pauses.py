"""How long writes wait while nodes restart and die: ``python -m tests.modes.cluster.pauses ["EVENT"...]``.

Clients are boto3 with its own settings, through nginx. An error that one of them sees ends the program.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable, Collection
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.sdk_traffic import balanced_cluster, traffic
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for

Event = Callable[[list[Node]], Node]


def _leader(nodes: list[Node]) -> Node:
    return max(nodes, key=lambda node: node.elected)


def _stop(node: Node) -> Node:
    assert node.stop() == 0
    return node


def _kill(node: Node) -> Node:
    assert node.process is not None
    assert node.process.poll() is None, "it had ended by itself"
    node.kill()
    return node


EVENTS: dict[str, tuple[Event, float]] = {
    "first stopped": (lambda nodes: _stop(nodes[0]), 1),
    "second stopped": (lambda nodes: _stop(nodes[1]), 1),
    "third stopped": (lambda nodes: _stop(nodes[2]), 1),
    "leader stopped": (lambda nodes: _stop(_leader(nodes)), 1),
    "other killed": (lambda nodes: _kill(next(node for node in nodes if node is not _leader(nodes))), 5),
    "leader killed": (lambda nodes: _kill(_leader(nodes)), 10),
}
"""What happens, and the seconds that a write may take meanwhile."""
ALL = "all"


def main(chosen: Collection[str]) -> int:
    """Print the longest write of each event; 1 where one took too long."""
    failed = 0
    with TemporaryDirectory() as folder, balanced_cluster(Path(folder)) as (nodes, url):
        for name in EVENTS if ALL in chosen else chosen:
            happen, limit = EVENTS[name]
            leader = _leader(nodes)
            with traffic(url) as writes:
                wait_for(lambda writes=writes: len(writes) > 20, "writes")
                began = time.monotonic()
                node = happen(nodes)
                ended = time.monotonic()
                wait_for(lambda writes=writes, ended=ended: writes[-1][0] > ended + 1, "writes after that")
                node.start()
                wait_for(lambda: are_whole(nodes), "nodes in service")
            slow = [(answered - sent, sent - began) for sent, answered in writes if answered > began]
            longest, at = max(slow)
            failed += longest > limit
            role = " (leader)" if node is leader else ""
            print(f"{name}{role}: longest write {longest:.2f} s, sent {at:+.2f} s after that")
    return bool(failed)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("event", nargs="*", default=ALL, choices=[*EVENTS, ALL])
    sys.exit(main(parser.parse_args().event))
