"""The basic areas of the S3 kit pass through a single gateway to S3.

``tests/e2e`` runs them with local storage, and ``modes/cluster/test_s3_through_nodes.py`` with clusters.
"""

from pathlib import Path

import pytest

from tests.modes.gateways.runs import assert_basic_areas_pass
from tests.support.emulators.upstreams import gateway


@pytest.mark.system
def test_basic_areas_pass_through_a_gateway_to_s3(tmp_path: Path) -> None:
    with gateway("aws(bleepstore)", tmp_path) as server:
        assert_basic_areas_pass(server.url, "aws(bleepstore)")
