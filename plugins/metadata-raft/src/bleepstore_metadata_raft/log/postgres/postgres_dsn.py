"""Opens sessions as ``cluster.dsn`` describes, including the parameters of libpq that asyncpg lacks."""

from __future__ import annotations

import inspect
import os
import socket
import ssl
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlencode

import asyncpg
from asyncpg.connect_utils import _parse_connect_dsn_and_args

from bleepstore_metadata_raft.log.postgres.libpq_parameters import PARAMETERS, read_parameters, refusal
from bleepstore_metadata_raft.network.ip_addresses import is_loopback

TLS_FILES = ("sslrootcert", "sslcrl", "sslcert", "sslkey")
FOR_ASYNCPG = {
    *("user", "password", "passfile", "dbname", "options", "krbsrvname", "gsslib"),
    *("sslmode", "sslnegotiation", "sslpassword", "ssl_min_protocol_version", "ssl_max_protocol_version"),
    *TLS_FILES,
}
TCP_OPTIONS = {
    "keepalives_idle": "TCP_KEEPIDLE" if hasattr(socket, "TCP_KEEPIDLE") else "TCP_KEEPALIVE",  # macOS
    "keepalives_interval": "TCP_KEEPINTVL",
    "keepalives_count": "TCP_KEEPCNT",
    "tcp_user_timeout": "TCP_USER_TIMEOUT",
}


class Dsn:
    """A checked ``cluster.dsn``."""

    def __init__(self, text: str) -> None:
        """Read the DSN and the files that it names, without connecting. Raises ConfigError."""
        self._parameters, listed = read_parameters(text)
        self._uses_system_roots = self._parameters.get("sslrootcert") == "system"
        self._query = self._asyncpg_query()
        self.has_several_hosts = len(set(listed)) > 1
        self.needs_writable_default = self._parameters.get("target_session_attrs") == "read-write"
        self.hosts = self._check(listed)
        """The hosts and ports to try. asyncpg would give them one timeout together."""

    def _asyncpg_query(self) -> dict[str, str]:
        parameters = self._parameters
        query = {
            name: value for name, value in parameters.items() if name not in PARAMETERS.keys() - FOR_ASYNCPG
        }
        fallback_name = parameters.get("fallback_application_name", "bleepstore")
        query["application_name"] = parameters.get("application_name", fallback_name)
        if parameters.get("client_encoding", "auto") != "auto":
            query["client_encoding"] = parameters["client_encoding"]
        if "ssl" in parameters or parameters.get("requiressl") == "1":
            query.setdefault("sslmode", "require")
            if query["sslmode"] in ("disable", "allow", "prefer"):
                raise refusal("ssl=true and requiressl=1 contradict this sslmode; set only sslmode")
        if self._uses_system_roots and query.get("sslmode", "verify-full").replace("_", "-") != "verify-full":
            raise refusal("sslrootcert=system needs sslmode=verify-full: anyone can get such a certificate")
        return query

    def _check(self, listed: list[tuple[str, int]]) -> list[tuple[str, int]]:
        """Let asyncpg load the files, and add its default hosts."""
        names = [host for host, _ in listed if host]
        ports = [port for _, port in listed]
        try:
            addresses, parsed = _parse(
                self._query, host=names, port=ports if names else ports[0], ssl=self._tls()
            )
        except asyncpg.ClientConfigurationError as error:
            reason = str(error).partition("\n")[0]
            remedy = "; set sslrootcert to a file, or to system" if "root certificate" in reason else ""
            raise refusal(reason + remedy) from None
        except OSError as error:
            raise refusal(self._file_fault(error)) from None
        if parsed.ssl and 0 < parsed.ssl.maximum_version < parsed.ssl.minimum_version:
            raise refusal("ssl_max_protocol_version is below ssl_min_protocol_version, by default TLSv1.2")
        self._check_tcp_options()
        return [_host_and_port(address) for address in addresses]

    def _file_fault(self, error: OSError) -> str:
        files = {name: self._query[name] for name in TLS_FILES if name in self._query}
        if self._uses_system_roots:
            del files["sslrootcert"]
        for name, path in files.items():
            if not os.access(path, os.R_OK):
                return f"the file in {name} does not exist, or cannot be read"
        return (
            f"cannot load {' or '.join(files) or 'the files in ~/.postgresql'}: {error.strerror}; they must "
            "be PEM files, and an encrypted key needs sslpassword"
        )

    def _check_tcp_options(self) -> None:
        with socket.socket() as unconnected:
            for name in TCP_OPTIONS:
                try:
                    self._set_tcp_option(unconnected, name)
                except OSError:
                    raise refusal(f"{name} is too large for this system") from None

    def _set_tcp_option(self, connection: socket.socket, name: str) -> None:
        # As in libpq, 0 is the system's default, and an option that the system lacks has no effect.
        value = int(self._parameters.get(name, 0))
        if value > 0 and hasattr(socket, TCP_OPTIONS[name]):
            connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, TCP_OPTIONS[name]), value)

    def _tls(self) -> ssl.SSLContext | None:
        """The context for ``sslrootcert=system``. ``None``: asyncpg makes the context."""
        if not self._uses_system_roots:
            return None
        # In this mode, asyncpg loads the client's certificate, but no authority.
        query = {**self._query, "sslmode": "prefer", "sslnegotiation": "postgres"}
        _, parsed = _parse(query, host="localhost", port=1)
        context: ssl.SSLContext = parsed.ssl
        context.verify_mode = ssl.CERT_REQUIRED
        context.check_hostname = True
        context.load_default_certs()
        if "sslcrl" in query:
            context.load_verify_locations(query["sslcrl"])
            context.verify_flags |= ssl.VERIFY_CRL_CHECK_CHAIN
        return context

    async def connect(self, host: str, port: int, default_timeout: float) -> Any:
        """Open a session with one of :attr:`hosts`."""
        seconds = float(self._parameters.get("connect_timeout", default_timeout))
        session = await asyncpg.connect(
            _uri(self._query),
            host=host,
            port=port,
            ssl=self._tls(),
            timeout=seconds if seconds > 0 else None,
            target_session_attrs="any",
        )
        try:
            connection = None if session.is_closed() else session._transport.get_extra_info("socket")
            if connection is None:
                raise ConnectionError("the server closed the connection")
            if not host.startswith("/"):
                keeps_alive = int(self._parameters.get("keepalives", 1)) != 0
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, int(keeps_alive))
                for name in TCP_OPTIONS:
                    self._set_tcp_option(connection, name)
        except BaseException:
            session.terminate()
            raise
        return session


def is_exposed(session: Any) -> bool:
    """Whether a session is remote and not encrypted. ``pg_stat_ssl`` would describe a pooler's connection."""
    peer = session._transport.get_extra_info("peername")
    is_remote = isinstance(peer, tuple) and not is_loopback(peer[0])
    return is_remote and session._transport.get_extra_info("ssl_object") is None


def _uri(query: Mapping[str, str]) -> str:
    return f"postgresql://?{urlencode(query, errors='surrogateescape')}"


def _parse(query: Mapping[str, str], **given: Any) -> Any:
    """asyncpg has no public parser, and the parameters of this one differ between its releases."""
    arguments = dict.fromkeys(inspect.signature(_parse_connect_dsn_and_args).parameters)
    return _parse_connect_dsn_and_args(
        **{**arguments, **given, "dsn": _uri(query), "target_session_attrs": "any"}
    )


def _host_and_port(address: str | tuple[str, int]) -> tuple[str, int]:
    if isinstance(address, tuple):
        return address
    folder, _, port = address.rpartition("/.s.PGSQL.")  # the path of a Unix socket
    return folder, int(port)
