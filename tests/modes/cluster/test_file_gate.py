"""``health/ready?files=true`` and ``bleepstore health --files`` with real nodes."""

import json
import os
import signal
from collections import Counter

import httpx
import pytest

from tests.support.cluster.cluster_commands import node_id, wait_until_green
from tests.support.cluster.cluster_nodes import client, running
from tests.support.commands import run
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

pytestmark = [pytest.mark.system, pytest.mark.full]

SLOW_FETCH = """
import asyncio, os
from bleepstore_metadata_raft.files.spread_backend import SpreadBackend
replace = SpreadBackend.replace
async def slow_replace(*arguments):
    while not os.path.exists({released!r}):
        await asyncio.sleep(0.05)
    await replace(*arguments)
SpreadBackend.replace = slow_replace
"""


def probe(node, query="?files=true"):
    return httpx.get(f"{node.url}/_bleepstore/health/ready{query}", timeout=PATIENCE, trust_env=False)


def test_node_with_empty_disk_is_ready_and_passes_the_gate_only_with_its_files(tmp_path):
    with running(tmp_path, None) as nodes:
        node = nodes[2]
        s3 = client(nodes[0])
        released = tmp_path / "released"
        for one in nodes:
            run("health", one.url, "--files", "--wait", PATIENCE)
        s3.create_bucket(Bucket="files")
        for number in range(20):
            s3.put_object(Bucket="files", Key=str(number), Body=os.urandom(50_000))
        node.stop()
        node.lose_disk()
        node.prelude += SLOW_FETCH.format(released=str(released))
        node.start()
        wait_for(lambda: "still fetches" in probe(node).text, "the first count")
        assert probe(node).status_code == 503
        assert probe(node, "").json() == {"status": "ready"}
        assert "still fetches" in run("health", node.url, "--files", status=1)
        released.touch()
        outcome = json.loads(run("health", node.url, "--files", "--wait", PATIENCE, "--json"))
        assert outcome["ready"] is True
        assert outcome["files"] == "complete"
        copies = Counter(file for one in nodes for file in one.files())
        assert len(copies) == 20
        assert min(copies.values()) == 2


def test_node_with_empty_disk_waits_for_its_copy_of_the_log_while_another_node_stalls(tmp_path):
    with running(tmp_path, None) as (healthy, stalled, replaced):
        wait_until_green(healthy)
        replaced.kill()
        replaced.lose_disk()
        replaced.launch()
        wait_for(lambda: "is in service" in replaced.log.read_text() or replaced.learn_port(), "its start")
        os.kill(stalled.process.pid, signal.SIGSTOP)  # its NATS server keeps running
        replaced.wait_until_ready()

        run("health", replaced.url, "--files", "--wait", PATIENCE)

        log = wait_for(lambda: healthy.status().get("log"), "the status of the log")
        assert node_id(replaced) in log["keepers"]


def test_nodes_with_several_workers_pass_after_all_were_restarted(tmp_path):
    with running(tmp_path, None, workers=2) as nodes:
        client(nodes[0]).create_bucket(Bucket="files")
        client(nodes[0]).put_object(Bucket="files", Key="key", Body=os.urandom(50_000))
        for node in nodes:
            node.kill()
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
            for _ in range(3):
                run("health", node.url, "--files", "--wait", PATIENCE)


def test_single_server_passes_the_probe(tmp_path):
    server = ServerProcess(tmp_path).start()
    try:
        assert probe(server).status_code == 200
        assert "with all its files" in run("health", server.url, "--files")
        assert probe(server, "?files=please").status_code == 400
    finally:
        server.kill()
