"""`bleepstore serve` on Windows: its bytes, its stop, and its lock."""

import asyncio
import os
import random
import socket
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from bleepstore.interprocess.system import loop_factory
from bleepstore.server.sockets import PortInUse, bind

from tests.modes.windows.store import CTRL_BREAK, CTRL_C, FREE_PORTS, press, run
from tests.support.waiting import PATIENCE, wait_for


def test_objects_survive_a_clean_stop(store):
    """Text mode would change the line ends, and stop at the byte 26."""
    bodies = {
        f"{size}": b"\r\n\n\x1a" + random.Random(size).randbytes(size) for size in (1, 70_000, 20 << 20)
    }
    store.start().s3.create_bucket(Bucket="notes")
    for key, body in bodies.items():
        store.s3.put_object(Bucket="notes", Key=key, Body=body)
    store.stop()
    assert not (store.directory / "metadata.db-wal").exists()
    assert not [*store.directory.glob("metadata.db-readers/*-*"), *store.directory.glob("objects/journal/*")]
    store.start()
    assert {key: store.s3.get_object(Bucket="notes", Key=key)["Body"].read() for key in bodies} == bodies


def test_second_server_on_one_directory_is_refused(store):
    store.start()
    said = run("serve", store.directory, *FREE_PORTS, code=2).stderr
    assert f"another BleepStore server (pid {store.ready['pid']})" in said
    store.s3.create_bucket(Bucket="still-served")


def test_port_of_a_running_server_is_refused_and_free_after_ctrl_break(store, tmp_path):
    store.start().s3.list_buckets()
    port = urlsplit(store.ready["endpoint"]).port
    said = run("serve", tmp_path / "other", *FREE_PORTS, "--port", port, code=2).stderr
    assert f"{port}: is already in use" in said
    assert "another program" in said
    store.stop(CTRL_BREAK)
    assert urlsplit(store.start("--port", port).ready["endpoint"]).port == port


def test_ctrl_c_lets_a_running_upload_finish(store):
    store.start().s3.create_bucket(Bucket="notes")
    link = urlsplit(store.s3.generate_presigned_url("put_object", {"Bucket": "notes", "Key": "slow"}))
    head = f"PUT {link.path}?{link.query} HTTP/1.1\r\nHost: {link.netloc}\r\nContent-Length: 4\r\n"
    with socket.create_connection((link.hostname, link.port), PATIENCE) as upload:
        upload.sendall(f"{head}Expect: 100-continue\r\n\r\n".encode())
        assert upload.recv(1000).startswith(b"HTTP/1.1 100")
        press(CTRL_C, store.ready["pid"])
        wait_for(lambda: not is_listening(link), "that the server closes its port")
        upload.sendall(b"slow")
        assert upload.recv(1000).startswith(b"HTTP/1.1 200")
    store.process.communicate(timeout=PATIENCE)
    assert store.process.returncode == 0


def is_listening(address):
    with socket.socket() as probe:
        return probe.connect_ex((address.hostname, address.port)) == 0


def test_more_connections_than_select_of_python_takes(store):
    address = urlsplit(store.start().ready["endpoint"])
    with ExitStack() as stack:
        clients = [stack.enter_context(closing(HTTPConnection(address.netloc))) for _ in range(600)]
        for client in clients:
            client.request("GET", "/_bleepstore/health/live")
        assert {client.getresponse().status for client in clients} == {200}


def test_object_is_deleted_and_its_file_removed_around_a_running_download(store):
    body = random.Random(0).randbytes(30 << 20)
    store.start(env={**os.environ, "BLEEPSTORE_UPKEEP_INTERVAL": "1"}).s3.create_bucket(Bucket="notes")
    store.s3.put_object(Bucket="notes", Key="large", Body=body)
    download = store.s3.get_object(Bucket="notes", Key="large")["Body"]
    store.s3.delete_object(Bucket="notes", Key="large")
    assert download.read() == body
    wait_for(lambda: not [*store.directory.glob("objects/blobs/*/*")], "that the file is removed")


def test_missing_drive_is_named():
    drive = next(f"{letter}:\\" for letter in "QRSTUVW" if not Path(f"{letter}:\\").exists())
    assert drive in run("serve", f"{drive}data", *FREE_PORTS, code=2).stderr


def test_port_of_a_wildcard_is_refused():
    with socket.create_server(("0.0.0.0", 0)) as other, pytest.raises(PortInUse):
        bind("127.0.0.1", other.getsockname()[1])


def test_replies_are_not_delayed_by_nagles_algorithm():
    async def option():
        accepted = asyncio.Queue()
        (listening,) = bind("127.0.0.1", 0)
        async with await asyncio.start_server(lambda _, writer: accepted.put_nowait(writer), sock=listening):
            with socket.create_connection(listening.getsockname()), closing(await accepted.get()) as writer:
                return writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)

    with asyncio.Runner(loop_factory=loop_factory()) as runner:
        assert runner.run(option())
