"""With encryption, neither a NATS server nor a client of ours continues in plain text."""

import asyncio
import contextlib
import re
import ssl
from pathlib import Path

import pytest
from bleepstore_metadata_raft.log.log_contract import LogUnavailable
from bleepstore_metadata_raft.log.nats import nats_greeting
from bleepstore_metadata_raft.log.nats.nats_connection import close, connect, refuses_password
from bleepstore_metadata_raft.log.nats.nats_greeting import TlsWatch, VerifiableRoutes
from bleepstore_metadata_raft.log.nats.nats_server import USER, NatsServer
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.settings import TlsSettings

from tests.support.cluster.node_certificates import issue
from tests.support.ports import free_port
from tests.support.waiting import async_wait_for

pytestmark = pytest.mark.anyio
PASSWORD = "the-password"


def make_tls(folder, own=None, *trusted):
    section = (own or issue(["localhost"])).write(folder, *trusted)
    files = TlsSettings(certificate=Path(section["certificate"]), key=Path(section["key"]))
    return NatsTls(files, "localhost")


@contextlib.asynccontextmanager
async def serving(folder, tls):
    """Yields the port of a server for clients."""
    port = free_port()
    server = NatsServer(folder, name="node", host="127.0.0.1", port=port, password=PASSWORD, tls=tls)
    await server.start()
    try:
        await async_wait_for(lambda: "is ready" in (folder / "server.log").read_text(), "the server")
        yield port
    finally:
        await server.stop()


async def accepts(port, tls):
    try:
        await close(await connect([f"127.0.0.1:{port}"], user=USER, password=PASSWORD, tls=tls))
    except LogUnavailable:
        return False
    return True


async def test_client_sends_no_password_to_a_server_without_tls(tmp_path):
    received = bytearray()
    connections = []

    async def greet(reader, writer):
        connections.append(asyncio.current_task())
        writer.write(b'INFO {"auth_required": true, "max_payload": 1000}\r\n')
        with contextlib.suppress(OSError):
            received.extend(await reader.read(9999))
        writer.close()

    async with await asyncio.start_server(greet, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        for tls, is_sent in ((make_tls(tmp_path), False), (None, True)):
            await accepts(port, tls)
            await asyncio.gather(*connections)
            assert received
            assert (PASSWORD.encode() in received) == is_sent


async def test_server_needs_tls_a_trusted_certificate_and_the_password(tmp_path):
    certificate = issue(["localhost"])
    tls = make_tls(tmp_path / 'a "folder" $name\\', certificate)
    untrusted = make_tls(tmp_path / "untrusted", None, certificate)
    anonymous = make_tls(tmp_path / "anonymous", certificate)
    anonymous.context = ssl.create_default_context(cafile=tmp_path / "anonymous" / "cluster.pem")
    anonymous.context.check_hostname = False
    anonymous.context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    async with serving(tmp_path / "log", tls) as port:
        assert await accepts(port, tls)
        assert await refuses_password(f"127.0.0.1:{port}", user=USER, password="wrong", tls=tls)
        for refused in (None, untrusted, anonymous):
            assert not await accepts(port, refused)
    assert "insecure" not in (tmp_path / "log" / "server.conf").read_text()


async def test_client_refuses_a_server_whose_certificate_it_does_not_trust(tmp_path):
    certificate = issue(["localhost"])
    async with serving(tmp_path / "log", make_tls(tmp_path / "server", None, certificate)) as port:
        assert not await accepts(port, make_tls(tmp_path / "client", certificate))


async def test_route_gets_the_host_that_its_server_announces(tmp_path):
    tls = make_tls(tmp_path)
    routes = VerifiableRoutes(tls)
    silent = f"127.0.0.1:{free_port() + 1}"
    async with serving(tmp_path / "log", tls) as port:
        by_address = f"127.0.0.1:{port + 1}"
        by_name = f"localhost:{port + 1}"
        assert await routes.translate([by_address, by_name, silent]) == {by_name, silent}
    assert await routes.translate([by_address]) == {by_name}


async def test_announced_name_that_does_not_resolve_is_logged(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(nats_greeting, "NAME_LIFETIME", 0)
    monkeypatch.setattr(nats_greeting, "resolve", lambda host: set())
    tls = make_tls(tmp_path)
    routes = VerifiableRoutes(tls)
    async with serving(tmp_path / "log", tls) as port:
        for is_logged in (False, True):
            await routes.translate([f"127.0.0.1:{port + 1}"])
            assert ("name localhost" in caplog.text) == is_logged
            assert ("cannot resolve" in caplog.text) == is_logged
            assert routes.unresolved_names == (["localhost"] if is_logged else [])


async def test_watch_finds_the_servers_with_the_other_setting(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(nats_greeting, "WATCH_INTERVAL", 0.1)
    tls = make_tls(tmp_path)
    async with serving(tmp_path / "tls", tls) as with_tls, serving(tmp_path / "plain", None) as plain:
        servers = [f"127.0.0.1:{port}" for port in (with_tls, plain, free_port())]
        watches = TlsWatch(servers, tls), TlsWatch(servers, None)
        tasks = [asyncio.create_task(watch.run()) for watch in watches]
        await async_wait_for(lambda: all(watch.differing for watch in watches), "the differences")
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
    assert [watch.differing for watch in watches] == [[servers[1]], [servers[0]]]
    assert re.search(f"this node encrypts .*{re.escape(servers[1])}", caplog.text)
    assert re.search(f"this node does not encrypt .*{re.escape(servers[0])}", caplog.text)
