"""A node that cannot reach the others refuses all clients whose permissions they may have revoked."""

from contextlib import closing

import pytest

from tests.modes.cluster.faults import are_whole
from tests.modes.cluster.silences import stopped
from tests.support.cluster.cluster_nodes import running
from tests.support.entrances import OBJECT, SETTINGS, Entrances, failures, not_refused, write_key_file
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system


def test_node_without_contact_admits_only_root(tmp_path):
    with running(tmp_path, None, **SETTINGS) as nodes:
        for node in nodes:
            write_key_file(node)
        wait_for(lambda: are_whole(nodes), "all nodes in service")
        with closing(Entrances(nodes[0])) as entrances:

            def status_of_user():
                return entrances.signed(entrances.user, "GET", OBJECT).status_code

            assert status_of_user() == 200
            with stopped(nodes, None, 1), stopped(nodes, None, 2):
                wait_for(lambda: "no contact" in entrances.readiness(), "the loss of contact")
                assert not_refused(entrances.of_others()) == {}
                # After a stall of its own, the node also refuses root for a while.
                wait_for(lambda: not failures(entrances.of_root()), lambda: failures(entrances.of_root()))

            wait_for(lambda: are_whole(nodes) and status_of_user() == 200, "the return of the nodes")
            # The console has kept the session, or it would redirect to the sign-in page.
            assert entrances.of_others()["console"]().headers["location"].startswith("/manual/")
        assert [node.tracebacks for node in nodes] == [[], [], []]
