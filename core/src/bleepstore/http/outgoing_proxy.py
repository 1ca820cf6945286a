"""The setting ``proxy`` of all servers that this server calls: webhooks, replication targets and Vault.

Authority: RFC 9110, 9.3.6 (CONNECT) and 11.7.2; RFC 9112, 3.2.2 (absolute form). An ``https://`` server is
reached through a tunnel, so the proxy sees only its host and port. Requests to an ``http://`` server are sent
to the proxy with the whole URL. No message of this module contains the proxy's user name or password.
"""

from __future__ import annotations

import os
from base64 import b64encode
from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from urllib.parse import unquote_to_bytes, urlsplit

from bleepstore.secret import SecretUrl

ENVIRONMENT = "environment"
PROXY_HELP = (
    "HTTP proxy, as http://USER:PASSWORD@HOST:PORT, or 'environment' to use HTTPS_PROXY, HTTP_PROXY and "
    "NO_PROXY. By default, no proxy is used."
)
_EXPECTED = "an address such as http://proxy.example.com:3128, with a percent-encoded user name and password"


class ProxyError(ConnectionError):
    """The proxy cannot be used or refuses. This is never the fault of a request."""


class Proxy:
    """An HTTP proxy. ``str`` returns its address without credentials."""

    def __init__(self, url: str) -> None:
        """Parse the URL of a proxy. Raises ValueError, whose message does not contain the URL."""
        try:
            parts = urlsplit(url)
            port = 80 if parts.port is None else parts.port
        except ValueError:
            raise ValueError(f"expected {_EXPECTED}") from None
        if parts.scheme in ("https", "socks4", "socks5", "socks5h"):
            raise ValueError(f"{parts.scheme}:// proxies are not supported: expected {_EXPECTED}")
        rest = parts.path.strip("/") or parts.query or parts.fragment
        if parts.scheme != "http" or not parts.hostname or not port or rest or not url.isprintable():
            raise ValueError(f"expected {_EXPECTED}")
        self.host = parts.hostname
        self.port = port
        self.headers: dict[str, str] = {}
        """The headers of each request that the proxy reads."""
        if parts.username is not None:
            pair = unquote_to_bytes(parts.username) + b":" + unquote_to_bytes(parts.password or "")
            self.headers["proxy-authorization"] = f"Basic {b64encode(pair).decode()}"

    def __repr__(self) -> str:
        return f"http://{authority(self.host, self.port)}"

    def tunnel_request(self, host: str, port: int) -> bytes:
        """The request for a tunnel to a server."""
        target = authority(host, port)
        lines = [f"CONNECT {target} HTTP/1.1", f"host: {target}"]
        lines += [f"{name}: {value}" for name, value in self.headers.items()]
        return "\r\n".join([*lines, "", ""]).encode()

    def check_tunnel(self, reply: bytes) -> None:
        """Check that the reply, up to its empty line, opens the tunnel. Raises ProxyError."""
        words = reply.split(None, 2)
        if not (
            reply.startswith(b"HTTP/1.") and reply.endswith(b"\r\n\r\n") and words[1:] and words[1].isdigit()
        ):
            raise ProxyError(f"the proxy {self} did not send an HTTP response to CONNECT")
        if not 200 <= int(words[1]) < 300:
            raise self.refusal(int(words[1]))

    def refusal(self, status: int) -> ProxyError:
        """The error for a status of the proxy. Its page is not quoted, because it may name the user."""
        if status != 407:
            return ProxyError(f"the proxy {self} refused the connection with HTTP {status}")
        if self.headers:
            return ProxyError(f"the proxy {self} rejected the user name or password (HTTP 407)")
        return ProxyError(f"the proxy {self} needs a user name and password in its address (HTTP 407)")

    def unreachable(self, error: OSError) -> ProxyError:
        """The error for a failed connection to the proxy itself."""
        if isinstance(error, ProxyError):
            return error
        if isinstance(error, ConnectionRefusedError):
            return ProxyError(f"no proxy is running at {self}")
        reason = "timed out" if isinstance(error, TimeoutError) else error.strerror or error
        return ProxyError(f"the proxy {self} cannot be reached: {reason}")


def proxy_for(setting: SecretUrl | None, url: str, variables: Mapping[str, str] = os.environ) -> Proxy | None:
    """The proxy for the server at ``url``, or ``None`` for a direct connection.

    ``setting``: the value of ``proxy``. Raises ValueError, so call it also to check the settings.
    """
    if not setting:
        return None
    if setting.reveal() != ENVIRONMENT:
        try:
            return Proxy(setting.reveal())
        except ValueError as error:
            raise ValueError(f"proxy: {error}, or '{ENVIRONMENT}'") from None
    parts = urlsplit(url)
    port = parts.port or (443 if parts.scheme == "https" else 80)
    name, address = _variable(variables, f"{parts.scheme}_proxy")
    exceptions = _variable(variables, "no_proxy")[1].lower().replace(",", " ").split()
    if not address or any(_matches(entry, parts.hostname or "", port) for entry in exceptions):
        return None
    try:
        return Proxy(address if "://" in address else f"http://{address}")
    except ValueError as error:
        raise ValueError(f"proxy: {name}: {error}") from None


def authority(host: str, port: int) -> str:
    """Format ``HOST:PORT`` as in a URL."""
    return f"[{host}]:{port}" if ":" in host else f"{host.encode('idna').decode()}:{port}"


def _variable(variables: Mapping[str, str], name: str) -> tuple[str, str]:
    """Name and value. As with curl, the name in lower case has precedence."""
    name = name if name in variables else name.upper()
    return name, variables.get(name, "").strip()


def _matches(entry: str, host: str, port: int) -> bool:
    """Whether an entry of ``NO_PROXY`` names the server: ``*``, a domain, an address or a network."""
    if entry == "*":
        return True
    if entry.count(":") == 1 or "]:" in entry:
        entry, _, only_port = entry.rpartition(":")
        if only_port != str(port):
            return False
    try:
        return ip_address(host) in ip_network(entry.strip("[]"), strict=False)
    except ValueError:
        return f".{host.rstrip('.')}".endswith(f".{entry.lstrip('*').strip('.')}")
