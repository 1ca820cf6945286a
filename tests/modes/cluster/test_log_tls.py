"""``cluster.tls.log`` on machines with names: the packets between them, certificates, and the switch."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import socket
import threading
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from bleepstore_metadata_raft.nats_connection import refuses_password
from bleepstore_metadata_raft.nats_server import USER
from bleepstore_metadata_raft.nats_tls import NatsTls
from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings

from tests.modes.cluster.faults import are_whole
from tests.support.cluster.cluster_nodes import PORT, Node, client
from tests.support.cluster.node_certificates import issue, run_remedy
from tests.support.cluster.virtual_network import PACKET, Network, make_network
from tests.support.status_client import problems
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

NAMES = ["node-1", "node-2", "node-3"]
ADDRESSES = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]
PODS = [f"{name}.nodes" for name in NAMES]
OLD_SECRET, NEW_SECRET = "torture", "a-new-secret"
ALL_PROTOCOLS = 3
"""``ETH_P_ALL`` of Linux."""
USE_HOSTS = """
import ctypes
libc = ctypes.CDLL(None)
assert libc.unshare(0x20000) == 0  # CLONE_NEWNS
assert libc.mount(None, b"/", None, 0x44000, None) == 0  # MS_REC | MS_PRIVATE
assert libc.mount({file!r}, b"/etc/hosts", None, 0x1000, None) == 0  # MS_BIND
"""


@pytest.fixture
def network() -> Iterator[Network]:
    network, reason = make_network()
    if network is None:
        pytest.skip(f"not possible here: {reason}")
    yield network
    network.close()


@pytest.fixture
def nodes(tmp_path: Path, network: Network) -> Iterator[list[Node]]:
    """Three nodes that are not started. Each binds all addresses, and has the two others as peers."""
    hosts = tmp_path / "hosts"
    lines = [
        f"{address} {name} {pod} nodes" for address, name, pod in zip(ADDRESSES, NAMES, PODS, strict=True)
    ]
    hosts.write_text("\n".join(["127.0.0.1 localhost", *lines, ""]))
    nodes = []
    for name, machine in zip(NAMES, network.machines, strict=True):
        cluster = {"node_id": name, "peers": peers(other for other in NAMES if other != name)}
        node = Node(tmp_path / name, "0.0.0.0", machine, {"cluster": cluster}, {}, None)
        node.prelude += USE_HOSTS.format(file=bytes(hosts))
        nodes.append(node)
    yield nodes
    for node in nodes:
        node.kill()
    assert [text for node in nodes for text in node.tracebacks] == []


def peers(hosts: Any) -> list[str]:
    return [f"{host}:{PORT}" for host in hosts]


def start(nodes: Sequence[Node]) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()


def wait_until_whole(nodes: Sequence[Node]) -> None:
    wait_for(lambda: are_whole(nodes), lambda: f"three copies of the log: {nodes[0].status()}")


def put(node: Node, key: str) -> None:
    def write() -> None:
        s3 = client(node)
        s3.create_bucket(Bucket="bucket")
        s3.put_object(Bucket="bucket", Key=key, Body=content_of(key))

    node.call(write)


def check_object(node: Node, key: str) -> None:
    body = node.call(lambda: client(node).get_object(Bucket="bucket", Key=key)["Body"].read())
    assert body == content_of(key)


def content_of(key: str) -> bytes:
    return hashlib.sha256(key.encode()).hexdigest().encode()


def kinds(node: Node) -> set[str]:
    return {problem["kind"] for problem in node.call(lambda: problems(node))}


def password_of(secret: str) -> str:
    return hmac.new(secret.encode(), b"log", hashlib.sha256).hexdigest()


@contextmanager
def recording(network: Network) -> Iterator[dict[bytes, bytearray]]:
    """The data of the TCP connections between the machines of this test, by addresses and ports."""
    streams: dict[bytes, bytearray] = defaultdict(bytearray)
    ending = threading.Event()

    def open_card() -> socket.socket:
        card = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ALL_PROTOCOLS))
        card.bind(("net", ALL_PROTOCOLS))
        card.settimeout(0.1)
        return card

    def record(card: socket.socket, address: bytes) -> None:
        with card:
            while True:
                try:
                    packet = card.recv(PACKET)
                except TimeoutError:
                    packet = b""
                if packet[16:20] == address and packet[9] == socket.IPPROTO_TCP:
                    segment = packet[4 * (packet[0] & 15) :]
                    streams[packet[12:20] + segment[:4]] += segment[4 * (segment[12] >> 4) :]
                if ending.is_set() and not packet:
                    return

    threads = [
        threading.Thread(target=record, args=(machine.run(open_card), socket.inet_aton(machine.address)))
        for machine in network.machines
    ]
    for thread in threads:
        thread.start()
    try:
        yield streams
    finally:
        ending.set()
        for thread in threads:
            thread.join()


def visible(streams: dict[bytes, bytearray], key: str, secret: str) -> set[str]:
    """The parts of an object and of the configuration that crossed the network in plain text."""
    parts = {"key": key.encode(), "content": content_of(key), "password": password_of(secret).encode()}
    assert sum(map(len, streams.values())) > 10_000, "nothing was recorded"
    return {name for name, part in parts.items() if any(part in stream for stream in streams.values())}


def refuses(node: Node, section: dict[str, Any], secret: str) -> bool:
    """Whether the log of a node refuses the password of a secret, from a client with a certificate."""
    files = TlsSettings(certificate=Path(section["certificate"]), key=Path(section["key"]), log=True)
    tls = NatsTls(ClusterSettings(tls=files))
    server = f"127.0.0.1:{PORT + 1}"
    return node.call(
        lambda: asyncio.run(refuses_password(server, user=USER, password=password_of(secret), tls=tls))
    )


def test_switch_to_an_encrypted_log_keeps_the_data_and_hides_it(
    tmp_path: Path, network: Network, nodes: list[Node]
) -> None:
    """The steps of docs/secure/https.md. The first certificate has no names, which was enough for 0.6."""
    section = issue().write(tmp_path)
    for node in nodes:
        node.change_cluster(tls={**section, "log": False}, peers=peers(NAMES))
    with recording(network) as streams:
        start(nodes)
        put(nodes[0], "written-before")
        check_object(nodes[1], "written-before")
        wait_until_whole(nodes)
        assert "log-not-encrypted" in kinds(nodes[0])
        for node in nodes:
            assert node.stop() == 0
    assert visible(streams, "written-before", OLD_SECRET) == {"key", "content", "password"}

    for node in nodes:
        node.change_cluster(tls=section, secret=NEW_SECRET)
    with pytest.raises(RuntimeError, match="does not name this node") as refusal:
        nodes[0].start()
    run_remedy(str(refusal.value))

    with recording(network) as streams:
        start(nodes)
        put(nodes[0], "written-after")
        for node in nodes:
            check_object(node, "written-before")
            check_object(node, "written-after")
        wait_until_whole(nodes)
        assert not {"log-not-encrypted", "log-tls-differs"} & kinds(nodes[0])
        assert refuses(nodes[0], section, OLD_SECRET)
        assert not refuses(nodes[0], section, NEW_SECRET)
        for node in nodes:
            assert node.stop() == 0
    assert visible(streams, "written-after", NEW_SECRET) == set()


FORMS: dict[str, tuple[list[list[str]], list[str], dict[str, Any]]] = {
    "names": ([NAMES], NAMES, {}),
    "names of an authority": ([[name] for name in NAMES], NAMES, {}),
    "names for peers by address": ([[name] for name in NAMES], ADDRESSES, {}),
    "addresses for peers by name": ([[address] for address in ADDRESSES], NAMES, {}),
    "mixed": ([["node-1"], ["10.77.0.2"], ["node-3.nodes"]], ["10.77.0.1", "node-2", "node-3"], {}),
    "pods": ([["*.nodes"]], ["nodes"], {"discovery": "dns"}),
}
"""The hosts of one shared certificate or of one for each node, the peers, and further settings."""


@pytest.mark.full
@pytest.mark.parametrize("form", FORMS)
def test_encrypted_log_survives_the_loss_of_each_node(
    tmp_path: Path, network: Network, nodes: list[Node], form: str
) -> None:
    certified, hosts, more = FORMS[form]
    if len(certified) == 1:
        sections = [issue(certified[0]).write(tmp_path)] * 3
    else:
        authority = issue(is_authority=True)
        sections = [issue(own, issuer=authority).write(tmp_path / own[0], authority) for own in certified]
    for node, section, address in zip(nodes, sections, ADDRESSES, strict=True):
        node.change_cluster(tls=section, peers=peers(hosts), **more)
        if form == "pods":
            node.change_cluster(bind_addr=f"{address}:{PORT}")
    with recording(network) as streams:
        start(nodes)
        for lost, other in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
            wait_until_whole(nodes)
            lost.kill()
            put(other, f"without-{lost.name}")
            lost.start()
        wait_until_whole(nodes)
        check_object(nodes[2], "without-node-3")
        for node in nodes:
            node.kill()
    assert visible(streams, "without-node-1", OLD_SECRET) == set()


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 2])
def test_log_of_a_single_server_is_encrypted(
    tmp_path: Path, network: Network, nodes: list[Node], count: int
) -> None:
    nodes = nodes[:count]
    section = issue(NAMES).write(tmp_path)
    for node, address in zip(nodes, ADDRESSES, strict=False):
        node.change_cluster(tls=section, bind_addr=f"{address}:{PORT}", peers=peers(ADDRESSES[:count]))
    with recording(network) as streams:
        start(nodes)
        put(nodes[-1], "written-by-the-last")
        check_object(nodes[0], "written-by-the-last")
        for node in nodes:
            node.kill()
    assert "handshake_first" in (nodes[0].data / "metadata.db-log" / "server.conf").read_text()
    assert count == 1 or visible(streams, "written-by-the-last", OLD_SECRET) == set()


@pytest.mark.full
def test_certificates_of_an_authority_are_renewed_node_by_node(tmp_path: Path, nodes: list[Node]) -> None:
    authority = issue(is_authority=True)

    def renew(node: Node) -> None:
        section = issue([node.name], issuer=authority).write(tmp_path / "tls" / node.name, authority)
        node.change_cluster(tls=section, peers=peers(NAMES))

    for node in nodes:
        renew(node)
    start(nodes)
    for node in nodes:
        wait_until_whole(nodes)
        renew(node)
        node.restart()
        put(node, node.name)
    wait_until_whole(nodes)


@pytest.mark.full
def test_nodes_that_differ_in_the_setting_say_so(tmp_path: Path, nodes: list[Node]) -> None:
    section = issue(NAMES).write(tmp_path)
    for node in nodes:
        node.change_cluster(tls=section, peers=peers(NAMES))
    start(nodes)
    wait_until_whole(nodes)
    nodes[2].change_cluster(tls={**section, "log": False})
    nodes[2].restart()
    for node, own in zip(nodes, ("true", "true", "false"), strict=True):
        wait_for(lambda node=node, own=own: node.log_lines(f"cluster.tls.log: is {own} on this"), "the error")
        assert "log-tls-differs" in kinds(node)
    put(nodes[0], "without-the-third")
    nodes[2].change_cluster(tls=section)
    nodes[2].restart()
    wait_for(lambda: "log-tls-differs" not in kinds(nodes[0]), "the end of the problem")
    check_object(nodes[2], "without-the-third")
