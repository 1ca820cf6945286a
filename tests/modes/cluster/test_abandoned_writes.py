"""A node is paused in mid-write. Writes that were given up stay without effect, and the others succeed."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPResponse
from signal import SIGCONT, SIGSTOP

import pytest
from bleepstore_metadata_raft.membership.roster import WITNESS_BEATS

from tests.modes.cluster.abandoned_writes import abandoning
from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import Node, running
from tests.support.cluster.postgres_process import PostgresProcess
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.s3_client import S3Client
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = pytest.mark.system
EARLY_STATUS = """
from bleepstore.s3 import slow_reply
slow_reply.STATUS_TIMEOUT = 2.0
"""
"""After a short pause, a copy then begins its reply before its result is known, as after a long one."""


@pytest.fixture(scope="module", params=["nats", "postgres"])
def nodes(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Node]]:
    folder = tmp_path_factory.mktemp("nodes")
    with ExitStack() as ending:
        settings = {"workers": 2}
        if request.param == "postgres":
            postgres = PostgresProcess(tmp_path_factory.mktemp("log") / "postgres")
            ending.callback(postgres.kill)
            postgres.start()
            settings = {"cluster": {"log": "postgres", "dsn": postgres.dsn}}
        yield ending.enter_context(running(folder, None, prelude=EARLY_STATUS, **settings))


def test_abandoned_writes_replace_no_acknowledged_one(nodes: list[Node]) -> None:
    node, other, _ = sorted(nodes, key=lambda one: one.elected)  # an election would only take longer

    def last_index() -> int:
        return max((one["applied"] for one in other.status().get("nodes", ())), default=0)

    with abandoning(node, other, node.processes) as replaced:
        # If the node was out of service before its pause, only the heartbeats of the two others end the
        # window in which its writes still apply.
        written = wait_for(last_index, "the status")
        wait_for(lambda: last_index() > written + 2 * WITNESS_BEATS, "heartbeats")
    assert replaced == []


def test_upload_that_spans_a_pause_succeeds_while_its_client_waits(nodes: list[Node]) -> None:
    _, node, other = sorted(nodes, key=lambda one: one.elected)
    pieces = [b"first", b"second"]
    has_begun = []

    class SlowBody(bytes):
        """``http.client`` sends what ``read`` returns."""

        def read(self, size: int) -> bytes:
            if len(pieces) == 1:
                has_begun.append(True)
                wait_for(lambda: len(has_begun) == 2, "end of the pause")
            return pieces.pop(0) if pieces else b""

    body = SlowBody(b"".join(pieces))
    with S3Client(other.port) as fast, S3Client(node.port) as slow, ThreadPoolExecutor(1) as pool:
        wait_for(lambda: fast.ask("PUT", "/slow").status == 200, "bucket")
        upload = pool.submit(slow.ask, "PUT", "/slow/key", body, {"Content-Length": str(len(body))})
        wait_for(lambda: has_begun, "first piece")
        time.sleep(0.2)  # for the node to read it; nothing shows that
        node.signal(SIGSTOP)
        try:
            wait_for(lambda: fast.ask("PUT", "/slow/key", b"meanwhile").status == 200, "other write")
        finally:
            node.signal(SIGCONT)
        with S3Client(node.port) as probe:
            wait_for(lambda: probe.ask("PUT", "/slow/probe").status == 200, "return of the node")
        has_begun.append(True)

        assert upload.result().status == 200
        assert fast.ask("GET", "/slow/key").body == b"firstsecond"
        assert slow.ask("GET", "/slow/probe").status == 200  # the connection is intact


@pytest.mark.parametrize("version", ["1.0", "1.1"])
def test_client_that_only_stops_sending_gets_its_reply(nodes: list[Node], version: str) -> None:
    node = nodes[0]
    with S3Client(node.port) as s3:
        wait_for(lambda: s3.ask("PUT", "/half").status == 200, "bucket")
    signed = Signer(FIRST.access_key, FIRST.secret_key).sign("PUT", "/half/key", {"Host": "127.0.0.1"})
    lines = [
        f"PUT /half/key HTTP/{version}",
        *map(": ".join, signed.headers.items()),
        "Content-Length: 100000",
    ]

    with socket.create_connection(("127.0.0.1", node.port), PATIENCE) as connection:
        connection.sendall("\r\n".join([*lines, "", "x" * 100_000]).encode())
        connection.shutdown(socket.SHUT_WR)
        with closing(HTTPResponse(connection)) as reply:
            reply.begin()
            assert reply.status == 200
