"""Each listener conflicts with other programs as on Linux. The last test repeats this with BSD's rules."""

import os
import socket
import subprocess
import sys
from contextlib import ExitStack

import ifaddr
import pytest
from bleepstore.server.sockets import PortInUse, bind
from bleepstore.testing import Server
from bleepstore_metadata_raft.cli.dev import _free_ports
from bleepstore_metadata_raft.log.nats import nats_server
from bleepstore_metadata_raft.network.internal_http.server import InternalServer

from tests.protocol.connections.test_ipv6 import has_loopback
from tests.support.commands import run_command
from tests.support.launched_servers import launch as launch
from tests.support.linux_only import needs_proc
from tests.support.ports import free_port
from tests.support.repository import ROOT
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.ci  # a developer's firewall would ask about the wildcards

DUAL_STACK = "dual"
"""``[::]`` with IPv4, as programs in Go listen."""
INTERFACE = "interface"
"""An address of this machine other than 127.0.0.1."""


def resolve(host):
    if host != INTERFACE:
        return host
    ips = [entry.ip for adapter in ifaddr.get_adapters() for entry in adapter.ips if entry.is_IPv4]
    return next((ip for ip in ips if ip != "127.0.0.1"), "127.0.0.2")


def other_program(host):
    port = free_port()  # the kernel would choose a port that is free only at this address
    if host == DUAL_STACK:
        return socket.create_server(("::", port), family=socket.AF_INET6, dualstack_ipv6=True)
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    return socket.create_server((resolve(host), port), family=family)


def can_bind(host, port):
    try:
        for listening in bind(resolve(host), port):
            listening.close()
    except PortInUse:
        return False
    return True


@pytest.mark.parametrize(
    ("other", "refused", "allowed"),
    [
        ("0.0.0.0", ["127.0.0.1", "localhost", INTERFACE, "0.0.0.0", ""], ["::1", "::"]),
        ("127.0.0.1", ["127.0.0.1", "localhost", "0.0.0.0", ""], [INTERFACE, "::1", "::"]),
        (INTERFACE, [INTERFACE, "0.0.0.0", ""], ["127.0.0.1", "localhost", "::"]),
        ("::", ["::1", "::", ""], ["127.0.0.1", "0.0.0.0"]),
        ("::1", ["::1", "::", ""], ["127.0.0.1", "0.0.0.0"]),
        (DUAL_STACK, ["127.0.0.1", "localhost", INTERFACE, "0.0.0.0", "::1", "::", ""], []),
    ],
)
def test_bind_fails_only_if_addresses_overlap(other, refused, allowed):
    if not has_loopback():
        pytest.skip("the kernel has no ::1")
    with other_program(other) as listening:
        port = listening.getsockname()[1]
        assert [host for host in refused + allowed if can_bind(host, port)] == allowed


def test_plain_bind_refuses_an_overlap_only_on_linux():
    with other_program("0.0.0.0") as listening, ExitStack() as expectation:
        if sys.platform == "linux":
            expectation.enter_context(pytest.raises(OSError, match="already in use"))
        socket.create_server(("127.0.0.1", listening.getsockname()[1])).close()


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])
def test_restart_works_with_a_connection_in_time_wait(host):
    (listening,) = bind(host, 0)
    port = listening.getsockname()[1]
    with listening, socket.create_connection(("127.0.0.1", port)) as client:
        listening.setblocking(True)
        listening.accept()[0].close()  # the side that closes first gets TIME_WAIT
        assert client.recv(1) == b""
    assert can_bind(host, port)


def test_bind_to_free_loopback_port_listens_on_no_wildcard_and_connects_nowhere(monkeypatch):
    with other_program("127.0.0.1") as listening:
        port = listening.getsockname()[1]
    hosts = set()
    listen = socket.socket.listen

    def record(listening, *backlog):
        hosts.add(listening.getsockname()[0])
        listen(listening, *backlog)

    monkeypatch.setattr(socket.socket, "listen", record)
    monkeypatch.setattr(socket.socket, "connect", lambda *_: pytest.fail("a refusal is slow on Windows"))
    assert can_bind("127.0.0.1", port)
    assert hosts == {"127.0.0.1"}


@pytest.fixture
def taken_port():
    with other_program("0.0.0.0") as listening:
        yield listening.getsockname()[1]


@pytest.mark.full
@pytest.mark.parametrize("workers", ["1", "2"])
def test_serve_refuses_the_port_of_a_wildcard(taken_port, workers):
    done = run_command("serve", "data", "--port", taken_port, "--workers", workers)
    assert done.returncode == 2
    assert f"127.0.0.1:{taken_port}: is already in use" in done.stderr


@pytest.mark.full
def test_server_runs_without_console_if_a_wildcard_has_its_port(launch, taken_port):
    server = launch("data", "--console-address", f"127.0.0.1:{taken_port}").ready()
    assert "without the console" in server.complaints
    assert f"127.0.0.1:{taken_port}: is already in use" in server.complaints


@pytest.mark.full
def test_console_command_refuses_the_port_of_a_wildcard(taken_port):
    done = run_command("console", "--endpoint", f"http://127.0.0.1:{taken_port}", "--port", taken_port)
    assert "already in use" in done.stderr


@pytest.mark.full
def test_server_for_tests_refuses_the_port_of_a_wildcard(taken_port):
    with pytest.raises(RuntimeError, match="already in use"), Server({"server": {"port": taken_port}}):
        pass


def test_cluster_dev_skips_the_port_of_a_wildcard():
    first = _free_ports(free_port(), 1)
    with socket.create_server(("0.0.0.0", first)):
        assert _free_ports(first, 1) > first


@pytest.mark.anyio
async def test_node_refuses_the_port_of_a_wildcard(taken_port):
    with pytest.raises(OSError, match="already in use"):
        async with InternalServer("a", b"secret", {}).listen(f"127.0.0.1:{taken_port}"):
            pass


@pytest.mark.full
@pytest.mark.system
@pytest.mark.anyio
async def test_nats_server_reports_the_port_of_a_wildcard_and_starts_when_it_is_free(tmp_path, monkeypatch):
    monkeypatch.setattr(nats_server, "RESTART_DELAY", 0.05)
    output = tmp_path / "server.log"
    with other_program("0.0.0.0") as other:
        port = other.getsockname()[1]
        server = nats_server.NatsServer(tmp_path, name="a", host="127.0.0.1", port=port, password="secret")
        await server.start()
        try:
            await async_wait_for(lambda: "already in use" in server.crash)
            assert output.exists() == (sys.platform == "linux")  # elsewhere, the process would get the port
            other.close()
            await async_wait_for(lambda: output.exists() and "Server is ready" in output.read_text())
        finally:
            await server.stop()


@needs_proc
@pytest.mark.parametrize("level", ["ci", pytest.param("full", marks=pytest.mark.full)])
def test_same_conflicts_under_the_rules_of_bsd(level):
    command = [sys.executable, "-m", "pytest", __file__, f"--levels={level}", "-k", "not rules_of_bsd"]
    environ = {**os.environ, "PYTHONPATH": "core/tests/macos"}
    subprocess.run(command, cwd=ROOT, env=environ, check=True)
