"""A cluster is one S3 server: the kit passes although each request goes to another node."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.modes.cluster.balancer import balanced
from tests.modes.cluster.faults import calm
from tests.modes.cluster.torture import torture
from tests.modes.gateways.runs import assert_as_pinned, assert_basic_areas_pass, conformance
from tests.support.cluster.cluster_nodes import running
from tests.support.emulators.upstreams import UPSTREAMS

pytestmark = pytest.mark.system

each_storage = pytest.mark.parametrize(
    "storage", ["local", pytest.param("aws(bleepstore)", marks=pytest.mark.full)]
)


@contextmanager
def balanced_cluster(directory: Path, storage: str) -> Iterator[str]:
    """The endpoint of a balancer in front of three nodes."""
    with (
        UPSTREAMS[storage](directory / "upstream") as upstream,
        running(directory, None, storage=dict(upstream.storage), environ=upstream.environ) as nodes,
        balanced(directory / "nginx", [node.port for node in nodes], waits_for_service=True) as url,
    ):
        yield url
        assert not [text for node in nodes for text in node.tracebacks]


@each_storage
def test_basic_areas_pass_if_each_request_goes_to_another_node(tmp_path: Path, storage: str) -> None:
    with balanced_cluster(tmp_path, storage) as url:
        assert_basic_areas_pass(url, storage)


@pytest.mark.full
@each_storage
def test_all_areas_pass_if_each_request_goes_to_another_node(tmp_path: Path, storage: str) -> None:
    with balanced_cluster(tmp_path, storage) as url:
        assert_as_pinned(conformance(url), storage, whole=True)


@pytest.mark.full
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
