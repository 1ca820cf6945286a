"""Copies on nodes that share a machine do not protect the store."""

import pytest

from tests.support.cluster.cluster_commands import wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.status_client import status, status_command, wait_for_problem

pytestmark = [pytest.mark.system, pytest.mark.full]

OWN_MACHINES = """
import os
from bleepstore.interprocess import system

system.this_machine = lambda machine=str(os.getpid()): machine
"""


def test_cluster_on_one_machine_is_not_protected(tmp_path):
    with running(tmp_path, None) as nodes:
        client(nodes[0]).create_bucket(Bucket="photos")
        client(nodes[0]).put_object(Bucket="photos", Key="key")
        wait_until_green(nodes[0])
        shown = status_command(nodes[0]).stdout
        assert "share a machine" in shown
        assert "and no backup" in shown

        nodes[1].kill()
        nodes[2].kill()
        wait_for_problem(nodes[0], "node-silent")
        assert "share a machine" in status(nodes[0])["protection"]["lack"]


def test_machine_that_a_node_reports_has_priority_over_its_address(tmp_path):
    with running(tmp_path, None, prelude=OWN_MACHINES) as nodes:
        wait_until_green(nodes[0])
        assert status(nodes[0])["protection"]["copies_text"] == "2, on different nodes"
