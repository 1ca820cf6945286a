"""The client of commands: its messages for servers that refuse, are silent, or are not BleepStore."""

import socket
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest
from bleepstore.client.blocking import BlockingClient, Refusal
from bleepstore.secret import Secret
from bleepstore.terminal import CommandFailed

from tests.support.emulators.faulty_http import closed_port


def client_of(port: int, host: str = "127.0.0.1") -> closing[BlockingClient]:
    return closing(BlockingClient(f"http://{host}:{port}", "key", Secret("secret"), "us-east-1"))


@contextmanager
def answering(status: int, body: bytes) -> Iterator[BlockingClient]:
    def answer() -> None:
        with listening.accept()[0] as connection:
            connection.recv(65536)
            connection.sendall(b"HTTP/1.1 %d X\r\ncontent-length: %d\r\n\r\n%s" % (status, len(body), body))

    with socket.create_server(("127.0.0.1", 0)) as listening, client_of(listening.getsockname()[1]) as client:
        server = threading.Thread(target=answer)
        server.start()
        yield client
        server.join()


@pytest.mark.parametrize(
    ("status", "body"),
    [(200, b"page"), (502, b"<html/>"), (503, b""), (404, b"<Error><Code>NoSuchBucket</Code></Error>")],
)
def test_admin_call_names_a_server_that_is_not_bleepstore(status: int, body: bytes) -> None:
    with answering(status, body) as client, pytest.raises(CommandFailed) as raised:
        client.call("GET", "status")
    assert f"{client.endpoint} answered {status}" in str(raised.value)
    assert "without JSON" in str(raised.value)
    assert not isinstance(raised.value, Refusal)


@pytest.mark.parametrize("status", [200, 502])
def test_iam_call_names_a_server_that_is_not_bleepstore(status: int) -> None:
    with answering(status, b"page") as client, pytest.raises(CommandFailed, match=f"{status} without XML"):
        client.iam("ListUsers")


def test_refusal_of_the_keys_names_the_access_key() -> None:
    error = b'{"code": "SignatureDoesNotMatch", "message": "No."}'
    with answering(403, error) as client, pytest.raises(Refusal, match=r"Match: No\. .* access key 'key'"):
        client.call("GET", "status")


def test_wait_sets_the_timeout() -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent, client_of(silent.getsockname()[1]) as client:
        client.wait(0.05)
        with pytest.raises(CommandFailed, match="does not answer: timed out"):
            client.call("GET", "status")


def test_host_with_two_refusing_addresses_has_no_server(monkeypatch: pytest.MonkeyPatch) -> None:
    with closed_port() as first, closed_port() as second, client_of(first, "localhost") as client:
        addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", ("127.0.0.1", n)) for n in (first, second)]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: addresses)
        with pytest.raises(CommandFailed, match=r"no server .* start it"):
            client.call("GET", "status")


@pytest.mark.anyio
async def test_call_works_in_a_thread_with_a_running_event_loop() -> None:
    with answering(200, b'{"safe": true}') as client:
        assert client.call("GET", "status") == {"safe": True}
