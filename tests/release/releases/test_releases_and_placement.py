"""Files stay where release 0.3 has put them, unless weights differ or zones are shared."""

from __future__ import annotations

import runpy
from pathlib import Path

from bleepstore_metadata_raft.files.placement import Placement
from bleepstore_metadata_raft.membership.node_site import Site

from tests.support.releases.commit_code import sources_of
from tests.support.releases.release_code import environment_of


def test_orders_of_all_slices_are_those_of_the_release(tmp_path: Path) -> None:
    environment_of("d012972", tmp_path)  # it skips the test if the history is missing
    source = sources_of("d012972") / "plugins/metadata-raft/src/bleepstore_metadata_raft/files/placement.py"
    released = runpy.run_path(str(source))["Placement"]
    names = [f"{ending:032x}" for ending in range(256)]
    for count in (1, 2, 3, 4, 9):
        members = [f"host-{number:06}" for number in range(count)]
        expected = list(map(released(members, 2).order, names))
        for sites in (
            {},
            dict.fromkeys(members, Site(7000)),
            dict.fromkeys(members, Site(zone="one")),
            {member: Site(zone=member) for member in members},
        ):
            assert list(map(Placement(members, 2, (), sites).order, names)) == expected
