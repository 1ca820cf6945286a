"""The listening sockets, and addresses that cannot be used."""

import contextlib
import socket
from collections.abc import Callable, Iterator

import pytest
from bleepstore.server.sockets import BindFailed, bind, is_loopback


@pytest.fixture
def bound() -> Iterator[Callable[..., list[socket.socket]]]:
    with contextlib.ExitStack() as stack:

        def bind_it(host: str, port: int = 0) -> list[socket.socket]:
            return [stack.enter_context(one) for one in bind(host, port)]

        yield bind_it


def test_port_0_selects_one_port_for_all_addresses_of_a_name(bound):
    ports = {one.getsockname()[1] for one in bound("localhost")}
    assert len(ports) == 1
    assert ports != {0}


def test_taken_port_is_reported_in_one_line(bound):
    port = bound("127.0.0.1")[0].getsockname()[1]
    with pytest.raises(BindFailed, match=rf"^127\.0\.0\.1:{port}: .*another program"):
        bind("127.0.0.1", port)


def test_address_of_another_machine_is_reported_in_one_line():
    with pytest.raises(BindFailed, match=r"^192\.0\.2\.1:0: Can(no|')t assign requested address$"):
        bind("192.0.2.1", 0)


def test_bind_skips_an_address_of_another_machine_if_others_work(monkeypatch):
    both = [
        (socket.AF_INET, socket.SOCK_STREAM, 6, "", ("192.0.2.1", 0)),
        (socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", 0)),
    ]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: both)
    (only,) = bind("localhost", 0)
    assert only.getsockname()[0] == "127.0.0.1"
    only.close()


def test_unknown_host_name_is_reported_in_one_line():
    for call in (lambda: bind("no-such-host.invalid", 0), lambda: is_loopback("no-such-host.invalid")):
        with pytest.raises(BindFailed, match=r"^no-such-host\.invalid"):
            call()


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        *(("127.0.0.1", True), ("127.8.8.8", True), ("::1", True), ("localhost", True)),
        *(("0.0.0.0", False), ("::", False), ("", False), ("192.0.2.1", False), ("::ffff:192.0.2.1", False)),
    ],
)
def test_only_loopback_addresses_count_as_loopback(host, expected):
    assert is_loopback(host) is expected
