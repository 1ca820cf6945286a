"""``cluster.tls`` on machines with names: the packets between them, certificates, and the switch."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import socket
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from bleepstore_metadata_raft.log.nats.nats_connection import refuses_password
from bleepstore_metadata_raft.log.nats.nats_server import USER
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.settings import TlsSettings

from tests.support.cluster.named_hosts import (
    PORT,
    SECRET,
    Host,
    HostsFile,
    debian_hosts,
    docker_hosts,
    named_hosts,
    plain_hosts,
    start_all,
    wait_for_one_store,
)
from tests.support.cluster.node_certificates import issue, run_remedy
from tests.support.cluster.virtual_network import PACKET
from tests.support.waiting import wait_for

pytestmark = pytest.mark.system

NAMES = ["node-1", "node-2", "node-3"]
ADDRESSES = ["10.77.0.1", "10.77.0.2", "10.77.0.3"]
NEW_SECRET = "a-new-secret"
ALL_PROTOCOLS = 3
"""``ETH_P_ALL`` of Linux."""


def pod_hosts(_: Host, hosts: Sequence[Host]) -> Iterable[str]:
    """The names of Kubernetes for the pods of the headless Service ``nodes``."""
    return (f"{host.ip} {host.name}.nodes nodes" for host in hosts)


def peers(hosts: Iterable[str]) -> list[str]:
    return [f"{host}:{PORT}" for host in hosts]


def wait_until_whole(nodes: Sequence[Host]) -> None:
    wait_for_one_store(nodes, log_copies=3)


def put(node: Host, key: str) -> None:
    node.call("create_bucket", Bucket="bucket")
    node.call("put_object", Bucket="bucket", Key=key, Body=content_of(key))


def check_object(node: Host, key: str) -> None:
    assert node.call("get_object", Bucket="bucket", Key=key) == content_of(key)


def content_of(key: str) -> bytes:
    return hashlib.sha256(key.encode()).hexdigest().encode()


def password_of(secret: str) -> str:
    return hmac.new(secret.encode(), b"log", hashlib.sha256).hexdigest()


@contextmanager
def recording(nodes: Sequence[Host]) -> Iterator[dict[bytes, bytearray]]:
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
        for machine in (node.machine for node in nodes)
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


def refuses(node: Host, section: dict[str, Any], secret: str) -> bool:
    """Whether the log of a node refuses the password of a secret, from a client with a certificate."""
    files = TlsSettings(certificate=Path(section["certificate"]), key=Path(section["key"]))
    tls = NatsTls(files, "")
    server = f"127.0.0.1:{PORT + 1}"
    return node.machine.run(
        lambda: asyncio.run(refuses_password(server, user=USER, password=password_of(secret), tls=tls))
    )


def test_switch_to_an_encrypted_log_keeps_the_data_and_hides_it(tmp_path: Path) -> None:
    """The steps of docs/secure/https.md. The first certificate has no names, which was enough for 0.6."""
    section = issue().write(tmp_path)
    with named_hosts(tmp_path) as nodes:
        for node in nodes:
            node.cluster |= {"tls": {**section, "log": False}, "encrypt": False}
        with recording(nodes) as streams:
            start_all(nodes)
            # Only a node in service must return the writes of other nodes.
            wait_until_whole(nodes)
            put(nodes[0], "written-before")
            check_object(nodes[1], "written-before")
            assert "cluster-not-encrypted" in nodes[0].problems()
            for node in nodes:
                assert node.stop() == 0
        assert visible(streams, "written-before", SECRET) == {"key", "content", "password"}

        for node in nodes:
            node.cluster |= {"encrypt": True, "secret": NEW_SECRET}
        nodes[0].launch()
        assert "does not name this node" in nodes[0].refusal()
        check = nodes[0].command("config", "check")
        assert check.returncode == 2
        run_remedy(check.stderr)

        with recording(nodes) as streams:
            start_all(nodes)
            wait_until_whole(nodes)
            put(nodes[0], "written-after")
            for node in nodes:
                check_object(node, "written-before")
                check_object(node, "written-after")
            assert not {"cluster-not-encrypted", "log-tls-differs"} & nodes[0].problems().keys()
            assert refuses(nodes[0], section, SECRET)
            assert not refuses(nodes[0], section, NEW_SECRET)
            for node in nodes:
                assert node.stop() == 0
        assert visible(streams, "written-after", NEW_SECRET) == set()


EACH_NAME = [[name] for name in NAMES]
FORMS: dict[str, tuple[list[list[str]], HostsFile, dict[str, Any]]] = {
    "shared names, Docker": ([NAMES], docker_hosts, {}),
    "names, Debian": (EACH_NAME, debian_hosts, {}),
    "names for peers by address": (EACH_NAME, plain_hosts, {"peers": peers(ADDRESSES)}),
    "addresses for peers by name": ([[address] for address in ADDRESSES], plain_hosts, {}),
    "mixed": (
        [["node-1"], ["10.77.0.2"], ["node-3"]],
        plain_hosts,
        {"peers": peers(["10.77.0.1", *NAMES[1:]])},
    ),
    "pods": ([["*.nodes"]], pod_hosts, {"discovery": "dns", "peers": peers(["nodes"])}),
}
"""The hosts in one shared certificate or in one for each node, the hosts files, and changed settings."""


@pytest.mark.full
@pytest.mark.parametrize("form", FORMS)
def test_encrypted_log_survives_the_loss_of_each_node(tmp_path: Path, form: str) -> None:
    certified, hosts_file, settings = FORMS[form]
    if len(certified) == 1:
        sections = [issue(certified[0]).write(tmp_path)] * 3
    else:
        authority = issue(is_authority=True)
        sections = [
            issue(own, issuer=authority).write(tmp_path / "tls" / own[0], authority) for own in certified
        ]
    with named_hosts(tmp_path, hosts_file=hosts_file) as nodes:
        for node, section in zip(nodes, sections, strict=True):
            node.cluster |= {"tls": section, **settings}
            if form == "pods":
                node.cluster["bind_addr"] = f"{node.ip}:{PORT}"
        with recording(nodes) as streams:
            start_all(nodes)
            for lost, other in zip(nodes, [*nodes[1:], nodes[0]], strict=True):
                wait_until_whole(nodes)
                lost.kill()
                put(other, f"without-{lost.name}")
                lost.start()
            wait_until_whole(nodes)
            check_object(nodes[2], "without-node-3")
            for node in nodes:
                node.kill()
    assert visible(streams, "without-node-1", SECRET) == set()


@pytest.mark.full
@pytest.mark.parametrize("count", [1, 2])
def test_log_of_a_single_server_is_encrypted(tmp_path: Path, count: int) -> None:
    section = issue(NAMES).write(tmp_path)
    with named_hosts(tmp_path, count) as nodes:
        for node in nodes:
            node.cluster |= {"tls": section, "peers": peers(NAMES[:count]), "consistency": "strong"}
        with recording(nodes) as streams:
            start_all(nodes)
            put(nodes[-1], "written-by-the-last")
            check_object(nodes[0], "written-by-the-last")
            assert refuses(nodes[0], section, "another-secret"), "the server does not answer with TLS"
            for node in nodes:
                node.kill()
    assert count == 1 or visible(streams, "written-by-the-last", SECRET) == set()


@pytest.mark.full
def test_authority_lets_certificates_be_renewed_node_by_node(tmp_path: Path) -> None:
    authority = issue(is_authority=True)

    def renew(node: Host) -> None:
        node.cluster["tls"] = issue([node.name], issuer=authority).write(node.directory / "tls", authority)

    with named_hosts(tmp_path) as nodes:
        for node in nodes:
            renew(node)
        start_all(nodes)
        for node in nodes:
            wait_until_whole(nodes)
            renew(node)
            node.restart()
            put(node, node.name)
        wait_until_whole(nodes)


@pytest.mark.full
def test_nodes_that_differ_in_the_encryption_of_the_log_say_so(tmp_path: Path) -> None:
    """All use TLS for internal HTTP, so they answer each other."""
    section = {**issue(NAMES).write(tmp_path), "log": False}
    with named_hosts(tmp_path) as nodes:
        first, second, third = nodes
        for node in nodes:
            node.cluster |= {"tls": section, "encrypt": False}
        start_all(nodes)
        wait_until_whole(nodes)

        third.kill()
        third.lose_disk()
        del third.cluster["encrypt"]
        third.launch()
        third.wait_for_line("set cluster.encrypt: false")
        third.kill()
        third.cluster["encrypt"] = False
        third.start()
        wait_until_whole(nodes)

        for node in nodes:
            assert node.stop() == 0
        for node in (first, second):
            node.cluster["encrypt"] = True
        third.start()  # it would refuse to start after the others
        start_all([first, second])
        first.wait_for_line("cluster.encrypt: this node encrypts")
        third.wait_for_line("cluster.encrypt: this node does not encrypt")
        wait_for(lambda: "log-tls-differs" in first.problems(), first.problems)
        put(first, "without-the-third")
        third.kill()
        third.cluster["encrypt"] = True
        third.start()
        wait_until_whole(nodes)
        wait_for(lambda: "log-tls-differs" not in first.problems(), "the end of the problem")


@pytest.mark.full
def test_names_that_only_their_own_nodes_resolve_are_a_problem(tmp_path: Path) -> None:
    section = issue(NAMES).write(tmp_path)
    with named_hosts(tmp_path, hosts_file=lambda me, _: plain_hosts(me, [me])) as nodes:
        for node in nodes:
            node.cluster["peers"] = peers(ADDRESSES)
        start_all(nodes)
        for node in nodes:
            node.kill()
            node.cluster["tls"] = section
        start_all(nodes)
        problem = wait_for(lambda: nodes[0].problems().get("log-name-unknown"), nodes[0].problems)
        assert "cannot resolve node-" in problem["text"]
        # The checks of a round run concurrently, so the first round that knows the cause can have both.
        wait_for(lambda: "log-unavailable" not in nodes[0].problems(), nodes[0].problems)


@pytest.mark.full
def test_new_nodes_name_the_names_that_they_cannot_resolve(tmp_path: Path) -> None:
    section = issue(NAMES).write(tmp_path)
    with named_hosts(tmp_path, hosts_file=lambda me, _: plain_hosts(me, [me])) as nodes:
        for node in nodes:
            node.cluster |= {"peers": peers(ADDRESSES), "tls": section}
            node.launch()
        wait_for(lambda: "cannot resolve node-" in nodes[0].command("cluster", "status").stderr, "the cause")
