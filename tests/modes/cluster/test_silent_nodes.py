"""Writes go on through two nodes while the third is silent, whichever it is."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.modes.cluster.silences import KINDS, create_bucket, silences
from tests.support.cluster.cluster_nodes import running
from tests.support.cluster.virtual_network import make_network

pytestmark = [pytest.mark.system, pytest.mark.full]
SECONDS = 20.0
"""Minimum length of a silence. It includes an election."""
WRITES = 100
"""Writes through each other node during a silence. They time out if they wait for the silent node."""


@pytest.mark.parametrize("kind", KINDS)
def test_writes_go_on_while_one_node_is_silent(tmp_path: Path, kind: str) -> None:
    network, why = make_network()
    if network is None and kind == "cut off":
        pytest.skip(f"not possible here: {why}")
    try:
        with running(tmp_path, network) as nodes:
            create_bucket(nodes[0])
            seen = list(silences(nodes, network, kind, SECONDS, WRITES))
    finally:
        if network is not None:
            network.close()
    assert len(seen) == len(nodes)
