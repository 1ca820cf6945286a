"""Release 0.6 counted the nodes of the reference configuration as two. Its stores open as they are.

With names in ``cluster.peers`` it founded a store on each node. With addresses it founded one store, whose
log only the first node keeps.
"""

import itertools
import re

import httpx
import pytest

from tests.support.cluster.cluster_commands import AFTER_UPGRADE, is_upgraded
from tests.support.cluster.named_hosts import (
    PORT,
    check_objects,
    named_hosts,
    start_all,
    wait_for_one_store,
    write_objects,
)
from tests.support.releases.release_code import environment_of
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system


@pytest.fixture
def release_0_6(tmp_path):
    return environment_of("8492c8f", tmp_path / "code")


def start_with(code, hosts):
    for host in hosts:
        host.code = code
    start_all(hosts)


def list_peers_by_address(hosts):
    for host in hosts:
        host.cluster["peers"] = [f"{other.ip}:{PORT}" for other in hosts if other is not host]


def stop_and_upgrade(hosts):
    for host in hosts:
        assert host.stop() == 0
        host.code = {}


def is_ready(host):
    def get_status():
        return httpx.get(
            f"{host.url}/_bleepstore/health/ready", timeout=PATIENCE, trust_env=False
        ).status_code

    return host.machine.run(get_status) == 200


def check_problem(host, kind):
    """Both commands report the problem, and the node stays ready. Returns the problem."""
    problem = wait_for(lambda: host.problems().get(kind), kind)
    assert host.command("cluster", "status").returncode == 1
    done = host.command("status")
    assert done.returncode == 1, done.stdout + done.stderr
    assert kind in done.stdout, done.stdout + done.stderr
    wait_for(lambda: is_ready(host), "a ready node")
    return problem


def found_again(first, others, command="cluster leave"):
    """The steps of the manual: the store of a node gets a new log, with three copies."""
    for host in (*others, first):
        assert host.stop() == 0
    done = first.command(*command.split())
    assert done.returncode == 0, done.stderr
    for host in others:
        aside = host.directory / "aside"
        aside.mkdir()
        for path in list(host.data.rglob("metadata.db*")):
            path.rename(aside / path.name)


def wait_until_green(host):
    wait_for(lambda: host.command("cluster", "status").returncode == 0, host.cluster_status)


def orders(count, *in_ci):
    return [
        pytest.param(order, id="-".join(map(str, order)), marks=() if order in in_ci else pytest.mark.full)
        for order in itertools.permutations(range(1, count + 1))
    ]


@pytest.mark.parametrize("order", [*orders(3, (1, 2, 3), (3, 2, 1)), *orders(2, (1, 2), (2, 1))])
def test_store_with_one_log_is_started_in_any_order_after_the_upgrade(tmp_path, release_0_6, order):
    with named_hosts(tmp_path, len(order)) as hosts:
        list_peers_by_address(hosts)
        start_with(release_0_6, hosts)
        hosts[0].call("create_bucket", Bucket="bucket")
        bodies = write_objects(hosts[0], "bucket", "before")
        stop_and_upgrade(hosts)
        for number in order:
            hosts[number - 1].start()
        assert wait_for_one_store(hosts, log_copies=1)["log"]["leader"] == "node-1"
        for host in hosts:
            bodies |= write_objects(host, "bucket", f"after-{host.name}")
        check_objects(hosts, "bucket", bodies)
        if len(hosts) == 2:
            wait_for(lambda: is_upgraded(hosts[1].cluster_status()), hosts[1].cluster_status)


def test_store_with_one_log_gets_three_copies_by_the_steps_of_its_problem(tmp_path, release_0_6):
    with named_hosts(tmp_path) as hosts:
        keeper, second, third = hosts
        list_peers_by_address(hosts)
        start_with(release_0_6, hosts)
        keeper.call("create_bucket", Bucket="bucket")
        bodies = {}
        for host in hosts:
            bodies |= write_objects(host, "bucket", host.name)
            host.code = {}
        for host in hosts:
            host.kill()

        # The clients start while no server of the log answers, and one of them lists all three nodes now.
        third.cluster["peers"].append(f"{third.ip}:{PORT}")
        start_all([second, third])
        keeper.start()
        wait_for_one_store(hosts, log_copies=1)
        problem = check_problem(second, "log-single-copy")
        assert "only node-1 stores the Raft log" in problem["text"]

        third.kill()
        third.lose_disk()
        third.cluster["encrypt"] = False
        third.start()
        wait_for_one_store(hosts, log_copies=1)
        wait_for(lambda: second.problems().keys() - AFTER_UPGRADE == {"log-single-copy"}, second.problems)
        del third.cluster["encrypt"]  # the steps create a new cluster, which encrypts

        command = re.search(r"`\S*bleepstore (cluster leave.*) --config \S+`", problem["remedy"])[1]
        found_again(keeper, [second, third], command)
        start_all(hosts)
        wait_for_one_store(hosts, log_copies=3)
        wait_until_green(keeper)
        keeper.kill()
        bodies |= write_objects(second, "bucket", "without-keeper")
        check_objects([second, third], "bucket", bodies)


def test_keeper_with_an_empty_disk_founds_no_second_store(tmp_path, release_0_6):
    with named_hosts(tmp_path, 2) as hosts:
        keeper, other = hosts
        list_peers_by_address(hosts)
        start_with(release_0_6, hosts)
        keeper.call("create_bucket", Bucket="bucket")
        bodies = write_objects(keeper, "bucket", "key")
        stop_and_upgrade(hosts)
        start_all(hosts)
        wait_for_one_store(hosts, log_copies=1)
        keeper.kill()
        keeper.lose_disk()
        for host in hosts:
            host.cluster["encrypt"] = False
        keeper.launch()
        keeper.wait_for_line("none of its log servers")

        assert other.stop() == 0
        keeper.wait_for_line(f"no answer from {other.ip}")
        assert other.command("cluster", "leave").returncode == 0
        other.start()
        keeper.wait_until_ready()
        check_objects(hosts, "bucket", bodies)


def test_separate_stores_stay_separate_until_the_steps_of_their_problem(tmp_path, release_0_6):
    with named_hosts(tmp_path) as hosts:
        first, *others = hosts
        start_with(release_0_6, hosts)
        bodies = {}
        for host in hosts:
            host.call("create_bucket", Bucket="bucket")
            bodies[host] = write_objects(host, "bucket", host.name)
        # The command notices it even if the node cannot.
        others_text = "node-2:9001, node-3:9001"
        wait_for(
            lambda: others_text in first.problems().get("separate-stores", {}).get("text", ""), others_text
        )

        stop_and_upgrade(hosts)
        start_all(hosts)
        for host in hosts:
            assert check_problem(host, "separate-stores")["severity"] == "critical"
        for host in hosts:
            assert [node["id"] for node in host.cluster_status()["nodes"]] == [host.name]
            bodies[host] |= write_objects(host, "bucket", f"{host.name}-upgraded")
            check_objects([host], "bucket", bodies[host])
            listed = host.call("list_objects_v2", Bucket="bucket")["Contents"]
            assert {entry["Key"] for entry in listed} == bodies[host].keys()

        for host in others:
            copy = tmp_path / f"export-of-{host.name}"
            for done in (host.command("export", copy), first.command("import", copy)):
                assert done.returncode == 0, done.stdout + done.stderr
        others[1].kill()
        others[1].cluster["encrypt"] = False
        refused = others[1].command("cluster", "export", tmp_path / "ambiguous")
        assert refused.returncode == 2, refused.stderr
        assert "different stores" in refused.stderr, refused.stderr
        others[1].lose_disk()
        others[1].launch()
        others[1].wait_for_line("belong to different stores")
        del others[1].cluster["encrypt"]

        found_again(first, others)
        for host in others:
            host.lose_disk()
        start_all(hosts)
        wait_for_one_store(hosts, log_copies=3)
        wait_until_green(first)
        first.kill()
        check_objects(others, "bucket", {key: body for own in bodies.values() for key, body in own.items()})


def test_client_does_not_use_the_log_of_another_store(tmp_path, release_0_6):
    """The third node lists the first by address, and is its client. The second has its own store."""
    with named_hosts(tmp_path) as (keeper, separate, client):
        client.cluster["peers"] = [f"{keeper.ip}:{PORT}", f"node-2:{PORT}"]
        start_with(release_0_6, [keeper, separate, client])
        keeper.call("create_bucket", Bucket="bucket")
        bodies = write_objects(keeper, "bucket", "key")
        keeper.kill()
        stop_and_upgrade([separate, client])
        start_all([separate, client])
        wait_for(lambda: "log-unavailable" in client.problems(), client.problems)
        assert not client.log_lines("lost entries")
        keeper.code = {}
        keeper.start()
        bodies |= write_objects(client, "bucket", "later")
        check_objects([keeper, client], "bucket", bodies)
