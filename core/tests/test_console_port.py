"""The port of the console, with real servers and a console that answers with its process id."""

import contextlib
import os
import signal
import socket
from collections.abc import Callable
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import urlopen

import pytest
from bleepstore import testing

from tests.support.ports import default_console_port, free_port

CONSOLE = """
import asyncio
import contextlib
import os

from bleepstore.plugin import ConsoleSpec, hookimpl


async def answer(reader, writer):
    await reader.readuntil(b"\\r\\n\\r\\n")
    writer.write(b"HTTP/1.1 200 OK\\r\\nConnection: close\\r\\n\\r\\n%d" % os.getpid())
    await writer.drain()
    writer.close()


async def serve(services, sockets):
    async with contextlib.AsyncExitStack() as stack:
        for listening in sockets:
            server = await asyncio.start_server(answer, sock=listening.dup())
            await stack.enter_async_context(server)
        await asyncio.Event().wait()


class Plugin:
    requires_api = (2, 9)

    @hookimpl(tryfirst=True)
    def bleepstore_consoles(self):
        return [ConsoleSpec(serve=serve)]


plugin = Plugin()
"""
BROWSER = {
    "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
    "User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
}


@pytest.fixture
def start(launch, distribution) -> Callable:
    """``start(*ARGUMENTS, environ={...})``: a server with a console."""
    site = distribution("shop-console", module=CONSOLE)

    def it(*arguments: str, environ=None, **more):
        variables = {"PYTHONPATH": str(site), **(environ or {})}
        return launch("data", *arguments, environ=variables, **more).ready()

    return it


def console_in(banner: str) -> str:
    """The line of the console; empty if it has none."""
    lines = [line for line in banner.splitlines() if line.startswith("  console ")]
    return lines[0].split(maxsplit=1)[1] if lines else ""


def page(url: str) -> str:
    with urlopen(url, timeout=60) as reply:
        return reply.read().decode()


def first_reply(url: str, headers: dict[str, str], method: str = "GET") -> tuple[int, str | None]:
    """Status and redirect."""
    connection = HTTPConnection(urlsplit(url).netloc, timeout=60)
    with contextlib.closing(connection):
        connection.request(method, urlsplit(url).path or "/", headers=headers)
        reply = connection.getresponse()
        reply.read()
        return reply.status, reply.getheader("location")


# --- the port ---------------------------------------------------------------------------------------


@pytest.mark.parametrize("workers", ["1", "2", "auto"])
def test_console_answers_at_the_address_in_the_banner(start, workers):
    server = start("--workers", workers)
    console = console_in(server.out)
    assert console.startswith("http://127.0.0.1:")
    assert int(page(console)) > 0
    assert server.complaints == ""
    assert server.end() == 0
    with pytest.raises(OSError, match="refused"):
        urlopen(console, timeout=60)


@pytest.mark.full
def test_console_of_a_killed_worker_is_taken_over_by_another(start):
    server = start("--workers", "2")
    console = console_in(server.out)
    first = int(page(console))
    os.kill(first, signal.SIGKILL)

    def answered_by_another() -> bool:
        with contextlib.suppress(OSError, HTTPException, ValueError):
            return int(page(console)) != first
        return False

    server.wait_with_output(answered_by_another, "console in another worker")
    assert server.end() == 0


@pytest.mark.full
def test_taken_configured_port_causes_one_warning_and_the_server_runs(start):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        address = f"127.0.0.1:{taken.getsockname()[1]}"
        server = start("--console-address", address)
        assert server.complaints.count("\n") == 1
        assert "WARNING bleepstore: " in server.complaints
        assert "without the console" in server.complaints
        assert f"{address}: " in server.complaints
        assert "another program" in server.complaints
        assert "another port" in server.complaints
        assert first_reply(f"http://127.0.0.1:{server.port}", BROWSER) == (403, None)
        assert server.end() == 0


@pytest.mark.full
def test_taken_default_port_is_named_only_in_the_banner(start):
    """Many test suites start several servers at once."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        server = start(
            port=free_port(), environ={"MINIO_CONSOLE_ADDRESS": ""}, prelude=default_console_port(port)
        )
        assert console_in(server.out).startswith(f"127.0.0.1:{port}: ")
        assert "another program" in console_in(server.out)
        assert server.complaints == ""
        assert server.end() == 0


@pytest.mark.parametrize(
    ("options", "environ", "text"),
    [
        (["--console-address", "off"], {}, ""),
        ([], {"MINIO_BROWSER": "off"}, ""),
        ([], {"BLEEPSTORE_CONSOLE_ENABLED": "false"}, ""),
        ([], {}, "console: off"),
    ],
    ids=["option", "minio", "variable", "file"],
)
def test_console_that_is_off_has_no_port(start, tmp_path, options, environ, text):
    (tmp_path / "c.yaml").write_text(text)
    server = start("--config", str(tmp_path / "c.yaml"), *options, environ=environ)
    assert console_in(server.out) == ""
    assert listening_ports(server.process.pid) == {server.port}
    assert server.end() == 0


@pytest.mark.full
def test_option_turns_on_a_console_that_the_file_turned_off(start, tmp_path):
    (tmp_path / "c.yaml").write_text("console: off")
    server = start("--config", str(tmp_path / "c.yaml"), "--console-address", ":0")
    assert page(console_in(server.out))
    assert server.end() == 0


@pytest.mark.full
def test_address_without_an_installed_console_is_named_only_in_the_banner(launch, tmp_path):
    (tmp_path / "c.yaml").write_text("plugins: {disabled: [console]}")
    server = launch("data", "--config", str(tmp_path / "c.yaml"), "--console-address", ":0").ready()
    assert console_in(server.out) == "is not installed"
    assert server.complaints == ""
    assert server.end() == 0


def test_console_for_other_machines_is_refused_without_keys(run):
    code, out, err = run("serve", "data", "--port", "0", "--console-address", "0.0.0.0:0")
    assert code == 2
    assert out == ""
    assert err.startswith("bleepstore: console.address: 0.0.0.0 ")
    assert "no credentials" in err


def listening_ports(pid: int) -> set[int]:
    """The TCP ports on which a process listens."""
    sockets = {str(path.readlink()) for path in Path(f"/proc/{pid}/fd").iterdir() if path.is_symlink()}
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return {int(row[1].rpartition(":")[2], 16) for row in rows if f"socket:[{row[9]}]" in sockets}


@pytest.mark.full
def test_server_for_tests_opens_no_console(distribution, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(distribution("shop-console", module=CONSOLE)))
    with testing.Server({"console": {"address": "127.0.0.1:0"}}) as s3:
        assert listening_ports(s3._process.pid) == {int(s3.endpoint.rpartition(":")[2])}


# --- browsers that open the port of the S3 API ------------------------------------------------------


def test_browser_that_opens_the_s3_api_is_redirected_to_the_console(start):
    server = start("--bucket", "bucket:public-read")
    console = console_in(server.out)
    s3 = f"http://127.0.0.1:{server.port}"
    assert first_reply(s3, BROWSER) == (302, console)
    assert first_reply(s3, {**BROWSER, "Sec-Fetch-Mode": "navigate"}) == (302, console)
    others = {
        "SDK": {"User-Agent": "Boto3/1.44.5 md/Botocore#1.44.5"},
        "Java": {"User-Agent": "Java/21", "Accept": "text/html, image/gif, image/jpeg, */*; q=0.2"},
        "script": {**BROWSER, "Accept": "*/*"},
        "frameless": {**BROWSER, "Sec-Fetch-Mode": "cors"},
        "signed": {**BROWSER, "Authorization": "AWS a:b"},
        "proxy": {**BROWSER, "X-Forwarded-For": "192.0.2.1"},
        "other name": {**BROWSER, "Host": "s3.example.com"},
        "bucket": {**BROWSER, "Host": "bucket.localhost"},
    }
    for name, headers in others.items():
        status, location = first_reply(s3, headers)
        assert status >= 400, name
        assert location is None, name
    assert first_reply(f"{s3}/bucket", BROWSER) == (403, None)
    assert server.end() == 0


@pytest.mark.full
def test_browser_of_another_name_is_redirected_to_the_public_url(start, tmp_path):
    (tmp_path / "c.yaml").write_text("console: {public_url: 'https://console.example.com/'}")
    server = start("--config", str(tmp_path / "c.yaml"))
    headers = {**BROWSER, "Host": "s3.example.com", "X-Forwarded-For": "192.0.2.1"}
    assert first_reply(f"http://127.0.0.1:{server.port}", headers) == (302, "https://console.example.com/")
    assert server.end() == 0
