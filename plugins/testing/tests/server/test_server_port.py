"""The server for tests listens on the port that its settings name."""

import socket
import sys

import pytest
from bleepstore.testing import Server


def test_first_server_gets_the_named_port_and_the_second_a_free_one(capfd):
    with socket.socket() as reserved:  # bound with SO_REUSEADDR, so that no other test gets this port
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        port = reserved.getsockname()[1]
        if sys.platform != "linux":  # other systems let no two sockets bind the same address
            reserved.close()
        settings = {"server": {"port": port, "host": "0.0.0.0"}}
        with Server(settings) as first, Server(settings) as second:
            assert first.endpoint == f"http://127.0.0.1:{port}" != second.endpoint
            first.create_bucket("photos")
            second.create_bucket("photos")
    warnings = capfd.readouterr().err
    assert warnings.count(f"another test server is using port {port}") == 1
    assert "server.host: 0.0.0.0 has no effect" in warnings


@pytest.mark.full
def test_port_of_another_program_stops_the_start():
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        expected = rf"server\.port: 127\.0\.0\.1:{port} .*another program: .* free port"
        with pytest.raises(RuntimeError, match=expected), Server({"server": {"port": port}}):
            pass
