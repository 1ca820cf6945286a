"""Signals, and workers that die.

Each test starts servers as processes, most of them with one and with two workers.
"""

import contextlib
import http.client
import json
import os
import pty
import re
import resource
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import SplitResult, urlsplit

import pytest
from bleepstore.auth.signatures.presign import presign
from bleepstore.server.worker_limits import SERVER_EXIT_TIMEOUT, WORKER_EXIT_TIMEOUT, WORKER_KILL_TIMEOUT
from bleepstore.settings import ServerSettings

from tests.support.certificates import Authority
from tests.support.waiting import PATIENCE

WORKERS = pytest.mark.parametrize("workers", ["1", "2"])
SIGNALS = pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])


def connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), 60)


def answered(port: int) -> http.client.HTTPConnection:
    """A connection that stays open after one request."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("GET", "/")
    assert connection.getresponse().read().startswith(b"<?xml")
    return connection


def becoming(code: str) -> tuple[str, ...]:
    """A command that runs ``code`` and then replaces itself with the command in its arguments."""
    return (sys.executable, "-c", f"import os, sys\n{code}\nos.execv(sys.argv[1], sys.argv[1:])")


def signed_url(port: int, method: str) -> SplitResult:
    url = presign(
        method,
        "bucket",
        "key",
        access_key="bleepstore",
        secret_key="bleepstore-secret",
        endpoint=f"http://127.0.0.1:{port}",
    )
    return urlsplit(url)


def signed_put(port: int, length: int) -> bytes:
    """The headers of a PUT with ``Expect: 100-continue``."""
    parts = signed_url(port, "PUT")
    head = f"PUT {parts.path}?{parts.query} HTTP/1.1\r\nHost: {parts.netloc}\r\nContent-Length: {length}\r\n"
    return f"{head}Expect: 100-continue\r\n\r\n".encode()


def status_of(port: int, method: str) -> int:
    """Send a request on a new connection. Returns 0 if the connection breaks before the reply."""
    url = signed_url(port, method)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        try:
            connection.request(method, f"{url.path}?{url.query}", b"bytes" if method == "PUT" else None)
            with connection.getresponse() as reply:
                return reply.status
        except ConnectionError:
            return 0


def children(pid: int) -> list[int]:
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def writer(data: Path) -> int:
    """The pid of the worker that writes the metadata."""
    lock = str((data / "metadata.db-writer").stat().st_ino)
    locks = [line.split() for line in Path("/proc/locks").read_text().splitlines()]
    (pid,) = (int(fields[4]) for fields in locks if fields[5].rpartition(":")[2] == lock)
    return pid


def is_alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except FileNotFoundError:
        return False


# --- the end ----------------------------------------------------------------------------------------


@pytest.mark.full
@WORKERS
@SIGNALS
def test_signal_stops_the_server_with_idle_connections(launch, workers, number):
    server = launch("data", "--workers", workers).ready()
    silent = connect(server.port)
    idle = [answered(server.port) for _ in range(5)]
    assert server.end(number) == 0
    assert server.complaints == ""
    for connection in (silent, *(one.sock for one in idle)):
        assert connection.recv(1) == b""
        connection.close()


@WORKERS
def test_running_request_is_answered_after_sigterm(launch, workers):
    server = launch("data", "--workers", workers, "--bucket", "bucket").ready()
    with connect(server.port) as connection:
        connection.sendall(signed_put(server.port, 5))
        assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        server.process.send_signal(signal.SIGTERM)

        def refuses() -> bool:
            try:
                connect(server.port).close()
            except ConnectionRefusedError:
                return True
            except ConnectionResetError:
                pass  # the socket was closed while this connection was in its backlog
            return False

        server.wait_with_output(refuses, "end of listening")
        assert server.process.poll() is None
        connection.sendall(b"bytes")
        reply = http.client.HTTPResponse(connection)
        reply.begin()
        assert reply.status == 200
        assert reply.headers["connection"] == "close"
    assert server.process.wait(120) == 0
    assert server.complaints == ""


def test_hanging_request_is_aborted_after_the_shutdown_grace(launch):
    environ = {"BLEEPSTORE_SERVER_SHUTDOWN_GRACE": "1"}
    server = launch("data", "--bucket", "bucket", environ=environ).ready()
    with connect(server.port) as connection:
        connection.sendall(signed_put(server.port, 5))
        assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        assert server.end() == 0
        with contextlib.suppress(ConnectionResetError):
            assert connection.recv(1) == b""
    assert "ERROR uvicorn.error: Cancel 1 running task(s), timeout graceful shutdown exceeded" in server.err


def test_server_exits_within_25_seconds_after_sigterm():
    """Orchestrators kill a container after 30 seconds."""
    assert WORKER_EXIT_TIMEOUT < WORKER_KILL_TIMEOUT < SERVER_EXIT_TIMEOUT
    assert ServerSettings().shutdown_grace + SERVER_EXIT_TIMEOUT < 25


@pytest.mark.full
def test_process_with_a_hanging_thread_exits_with_0():
    code = (
        "from threading import Event\n"
        "from bleepstore.server.http_server import exit_after\n"
        "exit_after(0); Event().wait()"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0
    (line,) = done.stderr.splitlines()
    assert line.startswith("bleepstore: ")
    assert "did not stop" in line


@pytest.mark.full
@WORKERS
def test_sighup_from_a_closed_terminal_stops_the_server(launch, workers):
    terminal, end = pty.openpty()
    login = becoming("import fcntl, termios; fcntl.ioctl(0, termios.TIOCSCTTY)")
    server = launch("data", "--workers", workers, through=login, stdin=end).ready()
    os.close(end)
    os.close(terminal)
    assert server.process.wait(120) == 0


@pytest.mark.full
def test_second_ctrl_c_does_not_wait_for_requests(launch):
    server = launch("data", "--bucket", "bucket").ready()
    with connect(server.port) as connection:
        connection.sendall(signed_put(server.port, 5))
        assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        server.process.send_signal(signal.SIGINT)

        def ended() -> bool:
            server.process.send_signal(signal.SIGINT)
            return server.process.poll() is not None

        server.wait_with_output(ended, "end")
    assert server.process.returncode == 0


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    return new_certificate(tmp_path_factory.mktemp("certificate"))


def new_certificate(folder: Path) -> dict[str, str]:
    """Create a certificate and key. Returns their settings."""
    made = Authority.issue(folder)
    return {
        "BLEEPSTORE_SERVER_TLS_CERTIFICATE": str(made.certificate),
        "BLEEPSTORE_SERVER_TLS_KEY": str(made.key),
    }


PATIENT_TLS = """
import functools, uvloop
for name in ("create_server", "connect_accepted_socket"):
    method = functools.partialmethod(getattr(uvloop.Loop, name), ssl_shutdown_timeout=3600)
    setattr(uvloop.Loop, name, method)
"""


@pytest.mark.full
@WORKERS
def test_idle_tls_connection_does_not_delay_the_shutdown(launch, certificate, workers):
    """The event loop waits for a TLS client that does not answer the close: 30 seconds, here an hour."""
    environ = {**certificate, "BLEEPSTORE_SERVER_SHUTDOWN_GRACE": "300"}
    server = launch("data", "--workers", workers, environ=environ, prelude=PATIENT_TLS).ready()
    context = ssl._create_unverified_context()
    idle = http.client.HTTPSConnection("127.0.0.1", server.port, timeout=60, context=context)
    with contextlib.closing(idle):
        idle.request("GET", "/")
        idle.getresponse().read()
        server.process.send_signal(signal.SIGTERM)
        assert server.process.wait(PATIENCE) == 0
    assert server.complaints == ""


def test_invalid_certificate_is_reported_in_one_line(launch, certificate, tmp_path):
    (tmp_path / "bad.pem").write_text("no certificate")
    server = launch(
        "data", environ={**certificate, "BLEEPSTORE_SERVER_TLS_CERTIFICATE": str(tmp_path / "bad.pem")}
    )
    assert server.process.wait(120) == 2
    assert f"server.tls.certificate: {tmp_path}/bad.pem: contains no certificate" in server.err
    assert server.err.count("\n") == 1


@pytest.mark.full
@WORKERS
def test_sighup_reloads_the_certificate_and_logs_changed_settings(launch, certificate, tmp_path, workers):
    file = tmp_path / "certificate.pem"
    key = tmp_path / "key.pem"
    config = tmp_path / "bleepstore.yaml"

    def write(certificate: dict[str, str]) -> str:
        """Replace the files of the server. Returns the certificate."""
        shutil.copy(certificate["BLEEPSTORE_SERVER_TLS_CERTIFICATE"], file)
        shutil.copy(certificate["BLEEPSTORE_SERVER_TLS_KEY"], key)
        return file.read_text().strip()

    def configure(keep_alive: int) -> None:
        tls = {"certificate": str(file), "key": str(key)}
        config.write_text(json.dumps({"server": {"tls": tls, "keep_alive": keep_alive}}))

    def served() -> set[str]:
        """The certificates of 8 connections, so that each worker accepts some."""
        return {ssl.get_server_certificate(("127.0.0.1", server.port)).strip() for _ in range(8)}

    first = write(certificate)
    configure(100)
    server = launch("data", "--workers", workers, "--config", str(config)).ready()
    assert served() == {first}

    (tmp_path / "new").mkdir()
    second = write(new_certificate(tmp_path / "new"))
    configure(200)
    server.process.send_signal(signal.SIGHUP)
    server.wait_with_output(
        lambda: server.err.count("has reloaded the certificate") == int(workers), "reload"
    )
    server.wait_with_output(
        lambda: "to apply changed settings: server.keep_alive\n" in server.err, "name of the setting"
    )
    assert served() == {second} != {first}

    key.write_text("no key")
    server.process.send_signal(signal.SIGHUP)
    server.wait_with_output(
        lambda: server.err.count("keeps using the old certificate") == int(workers), "refusal"
    )
    assert served() == {second}
    assert server.end() == 0


@pytest.mark.full
@pytest.mark.parametrize(("hard", "expected"), [(2000, 712), (400, 400)])
def test_limit_of_open_files_is_raised_for_the_configured_connections(launch, hard, expected):
    limited = becoming(f"import resource; resource.setrlimit(resource.RLIMIT_NOFILE, (100, {hard}))")
    environ = {"BLEEPSTORE_SERVER_LIMITS_CONNECTIONS": "100"}
    server = launch("data", environ=environ, through=limited).ready()
    assert resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE) == (expected, hard)
    assert ("open files" in server.err) == (hard == 400)
    if hard == 400:
        assert "100 connections" in server.err
        assert "612 open files" in server.err
        assert "allows 400" in server.err


# --- workers ----------------------------------------------------------------------------------------


@pytest.mark.full
def test_killed_worker_is_replaced(launch):
    server = launch("data", "--workers", "2").ready()
    before = children(server.process.pid)
    assert len(before) == 2
    os.kill(before[0], signal.SIGKILL)

    def replaced() -> bool:
        now = children(server.process.pid)
        return len(now) == 2 and before[0] not in now

    server.wait_with_output(replaced, "new worker")
    assert f"worker {before[0]} exited with code -9; starting another" in server.err
    answered(server.port).close()
    assert server.end() == 0


def test_killed_writer_does_not_interrupt_reads_and_writes(launch):
    server = launch("data", "--workers", "2", "--bucket", "bucket").ready()
    supervisor = server.process.pid
    port = server.port
    assert status_of(port, "PUT") == 200
    _, hard = resource.prlimit(supervisor, resource.RLIMIT_NOFILE)
    resource.prlimit(supervisor, resource.RLIMIT_NOFILE, (3, hard))  # it cannot start a replacement
    started = threading.Barrier(5, timeout=60)
    killed = threading.Event()

    def repeat(method: str) -> list[int]:
        """Send requests until 10 have succeeded after the writer was killed. Returns the other statuses."""
        failed = []
        left = 10
        started.wait()
        while left:
            after = killed.is_set()
            if (status := status_of(port, method)) != 200:
                failed.append(status)
            elif after:
                left -= 1
        return failed

    with ThreadPoolExecutor() as clients:
        reads, writes = ([clients.submit(repeat, method) for _ in range(2)] for method in ("GET", "PUT"))
        started.wait()
        os.kill(writer(server.folder / "data"), signal.SIGKILL)
        killed.set()
    assert len(children(supervisor)) == 1
    # Only requests that the writer had when it was killed fail, and clients repeat them.
    assert all(read.result() in ([], [0]) for read in reads)
    assert all(write.result() in ([], [0], [503], [0, 503]) for write in writes)
    assert server.end() == 0


@pytest.mark.full
def test_failed_replacement_of_a_worker_is_retried(launch):
    server = launch("data", "--workers", "2").ready()
    supervisor = server.process.pid
    lock = server.folder / "data" / "metadata.db-server"
    owner = lock.read_text()

    # The lock of the store refuses the first replacement, and the system the second.
    lock.write_text("another server 1")
    os.kill(children(supervisor)[0], signal.SIGKILL)
    server.wait_with_output(
        lambda: "already in use by another BleepStore server" in server.err, "refused worker"
    )
    answered(server.port).close()
    limits = resource.prlimit(supervisor, resource.RLIMIT_NOFILE)
    resource.prlimit(supervisor, resource.RLIMIT_NOFILE, (3, limits[1]))
    server.wait_with_output(
        lambda: "cannot start a worker: Too many open files" in server.err, "refused pipe"
    )
    answered(server.port).close()

    resource.prlimit(supervisor, resource.RLIMIT_NOFILE, limits)
    lock.write_text(owner)
    os.kill(children(supervisor)[0], signal.SIGKILL)  # the second of the first workers
    server.wait_with_output(lambda: len(children(supervisor)) == 2, "new workers")
    answered(server.port).close()
    assert server.end() == 0


@pytest.mark.full
@WORKERS
def test_inherited_child_processes_are_reaped(launch, workers):
    """A shell that becomes the server by ``exec`` leaves its children to it."""
    child = "[sys.executable, '-c', 'import signal; signal.pause()']"
    shell = becoming(f"import subprocess; subprocess.Popen({child})")
    server = launch("data", "--workers", workers, through=shell).ready()
    (pausing,) = (
        child
        for child in children(server.process.pid)
        if Path(f"/proc/{child}/cmdline").read_bytes().endswith(b"signal.pause()\0")
    )
    os.kill(pausing, signal.SIGKILL)
    server.wait_with_output(lambda: pausing not in children(server.process.pid), "end of the zombie")
    answered(server.port).close()
    assert server.end() == 0
    assert server.complaints == ""


def test_workers_exit_when_the_supervisor_is_killed(launch):
    server = launch("data", "--workers", "2").ready()
    workers = children(server.process.pid)
    server.process.kill()
    server.process.wait()
    server.wait_with_output(lambda: not any(is_alive(pid) for pid in workers), "end of the workers")


@pytest.mark.full
def test_start_waits_for_running_requests_of_a_killed_server(launch):
    first = launch("data", "--workers", "2", "--bucket", "bucket").ready()
    with connect(first.port) as connection:
        connection.sendall(signed_put(first.port, 5))
        assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        first.process.kill()
        first.process.wait()
        second = launch(str(first.folder / "data"), port=first.port)
        second.wait_with_output(lambda: "waiting for their requests to finish" in second.err, "line")
        (worker,) = re.findall(r"server that has died \(pid (\d+)", second.err)
        assert is_alive(int(worker))
        connection.sendall(b"bytes")
        assert connection.recv(100).startswith(b"HTTP/1.1 200 OK\r\n")
    second.ready()
    answered(second.port).close()
    assert second.end() == 0


@pytest.mark.full
@pytest.mark.parametrize(("workers", "number"), [("1", signal.SIGTERM), ("2", signal.SIGINT)])
def test_signal_during_the_start_stops_the_server(launch, workers, number):
    server = launch("data", "--workers", workers)
    data = server.folder / "data"
    server.wait_with_output((data / "metadata.db").exists, "database")  # the engines start
    assert server.end(number) in (0, -number)
    assert "Traceback" not in server.err
    assert launch(str(data)).ready().end() == 0


@pytest.mark.full
@WORKERS
def test_failed_start_with_many_workers_is_reported_in_one_line(launch, workers, tmp_path):
    (tmp_path / "file").write_text("no folder")
    server = launch(str(tmp_path / "file" / "data"), "--workers", workers)
    assert server.process.wait(120) == 2
    assert server.err.startswith("bleepstore: ")
    assert str(tmp_path / "file") in server.err
    assert server.err.count("\n") == 1
    assert server.out == ""


@pytest.mark.full
@WORKERS
def test_second_server_on_a_data_directory_is_refused(launch, workers):
    first = launch("data", "--workers", workers).ready()
    data = first.folder / "data"
    second = launch(str(data), "--workers", workers)
    assert second.process.wait(120) == 2
    (line,) = second.err.splitlines()
    assert line.startswith(f"bleepstore: {data}: ")
    assert "in use" in line
    assert f"(pid {first.process.pid})" in line
    answered(first.port).close()
    assert first.end() == 0
    assert launch(str(data), "--workers", workers).ready().end() == 0
