"""The example's HAProxy passes S3 requests on unchanged, and finds its nodes as they come and move.

One server stands for all three nodes. ``test_failures_behind_haproxy.py`` has a real cluster.
"""

from __future__ import annotations

import random
import socket
import socketserver
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import quote

import pytest
import yaml

from tests.modes.cluster.haproxy import EXAMPLE, HAProxy, haproxy
from tests.modes.gateways.pins import PINS
from tests.modes.gateways.runs import conformance
from tests.modes.gateways.verdict import judge, reasons
from tests.support.accounts import SECOND, THIRD, Account
from tests.support.expectations import refused
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for
from tests.support.wire.raw_http import Connection, request_bytes
from tests.support.wire.s3_client import S3Client
from tests.support.wire.sigv4_by_hand import Signer

pytestmark = pytest.mark.system

MIB = 1024 * 1024
TEAM = Account("team", "a-secret-of-yours")
KEYS = ["a b", "a+b", "a%2Fb", "a=b&c", "ü/é", "//two//", "a/../b", "./a", "~!*'()", "a?b#c", "a\\b;c"]


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    folder = tmp_path_factory.mktemp("server")
    started = ServerProcess(folder, accounts=(TEAM, SECOND, THIRD), buckets=["bucket"]).start()
    yield started
    started.kill()


@pytest.fixture(scope="module")
def balancer(server: ServerProcess) -> Iterator[HAProxy]:
    with haproxy(server.directory / "haproxy", [f"127.0.0.1:{server.port}"] * 3) as started:
        yield started


@pytest.fixture
def s3(balancer: HAProxy) -> Iterator[S3Client]:
    with S3Client(balancer.port, TEAM) as client:
        yield client


def upload_head(key: str, size: int, account: Account = TEAM) -> bytes:
    """The beginning of a PUT that waits for 100 Continue."""
    headers = {"Host": "s3.example.com", "Content-Length": str(size), "Expect": "100-continue"}
    signed = Signer(account.access_key, account.secret_key).sign("PUT", f"/bucket/{key}", headers)
    return request_bytes("PUT", f"/bucket/{key}", signed.headers)


def test_odd_keys_arrive_as_they_were_signed(server: ServerProcess, s3: S3Client) -> None:
    bucket = server.bucket()
    for key in KEYS:
        assert s3.ask("PUT", f"/{bucket}/{quote(key)}", b"content").status == 200, key
    assert server.keys(bucket) == sorted(KEYS)


@pytest.mark.parametrize("host", ["bucket.localhost", "bucket.localhost:80", "bucket.localhost:8443"])
def test_host_arrives_as_it_was_signed(server: ServerProcess, s3: S3Client, host: str) -> None:
    assert s3.ask("PUT", "/by-host", host.encode(), {"Host": host}).status == 200
    assert server.read("bucket", "by-host") == host.encode()


def test_many_and_long_headers_arrive(server: ServerProcess, s3: S3Client) -> None:
    metadata = {f"x-amz-meta-{number}": "v" for number in range(200)}
    assert s3.ask("PUT", "/bucket/headers", b"", {**metadata, "Cookie": "c" * 20_000}).status == 200


def test_server_decides_about_100_continue(balancer: HAProxy) -> None:
    with Connection(balancer.port) as connection:
        connection.send(upload_head("expected", 7))
        assert connection.continues()
        connection.send(b"content")
        assert connection.reply().status == 200

        # A refused client does not send its body in vain.
        connection.send(upload_head("expected", 100 * MIB, Account("unknown", "secret")))
        assert not connection.continues()


def test_request_after_a_refused_upload_is_not_taken_for_its_body(
    server: ServerProcess, balancer: HAProxy
) -> None:
    """boto3 omits the body of a refused upload, and uses the connection again unless it is closed."""
    through_balancer = ServerProcess(server.directory, accounts=(TEAM,))
    through_balancer.port = balancer.port
    s3 = through_balancer.s3
    with refused("NoSuchBucket", 404):
        s3.put_object(Bucket="missing", Key="key", Body=b"x")
    s3.put_object(Bucket="bucket", Key="after-refusal", Body=b"content")
    assert server.read("bucket", "after-refusal") == b"content"


def test_node_learns_that_its_client_has_given_up(tmp_path: Path) -> None:
    """Otherwise the node would repeat the write after a pause, and replace a newer one."""
    has_request = threading.Event()
    has_ended = threading.Event()

    class StalledNode(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            if self.rfile.readline().startswith(b"DELETE"):
                has_request.set()
                with suppress(ConnectionResetError):
                    self.rfile.read()
                has_ended.set()
            else:  # a health check
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), StalledNode) as node:
        threading.Thread(target=node.serve_forever, daemon=True).start()
        with haproxy(tmp_path, [f"127.0.0.1:{node.server_address[1]}"] * 3) as balancer:
            with Connection(balancer.port) as connection:
                connection.send(request_bytes("DELETE", "/bucket/key", {"Host": "s3.example.com"}))
                wait_for(has_request.is_set, "the request at the node")
            wait_for(has_ended.is_set, "the end of the node's connection", 30)
        node.shutdown()


def test_large_upload_is_streamed_and_can_be_downloaded(
    server: ServerProcess, balancer: HAProxy, s3: S3Client
) -> None:
    body = random.Random(0).randbytes(32 * MIB)
    unfinished = server.data / "objects/tmp"
    with Connection(balancer.port) as connection:
        connection.send(upload_head("large", len(body)) + body[: 16 * MIB])
        wait_for(lambda: any(file.stat().st_size > MIB for file in unfinished.iterdir()), "the first bytes")
        connection.send(body[16 * MIB :])
        assert connection.reply().status == 200
    assert s3.ask("GET", "/bucket/large").body == body


def test_internal_paths_are_hidden(server: ServerProcess, s3: S3Client) -> None:
    with S3Client(server.port, TEAM) as direct:
        assert direct.ask("GET", "/_bleepstore/health/ready").status == 200
    assert s3.ask("GET", "/_bleepstore/health/ready").status == 404


@pytest.mark.full
def test_conformance_kit_passes(balancer: HAProxy) -> None:
    # The example hides /_bleepstore/ for every host, so also the keys with this prefix at a bucket's host.
    report = conformance(balancer.url, "not _bleepstore/health")
    verdict = judge("local", report.results, PINS["local"], whole=False)
    assert len(report.results) > 50
    assert not verdict.red, "\n".join(reasons(verdict))


@contextmanager
def name_server(addresses: dict[str, str]) -> Iterator[str]:
    """A DNS server like Docker's, with the current IPv4 addresses of names (RFC 1035, section 4.1)."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            query, sender = self.request
            # The header has 12 bytes. Then follow a name of one label, its type and its class.
            name_end = query.index(b"\0", 12)
            question = query[12 : name_end + 5]
            address = addresses.get(query[13:name_end].decode())
            asks_for_ipv4 = question[-4:-2] == b"\0\1"
            records = []
            if address and asks_for_ipv4:
                records.append(struct.pack("!HHHIH", 0xC00C, 1, 1, 600, 4) + socket.inet_aton(address))
            flags = 0x8180 if address else 0x8183  # the code 3 means that the name does not exist
            header = query[:2] + struct.pack("!HHHHH", flags, 1, len(records), 0, 0)
            sender.sendto(header + question + b"".join(records), self.client_address)

    with socketserver.UDPServer(("127.0.0.1", 0), Handler) as dns:
        threading.Thread(target=dns.serve_forever).start()
        try:
            yield f"127.0.0.1:{dns.server_address[1]}"
        finally:
            dns.shutdown()


@pytest.mark.full
def test_names_of_compose_may_appear_late_and_change_their_address(
    server: ServerProcess, tmp_path: Path
) -> None:
    services = yaml.safe_load(EXAMPLE.with_name("compose.yaml").read_text())["services"]
    variables = services.pop("balancer")["environment"]
    names = [variables[f"NODE_{number}"].removesuffix(":9000") for number in (1, 2, 3)]
    assert names == list(services)

    addresses: dict[str, str] = {}
    nodes = [f"{name}:{server.port}" for name in names]
    with (
        name_server(addresses) as dns,
        haproxy(tmp_path, nodes, name_server=dns) as balancer,
        S3Client(balancer.port, TEAM) as s3,
    ):
        assert s3.ask("GET", "/bucket").status == 503

        addresses[names[0]] = "127.0.0.2"  # the server does not listen there
        wait_for(lambda: "Connection refused" in balancer.log.read_text(), balancer.log.read_text)

        addresses[names[0]] = "127.0.0.1"
        wait_for(lambda: s3.ask("GET", "/bucket").status == 200, balancer.log.read_text)
