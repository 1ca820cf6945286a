"""Each way to write the addresses of new nodes forms one store, waits for a named peer, or is refused."""

import shutil

import pytest

from tests.support.cluster.named_hosts import (
    PORT,
    check_objects,
    debian_hosts,
    docker_hosts,
    named_hosts,
    plain_hosts,
    start_all,
    wait_for_one_store,
    write_objects,
)
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

HOSTS_FILES = {"plain": plain_hosts, "debian": debian_hosts, "docker": docker_hosts}


def write_addresses(hosts, peers, lists, bind):
    """``peers``: names, addresses or mixed. ``lists``: others or all. ``bind``: a host, name or address."""
    for host in hosts:
        listed = [other for other in hosts if lists == "all" or other is not host]
        host.cluster["peers"] = [
            f"{other.name if peers == 'names' or (peers == 'mixed' and index % 2) else other.ip}:{PORT}"
            for index, other in enumerate(listed)
        ]
        bind_host = {"name": host.name, "address": host.ip}.get(bind, bind)
        host.cluster["bind_addr"] = f"{bind_host}:{PORT}"


def check_one_store(hosts):
    status = wait_for_one_store(hosts, log_copies=3 if len(hosts) >= 3 else 1)
    for node, host in zip(status["nodes"], hosts, strict=True):
        assert node["address"] in (f"{host.ip}:{PORT}", f"{host.name}:{PORT}")
    hosts[-1].call("create_bucket", Bucket="bucket")
    check_objects(hosts, "bucket", write_objects(hosts[0], "bucket", "key"))
    for host in hosts:
        assert not host.errors(), host.log_tail()


def has_no_store(host):
    return not list(host.directory.rglob("metadata.db")) and "endpoint" not in host.log.read_text()


def first_to_end(hosts):
    return wait_for(lambda: next((host for host in hosts if host.process.poll() is not None), None))


def full(*row):
    return pytest.param(*row, marks=pytest.mark.full)


@pytest.mark.parametrize(
    ("count", "peers", "lists", "bind", "hosts_file"),
    [
        (3, "addresses", "others", "0.0.0.0", "plain"),
        (3, "names", "all", "0.0.0.0", "debian"),
        (2, "names", "others", "0.0.0.0", "docker"),
        (2, "names", "all", "address", "debian"),
        full(3, "names", "others", "0.0.0.0", "debian"),
        full(3, "names", "all", "", "docker"),
        full(3, "names", "others", "name", "docker"),
        full(3, "names", "all", "address", "debian"),
        full(3, "mixed", "others", "0.0.0.0", "plain"),
        full(3, "mixed", "all", "address", "plain"),
        full(3, "addresses", "all", "name", "plain"),
        full(2, "names", "all", "0.0.0.0", "debian"),
        full(2, "names", "others", "address", "plain"),
        full(2, "names", "others", "name", "plain"),
        full(2, "mixed", "all", "", "docker"),
        full(2, "addresses", "others", "0.0.0.0", "plain"),
        full(2, "addresses", "all", "name", "plain"),
    ],
)
def test_nodes_form_one_store(tmp_path, count, peers, lists, bind, hosts_file):
    with named_hosts(tmp_path, count, HOSTS_FILES[hosts_file]) as hosts:
        write_addresses(hosts, peers, lists, bind)
        start_all(hosts)
        check_one_store(hosts)


@pytest.mark.parametrize("count", [2, 3])
def test_early_nodes_wait_and_name_the_missing_peer(tmp_path, count):
    with named_hosts(tmp_path, count, docker_hosts) as hosts:
        *early, late = hosts
        for host in early:
            host.launch()
        for host in early:
            host.wait_for_line("this node is waiting")
            host.wait_for_line(f"{late.name}:{PORT}")
        if count == 3:
            early[0].wait_for_line(f"no answer from {late.name}:{PORT} (the name does not resolve)")
        assert all(map(has_no_store, early))
        late.launch()
        for host in hosts:
            host.wait_until_ready()
        check_one_store(hosts)


@pytest.mark.full
def test_workers_wait_for_longer_than_the_timeout_of_the_writer_role(tmp_path):
    with named_hosts(tmp_path, 2) as (first, second):
        first.workers = 2
        first.prelude += "\nimport bleepstore.sqlite.engine as engine; engine.ROLE_TIMEOUT = 0.01"
        first.launch()
        first.wait_for_line(f"no answer from node-2:{PORT}")
        second.start()
        first.wait_until_ready()
        check_one_store([first, second])


@pytest.mark.full
def test_waiting_node_gives_its_reason_to_cluster_status_and_stops_at_sigterm(tmp_path):
    with named_hosts(tmp_path) as (first, *_):
        first.cluster["bind_addr"] = f":{PORT}"
        first.launch()
        first.wait_for_line("no answer from")
        done = first.command("cluster", "status")
        assert done.returncode == 2, done.stderr
        assert "is waiting: a new store" in done.stderr, done.stderr
        assert first.stop() == 0
        assert "Traceback" not in first.log.read_text()


def cloned_hosts(me, hosts):
    """All machines are clones of the first, and have kept its line."""
    return ("127.0.1.1 node-1", *plain_hosts(me, hosts[1:]))


def shared_name(me, hosts):
    return (f"{host.ip} {host.name} nodes" for host in hosts)


@pytest.mark.parametrize(
    ("hosts_file", "cluster", "cause"),
    [
        (
            debian_hosts,
            {"bind_addr": "node-2:9001"},
            "cluster.bind_addr: node-2 is 127.0.1.1 on this machine",
        ),
        (plain_hosts, {"bind_addr": "127.0.0.1:9001"}, "node-1:9001 cannot reach"),
        (plain_hosts, {"bind_addr": "node-1:9001"}, "cluster.bind_addr: cannot listen on node-1:9001"),
        (cloned_hosts, {}, "cluster.peers: node-1 is 127.0.1.1 on this machine"),
        (shared_name, {"peers": ["nodes:9001"]}, "nodes resolves to both"),
        (plain_hosts, {"peers": ["127.0.0.2:9001", "127.0.0.3:9001"]}, "all point to this node"),
        (plain_hosts, {"peers": ["0.0.0.0:9001"]}, "0.0.0.0:9001 does not name a machine"),
    ],
)
def test_addresses_that_cannot_work_are_refused(tmp_path, hosts_file, cluster, cause):
    with named_hosts(tmp_path, 3, hosts_file) as (_, host, _):
        host.cluster |= cluster
        host.launch()
        assert cause in host.refusal()
        assert has_no_store(host)


def test_nodes_with_the_same_id_found_no_store_until_it_is_corrected(tmp_path):
    with named_hosts(tmp_path, 2) as (first, second):
        second.cluster["node_id"] = "node-1"
        first.launch()
        second.launch()
        refused = first_to_end([first, second])
        assert "also has the id node-1" in refused.refusal()
        assert has_no_store(first)
        assert has_no_store(second)
        for host in (first, second):
            host.kill()
        second.cluster["node_id"] = "node-2"
        start_all([first, second])
        check_one_store([first, second])


def test_nodes_that_count_differently_wait(tmp_path):
    with named_hosts(tmp_path) as hosts:
        hosts[0].cluster["peers"] = [f"node-2:{PORT}"]
        for host in hosts:
            host.launch()
        hosts[0].wait_for_line(f"node-2:{PORT} count a different")
        hosts[2].wait_for_line(f"node-1:{PORT} count a different")
        assert all(map(has_no_store, hosts))


def single_server_with_data(host, key):
    server = ServerProcess(host.directory).start()
    server.s3.create_bucket(Bucket="bucket")
    server.s3.put_object(Bucket="bucket", Key=key, Body=b"old")
    assert server.stop() == 0


@pytest.mark.parametrize("count", [2, full(3)])
def test_slow_node_with_data_defines_the_store(tmp_path, count):
    """The empty nodes would propose their own store at once, and the node with the data does it late."""
    with named_hosts(tmp_path, count) as hosts:
        single_server_with_data(hosts[-1], "key")
        for host in hosts[:-1]:
            host.prelude += (
                "\nfrom bleepstore_metadata_raft.replication import writer; writer.EMPTY_DELAY = 0"
            )
        hosts[-1].prelude += SLOW_PROPOSAL
        start_all(hosts)
        check_objects(hosts, "bucket", {"key": b"old"})


SLOW_PROPOSAL = """
import asyncio
from bleepstore_metadata_raft.replication.writer import LogWriter
async def propose_late(self, propose=LogWriter._propose_store):
    await self.check.confirmed()
    await asyncio.sleep(2)
    await propose(self)
LogWriter._propose_store = propose_late
"""


def test_nodes_with_different_data_found_no_store(tmp_path):
    with named_hosts(tmp_path, 2) as hosts:
        for host in hosts:
            single_server_with_data(host, host.name)
            host.launch()
        assert "have different data" in first_to_end(hosts).refusal()
        assert not any(list(host.data.rglob("metadata.db-log")) for host in hosts)


def test_members_start_while_the_names_of_their_peers_do_not_resolve(tmp_path):
    with named_hosts(tmp_path, 3, docker_hosts) as hosts:
        start_all(hosts)
        hosts[0].call("create_bucket", Bucket="bucket")
        bodies = write_objects(hosts[0], "bucket", "key")
        for host in hosts:
            host.kill()
        # Without its log, only the recorded role tells this node from the client of a standalone log.
        shutil.rmtree(hosts[0].data / "metadata.db-log")
        hosts[0].start()
        check_objects(hosts[:1], "bucket", {"key/small": bodies["key/small"]})
        start_all(hosts[1:])
        wait_for_one_store(hosts, log_copies=3)
        check_objects(hosts, "bucket", bodies)
