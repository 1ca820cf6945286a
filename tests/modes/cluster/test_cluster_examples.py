"""The examples in the help of ``bleepstore cluster`` work.

``test_shortened_log.py`` runs ``restart-log``, ``test_lost_zone.py`` runs ``rescue-log``, and
``test_upgrade.py`` runs ``finish-upgrade``.
"""

import pytest

from tests.release.pages.help_examples import Shell, parsers, runnable, shell_of
from tests.support.cluster.cluster_commands import node_id, wait_until_green
from tests.support.cluster.cluster_nodes import running

pytestmark = [pytest.mark.system, pytest.mark.full]


def test_examples_remove_a_node_bring_it_back_and_leave_the_cluster(tmp_path):
    actions = {"dev", "status", "export", "drain", "remove", "join", "leave"}
    actions |= {"restart-log", "rescue-log", "finish-upgrade"}
    assert set(runnable("cluster")) == {f"cluster {action}" for action in actions}
    with running(tmp_path, None) as nodes:
        first, _, third = nodes
        shell = shell_of(first, **{"node-3": node_id(third)})
        wait_until_green(first)
        for action in ("status", "export", "drain"):
            shell.run(f"cluster {action}")
        assert third.stop() == 0
        shell.run("cluster remove")
        shell_of(third).run("cluster join")
        assert first.stop() == 0
        shell.run("cluster leave")
    assert (first.directory / "single/metadata.db").exists()


def test_example_starts_three_nodes(tmp_path):
    (example,) = parsers()["cluster dev"].examples
    with Shell(tmp_path).serving(example, "in service"):
        assert len(list(tmp_path.glob("try-it/node-*.yaml"))) == 3
