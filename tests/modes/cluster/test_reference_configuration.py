"""The reference configuration on three hosts with names. Only engine, secret, node id and peers differ."""

import os
import re
import subprocess

import pytest
from botocore.exceptions import ClientError

from tests.smoke.test_smoke import SCRIPT, aws_cli
from tests.support.cluster.named_hosts import (
    check_objects,
    named_hosts,
    start_all,
    wait_for_one_store,
    write_objects,
)
from tests.support.commands import run_command
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.system


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    with named_hosts(tmp_path_factory.mktemp("hosts")) as hosts:
        start_all(hosts)
        wait_for_one_store(hosts, log_copies=3)
        hosts[0].call("create_bucket", Bucket="bucket")
        yield hosts


def test_first_start_logs_no_error_and_names_node_and_cluster(hosts):
    wait_for(lambda: hosts[0].command("cluster", "status").returncode == 0, "a cluster without problems")
    stores = set()
    for host in hosts:
        output = host.log.read_text()
        assert not host.errors(), output
        assert f"  node        {host.name} at {host.ip}:9001\n" in output
        assert "  console     off" in output
        assert "cluster needs port 9001" in output
        stores.add(re.search(r"^  cluster     store (\w+)", output, re.MULTILINE)[1])
    assert len(stores) == 1


def test_secret_alone_encrypts_the_traffic(hosts):
    assert all(host.is_encrypted() for host in hosts)


def test_conditional_write_through_each_node_has_one_winner(hosts):
    hosts[0].call("put_object", Bucket="bucket", Key="lock", IfNoneMatch="*")
    for host in hosts[1:]:
        with pytest.raises(ClientError, match="PreconditionFailed"):
            host.call("put_object", Bucket="bucket", Key="lock", IfNoneMatch="*")


@pytest.mark.full
def test_smoke_test_passes(hosts, tmp_path):
    def run_smoke_test():
        with aws_cli() as cli:
            environ = {**os.environ, "AWS_CLI": cli, "TMPDIR": str(tmp_path)}
            command = ["bash", str(SCRIPT), hosts[1].url]
            return subprocess.run(command, env=environ, capture_output=True, text=True, timeout=900)

    done = hosts[1].machine.run(run_smoke_test)
    assert done.returncode == 0, done.stdout + done.stderr


def test_store_survives_the_loss_of_each_node(hosts):
    bodies = write_objects(hosts[0], "bucket", "before")
    for lost in hosts:
        lost.kill()
        survivors = [host for host in hosts if host is not lost]
        bodies |= write_objects(survivors[0], "bucket", f"without-{lost.name}")
        check_objects(survivors, "bucket", bodies)
        if lost is hosts[0]:
            lost.lose_disk()
        lost.start()
        # The manual lets the operator stop the next node when this command has passed.
        gate = run_command("health", lost.url, "--files", "--wait", PATIENCE, prelude=lost.prelude)
        assert gate.returncode == 0, gate.stdout + gate.stderr
        if lost is hosts[0]:
            assert lost.name in wait_for(lambda: hosts[0].cluster_status().get("log"), "the log")["keepers"]
        wait_for_one_store(hosts, log_copies=3)
        wait_for(lambda: hosts[0].command("cluster", "status").returncode == 0, "all copies")
    check_objects(hosts, "bucket", bodies)
