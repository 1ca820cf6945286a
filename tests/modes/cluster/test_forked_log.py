"""After a rolled-back node has forked the log, only the node with the other history stops.

``test_leader_reads.py`` of the plugin shows the cause without chance.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.modes.cluster.forked_log import KEPT, forked_cluster, keys_of, serving, write
from tests.modes.cluster.shortened_log import TIMEOUT
from tests.support.cluster.cluster_commands import node_id
from tests.support.waiting import wait_for
from tests.support.wire.signed_wire import Wire

pytestmark = pytest.mark.system


def test_node_that_returns_after_a_fork_applies_only_the_history_of_the_leader(tmp_path: Path) -> None:
    with forked_cluster(tmp_path) as (a, b, c, d):
        a.launch()
        d.launch()
        others = {node_id(node) for node in (b, c, d)}
        wait_for(lambda: "log has lost entries" in a.log.read_text(), "stop of A", TIMEOUT)
        wait_for(lambda: serving(b) == others, "service of B, C and D", TIMEOUT)
        for node in a, d:
            node.wait_until_ready()
        write(d, ["new"])
        assert [keys_of(node) for node in (b, c, d)] == [[*KEPT, "new"]] * 3
        assert Wire(a).ask("GET", "/bucket/new").status == 503
        assert not [node.name for node in (b, c, d) if "differs" in node.log.read_text()]
        assert [node.tracebacks for node in (a, b, c, d)] == [[]] * 4
