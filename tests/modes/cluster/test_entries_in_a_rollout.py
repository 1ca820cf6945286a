"""Nodes whose entries differ, while they are restarted one after the other."""

import pytest

from tests.access.declared.declared_store import APP, can_write, is_public, lake
from tests.support.cluster.cluster_nodes import client, running
from tests.support.query_calls import outcome
from tests.support.releases.archives import LAST_RELEASE
from tests.support.releases.release_code import environment_of
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

BEFORE = {"buckets": lake(public="read"), "users": [APP], "console": {"enabled": False}}


def has_policy(node):
    return outcome(client(node).get_bucket_policy, Bucket="lake") == ""


def test_removal_on_one_node_lasts_while_the_others_still_have_the_entries(tmp_path):
    with running(tmp_path, None, **BEFORE) as nodes:
        for node in nodes:
            wait_for(lambda node=node: has_policy(node) and can_write(node), "the entries")
        first, second, third = nodes

        first.restart(buckets=[], users=[])
        wait_for(lambda: not has_policy(first), "the removal")
        assert not can_write(first)

        # The store's tasks move between the nodes, also to those with the old entries.
        for node in (first, second):
            node.restart(buckets=[], users=[])
            assert not has_policy(third)
        assert not can_write(third)
        assert problems(third, "undeclared-entry") == []
        assert [node.tracebacks for node in nodes] == [[], [], []]


def test_entries_are_applied_and_removed_next_to_nodes_of_the_last_release(tmp_path):
    code = environment_of(LAST_RELEASE, tmp_path / "code")
    with running(tmp_path, None, codes=[code, code], **BEFORE) as nodes:
        old, _, new = nodes
        wait_for(lambda: has_policy(old) and can_write(old), "the entries")

        # The first start of a node of 0.8 may have overwritten the source of an entry.
        new.restart(buckets=lake(public="read", lifecycle=[{"expire": "9d"}]))
        wait_for(lambda: not outcome(client(old).get_bucket_lifecycle_configuration, Bucket="lake"), "rules")

        new.restart(buckets=[], users=[])
        wait_for(lambda: not has_policy(old), "the removal")
        assert not is_public(old)
        assert not can_write(old)
        assert [node.tracebacks for node in nodes] == [[], [], []]
