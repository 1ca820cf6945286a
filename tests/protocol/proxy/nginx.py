"""nginx as a process of its own, configured as ``nginx.conf`` says, and ways to ask through it."""

from __future__ import annotations

import grp
import http.client
import os
import pwd
import socket
import ssl
import subprocess
from collections.abc import Mapping
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from tests.protocol.clients.endpoint import ROOT
from tests.support.certificates import Authority
from tests.support.expectations import Answer
from tests.support.waiting import PATIENCE, wait_for
from tests.support.wire.raw_http import Connection

PROGRAM = ROOT / ".tools" / "system" / "bin" / "nginx"
SITE = "s3.example.com"
"""The name under which the world knows the server; DNS has no part in these tests."""
ADDRESS = "127.0.0.2"
"""Where nginx asks from: the only proxy that is trusted. Clients ask from elsewhere."""


class TlsConnection(Connection):
    """A bare connection inside TLS."""

    def __init__(self, port: int, trust: ssl.SSLContext) -> None:
        super().__init__(port)
        self._socket = trust.wrap_socket(self._socket, server_hostname="127.0.0.1")


@dataclass
class Nginx:
    """A running nginx."""

    process: subprocess.Popen[bytes]
    log: Path
    ca: Path
    trust: ssl.SSLContext
    port: int
    """Passes ``Host`` on."""
    forwarding_port: int
    """Says it in ``X-Forwarded-Host``."""
    careless_port: int
    """This port has no TLS, and changes requests so that their signatures are wrong."""

    @classmethod
    def start(cls, folder: Path, authority: Authority, upstream: int) -> Nginx:
        """Start before the server on this port, and return when it listens."""
        assert PROGRAM.exists(), f"{PROGRAM} is missing: make system-tools"
        log = folder / "error.log"
        pid = folder / "nginx.pid"
        configuration = folder / "nginx.conf"
        # nginx takes no port 0, but sockets that listen already, as from the nginx that it follows.
        with ExitStack() as stack:
            sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
            ports = [listener.getsockname()[1] for listener in sockets]
            given = {
                "user": pwd.getpwuid(os.getuid()).pw_name,
                "group": grp.getgrgid(os.getgid()).gr_name,
                "folder": folder,
                "upstream": upstream,
                "certificate": authority.certificate,
                "key": authority.key,
                "address": ADDRESS,
                "host": ports[0],
                "forwarded": ports[1],
                "careless": ports[2],
            }
            text = Path(__file__).with_name("nginx.conf").read_text()
            for name, value in given.items():
                text = text.replace(f"@{name}@", str(value))
            configuration.write_text(text)
            inherited = [listener.fileno() for listener in sockets]
            process = subprocess.Popen(
                [str(PROGRAM), "-p", str(folder), "-e", str(log), "-c", str(configuration)],
                env={**os.environ, "NGINX": "".join(f"{number};" for number in inherited)},
                pass_fds=inherited,
            )
        trust = ssl.create_default_context(cafile=str(authority.ca))
        started = cls(process, log, authority.ca, trust, *ports)
        with suppress(TimeoutError):
            wait_for(lambda: pid.exists() or process.poll() is not None)
        if not pid.exists():
            started.stop()
            raise RuntimeError(f"nginx does not start: {log.read_text()}")
        return started

    def stop(self) -> int:
        """End at once and return the exit status."""
        self.process.terminate()
        return self.process.wait(PATIENCE)

    def connect(self) -> TlsConnection:
        """A bare connection."""
        return TlsConnection(self.port, self.trust)

    def fetch(
        self,
        url: str,
        method: str = "GET",
        body: bytes | None = None,
        headers: Mapping[str, str] | None = None,
        source: str = "127.0.0.1",
    ) -> Answer:
        """Follow a URL of the site, from this address."""
        parts = urlsplit(url)
        assert parts.scheme == "https"
        connection = http.client.HTTPSConnection(
            "127.0.0.1", self.port, timeout=PATIENCE, context=self.trust, source_address=(source, 0)
        )
        with closing(connection):
            target = f"{parts.path}?{parts.query}" if parts.query else parts.path
            connection.request(method, target, body, {"Host": parts.netloc, **(headers or {})})
            reply = connection.getresponse()
            found = {name.lower(): value for name, value in reply.getheaders()}
            return Answer(reply.status, found, reply.read())
