"""Which addresses of a storage service belong to this machine. No test asks a resolver or a route."""

import ipaddress
import socket

import pytest
from bleepstore.interprocess import system
from bleepstore_backup.targets.saving.service_address import is_this_machine

OWN = "192.0.2.1"
NAMES = {"this.example": OWN, "alias.example": "127.0.1.1", "other.example": "192.0.2.2"}


@pytest.fixture(autouse=True)
def network(monkeypatch):
    def getaddrinfo(host, port, **options):
        try:
            address = ipaddress.ip_address(NAMES.get(host, host))
        except ValueError:
            raise socket.gaierror from None
        return [(0, 0, 0, "", (str(address), 0))]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    monkeypatch.setattr(system, "source_ip", lambda destination: OWN)


@pytest.mark.parametrize(
    "host",
    [
        *("127.0.0.1", "127.8.9.1", "::1", "::ffff:127.0.0.1", "0.0.0.0", OWN),
        *("localhost", "LOCALHOST.", "s3.localhost", "host.docker.internal", "this.example", "alias.example"),
    ],
)
def test_own_host_is_this_machine(host):
    assert is_this_machine(host)


@pytest.mark.parametrize("host", ["192.0.2.2", "other.example", "localhost.example", "unknown.example"])
def test_other_host_is_not_this_machine(host):
    assert not is_this_machine(host)
