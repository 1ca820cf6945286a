"""Python's HTTP client through a proxy, for threads. ``HttpTransport`` does the same on an event loop."""

from __future__ import annotations

import http.client
import socket
from ssl import SSLContext
from typing import Any

from bleepstore.http.outgoing_proxy import MAX_TUNNEL_REPLY, Proxy, authority


def http_connection(
    host: str, port: int | None, tls: SSLContext | None, proxy: Proxy | None, *, timeout: float
) -> http.client.HTTPConnection:
    """A connection that is not open yet. ``tls``: ``None`` for HTTP.

    Requests name only path and query. Faults of the proxy, also its status 407, raise ProxyError.
    """
    if proxy is not None:
        return _ProxiedConnection(host, port, tls, proxy, timeout)
    if tls is None:
        return http.client.HTTPConnection(host, port or 80, timeout=timeout)
    return http.client.HTTPSConnection(host, port or 443, timeout=timeout, context=tls)


class _ProxiedConnection(http.client.HTTPConnection):
    def __init__(
        self, host: str, port: int | None, tls: SSLContext | None, proxy: Proxy, timeout: float
    ) -> None:
        self.default_port = 80 if tls is None else 443
        super().__init__(host, port or self.default_port, timeout=timeout)
        self._tls, self._proxy = tls, proxy

    def connect(self) -> None:
        try:
            self.sock = socket.create_connection((self._proxy.host, self._proxy.port), self.timeout)
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self._tls is not None:
                self._open_tunnel()
        except OSError as error:
            self._drop_socket()
            raise self._proxy.unreachable(error) from None
        if self._tls is not None:
            plain, self.sock = self.sock, None
            self.sock = self._tls.wrap_socket(plain, server_hostname=self.host)

    def _open_tunnel(self) -> None:
        self.sock.sendall(self._proxy.tunnel_request(self.host, self.port))
        reply = b""
        while not reply.endswith(b"\r\n\r\n") and len(reply) < MAX_TUNNEL_REPLY:
            if not (byte := self.sock.recv(1)):  # the bytes after the empty line belong to TLS
                break
            reply += byte
        self._proxy.check_tunnel(reply)

    def _drop_socket(self) -> None:
        if self.sock is not None:
            self.sock.close()
            self.sock = None

    def putrequest(self, method: str, url: str, *args: Any, **kwargs: Any) -> None:
        if self._tls is not None:
            super().putrequest(method, url, *args, **kwargs)
            return
        origin = authority(self.host, self.port).removesuffix(":80")
        super().putrequest(method, f"http://{origin}{url}", *args, **kwargs)
        for name, value in self._proxy.headers.items():
            self.putheader(name, value)

    def getresponse(self) -> http.client.HTTPResponse:
        response = super().getresponse()
        if self._tls is None and response.status == 407:
            response.close()
            self.close()
            raise self._proxy.refusal(407)
        return response
