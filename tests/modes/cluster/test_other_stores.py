"""The logs of different stores never join, and nodes found a store however they find each other."""

import asyncio
from contextlib import closing
from functools import partial

import pytest
from bleepstore.storage import Unavailable
from bleepstore_metadata_raft.replication.stored_node import is_own_store
from bleepstore_metadata_raft.startup.metadata_copy import fetch_copy

from tests.support.cluster.cluster_commands import wait_for_kind
from tests.support.cluster.cluster_nodes import client
from tests.support.cluster.first_starts import (
    check_objects,
    configure,
    start_together,
    stopped_nodes,
    wait_for_line,
    wait_until_in_service,
    write_objects,
)
from tests.support.commands import run
from tests.support.releases.release_code import environment_of

pytestmark = pytest.mark.system

WITHOUT_LOG_NAMES = "cca0934"


def full(*row):
    return pytest.param(*row, marks=pytest.mark.full)


def buckets(node):
    return [bucket["Name"] for bucket in client(node).list_buckets()["Buckets"]]


def found_and_stop(members):
    start_together(members)
    write_objects(client(members[0]))
    for node in members:
        node.kill()


@pytest.mark.parametrize(
    ("discovery", "founder"),
    [("dns", "current"), ("dns", WITHOUT_LOG_NAMES), full("gossip", "current"), full("static", "current")],
)
def test_members_return_beside_an_empty_store_and_keep_serving(tmp_path, discovery, founder):
    with stopped_nodes(tmp_path, 6, discovery=discovery) as nodes:
        members = nodes[:3]
        strangers = nodes[3:]
        everyone = [node.address for node in nodes]
        configure(members, peers=everyone[:3])
        configure(strangers, peers=everyone[3:])
        for node in members:
            node.code = {} if founder == "current" else environment_of(founder, tmp_path / "code")
        found_and_stop(members)
        # Only stores with the same mode of encryption can recognize each other.
        configure(strangers, encrypt=founder == "current")
        start_together(strangers)
        # The log of the empty store becomes the longer one.
        write_objects(client(strangers[0]), "other")
        for number in range(50):
            client(strangers[0]).put_object(Bucket="other", Key=str(number), Body=b"")

        configure(members, peers=everyone)
        for node in members:
            node.code = {}
        start_together(members)
        assert "import" in wait_for_kind(members[0], "separate-stores")["remedy"]
        write_objects(client(members[1]), "later")
        check_objects(members)
        check_objects(strangers, "other")
        assert buckets(members[2]) == ["bucket", "later"]
        assert buckets(strangers[2]) == ["other"]


def test_added_pods_found_no_store_and_join_when_the_members_return(tmp_path):
    with stopped_nodes(tmp_path, 6, discovery="dns") as nodes:
        members = nodes[:3]
        added = nodes[3:]
        for number, node in enumerate(nodes):
            configure([node], pod_name=f"store-{number}")
        found_and_stop(members)

        for node in added:
            node.launch()
        for node in added:
            wait_for_line(node, "only the pods 0, 1 and 2")
        start_together(members)
        wait_until_in_service(added)
        check_objects(added)


@pytest.mark.full
def test_first_three_of_five_pods_found_one_store(tmp_path):
    with stopped_nodes(tmp_path, 5, discovery="dns") as nodes:
        for number, node in enumerate(nodes):
            configure([node], pod_name=f"store-{number}")
        start_together(nodes)
        write_objects(client(nodes[4]))
        check_objects(nodes)


@pytest.mark.full
@pytest.mark.parametrize("peers", [(0, 0, 0, 0), (1, 2, 3, 0)], ids=["seed", "ring"])
def test_nodes_that_know_one_peer_found_one_store_by_gossip(tmp_path, peers):
    with stopped_nodes(tmp_path, 4, discovery="gossip") as nodes:
        for node, peer in zip(nodes, peers, strict=True):
            configure([node], peers=[nodes[peer].address])
        start_together(nodes)
        write_objects(client(nodes[0]))
        check_objects(nodes)


def test_new_nodes_found_no_store_beside_a_member_that_is_still_starting(tmp_path):
    with stopped_nodes(tmp_path, 6, discovery="dns") as nodes:
        members = nodes[:3]
        new = nodes[3:]
        found_and_stop(members)
        gate = tmp_path / "gate"
        members[0].prelude += SLOW_START.format(gate=str(gate))
        members[0].launch()
        wait_for_line(members[0], "at the gate")

        for node in new:
            node.launch()
        for node in new:
            wait_for_line(node, "may have a store")
        gate.touch()
        start_together(members[1:])
        wait_until_in_service(nodes)
        check_objects(new)


SLOW_START = """
import asyncio, os
from bleepstore_metadata_raft.replication.writer import LogWriter
async def join_late(self, joined=LogWriter.joined):
    await self._messages.connected.wait()
    print("at the gate", flush=True)
    while not os.path.exists({gate!r}):
        await asyncio.sleep(0.1)
    await joined(self)
LogWriter.joined = join_late
"""


def test_node_copies_no_metadata_from_a_restored_copy_of_its_store(tmp_path):
    """Both stores have the same id, so only the name of the log tells them apart."""
    with stopped_nodes(tmp_path, 6) as nodes:
        members = nodes[:3]
        strangers = nodes[3:]
        for group in (members, strangers):
            configure(group, peers=[node.address for node in group])
        start_together(members)
        write_objects(client(members[0]))
        run("backup", members[0].data, tmp_path / "backup", "--config", members[0].configure())
        run("restore", strangers[0].data, tmp_path / "backup")
        start_together(strangers)

        async def copy_from(source):
            asking = source.internal_client()
            is_source = partial(is_own_store, members[0].data / "metadata.db")
            with closing(asking):
                await fetch_copy(asking, [source.address], tmp_path / "copy", wait=False, is_source=is_source)

        asyncio.run(copy_from(members[1]))
        with pytest.raises(Unavailable):
            asyncio.run(copy_from(strangers[1]))
