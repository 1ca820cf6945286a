"""A cluster is one S3 server: the kit passes through one node, and where each request goes to another."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.modes.cluster.balancer import balanced
from tests.modes.cluster.faults import calm
from tests.modes.cluster.torture import torture
from tests.modes.gateways.pins import PINS
from tests.modes.gateways.runs import conformance
from tests.modes.gateways.verdict import judge, reasons
from tests.support.cluster.cluster_nodes import running
from tests.support.emulators.upstreams import UPSTREAMS

pytestmark = [pytest.mark.system, pytest.mark.full]

AREAS = "conditions or copies or deletes"
"""Some in which one request depends on the last; ``kit.py`` runs all areas."""


@pytest.mark.parametrize("storage", ["local", "aws(bleepstore)"])
def test_kit_passes_where_each_request_goes_to_another_node(tmp_path: Path, storage: str) -> None:
    with (
        UPSTREAMS[storage](tmp_path / "upstream") as upstream,
        running(tmp_path, None, storage=dict(upstream.storage), environ=upstream.environ) as nodes,
        balanced(tmp_path / "nginx", [node.port for node in nodes]) as url,
    ):
        report = conformance(url, AREAS)
    verdict = judge(storage, report.results, PINS[storage], whole=False)
    assert len(report.results) > 50
    assert not verdict.red, "\n".join(reasons(verdict))


def test_nodes_that_write_one_key_of_a_cloud_at_once_keep_every_promise(tmp_path: Path) -> None:
    with UPSTREAMS["aws(bleepstore)"](tmp_path / "upstream") as upstream:
        report = torture(
            tmp_path,
            None,
            seconds=1,
            faults=(calm,),
            lasts=(20,),
            calm=0,
            seed="one key",
            storage=dict(upstream.storage),
            environ=upstream.environ,
        )
    assert report.is_good, "\n\n".join(map(str, [report, *report.violations[:3]]))
