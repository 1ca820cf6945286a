"""The measures of a store with several disks are sums."""

from dataclasses import replace

import pytest
from bleepstore.storage import DiskStatus
from bleepstore_backend_local.disks.total_space import space_measures

FIRST = DiskStatus(path="/first", size=100, free=10, file_system=1)
SECOND = DiskStatus(path="/second", size=1000, free=900, file_system=2)


@pytest.mark.parametrize(
    ("second", "size", "free"),
    [
        pytest.param(SECOND, 1100, 910, id="active"),
        pytest.param(replace(SECOND, state="draining"), 200, 10, id="draining"),
        pytest.param(replace(SECOND, state="drained"), 100, 10, id="drained"),
        pytest.param(
            DiskStatus(path="/second", fault="is not mounted", file_system=1), 100, 10, id="missing"
        ),
        pytest.param(replace(FIRST, path="/second"), 100, 10, id="same file system"),
        pytest.param(replace(FIRST, path="/second", state="draining"), 100, 10, id="same and draining"),
    ],
)
def test_space_counts_each_usable_file_system_once(second, size, free):
    for disks in ([FIRST, second], [second, FIRST]):
        measures = {measure.name: measure.value for measure in space_measures(disks)}
        assert measures == {"disk_bytes": size, "disk_free_bytes": free}
