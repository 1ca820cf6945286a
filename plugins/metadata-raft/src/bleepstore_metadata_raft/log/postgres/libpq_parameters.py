"""Reads and checks the parameters of ``cluster.dsn``, by the rules of libpq.

asyncpg knows only some of them, and would send the others to the server as settings. No error quotes a
value: it may be a part of a password with unescaped characters.

https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-PARAMKEYWORDS
"""

from __future__ import annotations

import configparser
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass
from difflib import get_close_matches
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

from bleepstore.settings import ConfigError

from bleepstore_metadata_raft.network.ip_addresses import is_address


@dataclass(frozen=True, slots=True)
class Parameter:
    variable: str = ""
    """The environment variable with its default."""
    values: tuple[str, ...] | None = None
    """The values that nodes support. ``None``: any."""
    is_number: bool = False


TLS_VERSIONS = ("TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3")
PARAMETERS = {
    "application_name": Parameter("PGAPPNAME"),
    "channel_binding": Parameter("PGCHANNELBINDING", ("prefer", "disable")),
    "client_encoding": Parameter(),
    "connect_timeout": Parameter("PGCONNECT_TIMEOUT", is_number=True),
    "dbname": Parameter("PGDATABASE"),
    "fallback_application_name": Parameter(),
    "gssdelegation": Parameter("PGGSSDELEGATION", ("0",)),
    "gssencmode": Parameter("PGGSSENCMODE", ("prefer", "disable")),
    "gsslib": Parameter("PGGSSLIB", ("gssapi", "sspi")),
    "host": Parameter("PGHOST"),
    "hostaddr": Parameter("PGHOSTADDR", ()),
    "keepalives": Parameter(is_number=True),
    "keepalives_count": Parameter(is_number=True),
    "keepalives_idle": Parameter(is_number=True),
    "keepalives_interval": Parameter(is_number=True),
    "krbsrvname": Parameter("PGKRBSRVNAME"),
    "load_balance_hosts": Parameter("PGLOADBALANCEHOSTS", ("disable",)),
    "max_protocol_version": Parameter("PGMAXPROTOCOLVERSION", ("3.0",)),
    "min_protocol_version": Parameter("PGMINPROTOCOLVERSION", ("3.0",)),
    "oauth_client_id": Parameter(values=()),
    "oauth_client_secret": Parameter(values=()),
    "oauth_issuer": Parameter(values=()),
    "oauth_scope": Parameter(values=()),
    "options": Parameter("PGOPTIONS"),
    "passfile": Parameter("PGPASSFILE"),
    "password": Parameter("PGPASSWORD"),
    "port": Parameter("PGPORT"),
    "replication": Parameter(values=("false", "off", "no", "0")),
    "require_auth": Parameter("PGREQUIREAUTH", ()),
    "requirepeer": Parameter("PGREQUIREPEER", ()),
    "requiressl": Parameter("PGREQUIRESSL", ("0", "1")),
    "scram_client_key": Parameter(values=()),
    "scram_server_key": Parameter(values=()),
    "service": Parameter("PGSERVICE"),
    "servicefile": Parameter("PGSERVICEFILE"),
    "ssl": Parameter(values=("true",)),
    "ssl_max_protocol_version": Parameter("PGSSLMAXPROTOCOLVERSION", TLS_VERSIONS),
    "ssl_min_protocol_version": Parameter("PGSSLMINPROTOCOLVERSION", TLS_VERSIONS),
    "sslcert": Parameter("PGSSLCERT"),
    "sslcertmode": Parameter("PGSSLCERTMODE", ("allow",)),
    "sslcompression": Parameter("PGSSLCOMPRESSION", ("0",)),
    "sslcrl": Parameter("PGSSLCRL"),
    "sslcrldir": Parameter("PGSSLCRLDIR", ()),
    "sslkey": Parameter("PGSSLKEY"),
    "sslkeylogfile": Parameter(values=()),
    "sslmode": Parameter("PGSSLMODE", ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")),
    "sslnegotiation": Parameter("PGSSLNEGOTIATION", ("postgres", "direct")),
    "sslpassword": Parameter(),
    "sslrootcert": Parameter("PGSSLROOTCERT"),
    "sslsni": Parameter("PGSSLSNI", ("1",)),
    "target_session_attrs": Parameter("PGTARGETSESSIONATTRS", ("any", "primary", "read-write")),
    "tcp_user_timeout": Parameter(is_number=True),
    "user": Parameter("PGUSER"),
}
"""Any other name in the query is a setting for the server."""
ESCAPE = "percent-encode special characters in the password, such as %40 for @, %2F for / and %23 for #"
NO_CHANNEL_BINDING = (
    "the driver cannot do channel binding, so remove it, and authenticate the server with sslmode=verify-full"
)
DEFAULT_PORT = "5432"
MAX_PORT = 65535
_HOST_AND_PORT = re.compile(r"(.*?)(?::([^:\]]*))?", re.DOTALL)
# A name does not consist of four numbers: that is a mistyped address.
_HOST_NAME = re.compile(r"(?![0-9]+(\.[0-9]+){3,}$)([\w-]{1,63}\.)*[\w-]{1,63}\.?")


def refusal(reason: str) -> ConfigError:
    return ConfigError(f"cluster.dsn: {reason}")


def read_parameters(dsn: str) -> tuple[dict[str, str], list[tuple[str, int]]]:
    """The parameters, and the hosts with their ports. An empty host is the default. Raises ConfigError.

    The query has precedence over the rest of the URI, the service file and the environment, in this order.
    """
    given, addresses = _split_uri(dsn)
    variables = {name: os.environ.get(parameter.variable) for name, parameter in PARAMETERS.items()}
    inherited = {name: value for name, value in variables.items() if value}
    parameters = {**inherited, **_read_service({**inherited, **given}), **given}
    for name, value in parameters.items():
        is_inherited = name not in given and value == inherited.get(name)
        _check(name, value, f"{name} (from {PARAMETERS[name].variable})" if is_inherited else name)

    if "host" in given or not addresses:
        addresses = [_split_host_parameter(host) for host in parameters.get("host", "").split(",")]
    elif addresses[0][0] == "" and len(addresses) == 1:  # only a port
        addresses = [(host, addresses[0][1]) for host in parameters.get("host", "").split(",")]
    if "port" in given:
        addresses = [(host, "") for host, _ in addresses]
    return parameters, _checked_hosts(addresses, parameters.get("port", "").split(","))


def _split_uri(dsn: str) -> tuple[dict[str, str], list[tuple[str, str]]]:
    try:
        # urlsplit allows brackets only around a single host.
        uri = urlsplit(dsn.replace("[", "%5B").replace("]", "%5D"))
        query = dict(parse_qsl(uri.query.removesuffix("&"), strict_parsing=True))
    except ValueError:
        raise refusal(f"is not a URI with parameters of the form ?name=value&name=value; {ESCAPE}") from None
    login, _, hosts = uri.netloc.rpartition("@")
    # An unescaped "/" or "?" in the password moves the host to the path or the query.
    _, _, after_at = uri.path.partition("@")
    has_host_in_path = re.search("[/:]", after_at) or ("@" in uri.path and not login and ":" in hosts)
    if "@" in login or "#" in dsn or has_host_in_path or any("@" in name for name in query):
        raise refusal(f"has an @, /, ? or # in the wrong place; {ESCAPE}")

    user, _, password = login.partition(":")
    parts = {"user": user, "password": password, "dbname": uri.path.removeprefix("/")}
    parameters = {name: unquote(value) for name, value in parts.items() if value}
    if "database" in query:  # asyncpg's name
        query.setdefault("dbname", query.pop("database"))
    addresses = [_split_quoted_host(host) for host in hosts.split(",")] if hosts else []
    return {**parameters, **query}, addresses


def _split_host(address: str) -> tuple[str, str]:
    match = _HOST_AND_PORT.fullmatch(address)
    assert match is not None  # both parts may be empty
    return match[1], match[2] or ""


def _split_quoted_host(address: str) -> tuple[str, str]:
    """An escaped colon belongs to the host, as in the folder of a socket."""
    host, port = _split_host(address.replace("%5B", "[").replace("%5D", "]"))
    return unquote(host), unquote(port)


def _split_host_parameter(address: str) -> tuple[str, str]:
    """Unlike libpq, asyncpg allows a port after a host in this parameter."""
    return (address, "") if address.startswith("/") or is_address(address) else _split_host(address)


def _read_service(parameters: Mapping[str, str]) -> dict[str, str]:
    if "service" not in parameters:
        return {}
    services = configparser.ConfigParser(interpolation=None)
    try:
        services.read(Path(parameters.get("servicefile", "~/.pg_service.conf")).expanduser())
        return {name: value for name, value in services[parameters["service"]].items() if value}
    except (configparser.Error, UnicodeError):
        raise refusal("the service file must consist of [service] and name=value lines") from None
    except (KeyError, RuntimeError):  # the latter without a home directory
        raise refusal("the service is not defined in PGSERVICEFILE or ~/.pg_service.conf") from None


def _check(name: str, value: str, label: str) -> None:
    if "\0" in name + value:
        raise refusal("must not contain %00")
    parameter = PARAMETERS.get(name)
    if parameter is None:
        _check_setting(name)
    elif parameter.is_number and not re.fullmatch(r"\s*-?[0-9]{1,9}\s*", value):
        raise refusal(f"{label} must be a whole number")
    elif (name, value) == ("channel_binding", "require"):
        raise refusal(f"{label} is require; {NO_CHANNEL_BINDING}")
    elif parameter.values == ():
        raise refusal(f"{label} is not supported; remove it")
    # asyncpg also accepts verify_full and TLSv1_2.
    elif parameter.values and not {value.replace("_", "-"), value.replace("_", ".")} & {*parameter.values}:
        raise refusal(f"{label} supports only these values: {', '.join(parameter.values)}")


def _check_setting(name: str) -> None:
    """Refuse a mistyped parameter. Only the server knows whether any other name is one of its settings."""
    if not re.fullmatch(r"[\w.$]+", name):
        raise refusal(f"has a parameter with an invalid name; {ESCAPE}")
    if name.lower().startswith("tcp_") or "." in name:  # such as tcp_keepalives_idle
        return
    if similar := get_close_matches(name.lower(), PARAMETERS, n=1, cutoff=0.85):
        raise refusal(f"has an unknown parameter; did you mean {similar[0]}?")


def _checked_hosts(addresses: list[tuple[str, str]], ports: list[str]) -> list[tuple[str, int]]:
    """``ports`` are for the addresses that have none."""
    if len(ports) == 1 or all(port for _, port in addresses):
        ports = ports[:1] * len(addresses)
    if len(ports) != len(addresses):
        raise refusal(f"needs one port, or one for each host, but has {len(ports)} for {len(addresses)}")
    hosts = []
    for number, ((host, own_port), default) in enumerate(zip(addresses, ports, strict=True), start=1):
        port = own_port or default.strip() or DEFAULT_PORT
        if not re.fullmatch("[0-9]{1,5}", port) or not 1 <= int(port) <= MAX_PORT:
            raise refusal(f"the port of host {number} must be a number from 1 to {MAX_PORT}")
        if not (_is_host(host) or (not host and len(addresses) == 1)):
            raise refusal(
                f"host {number} must be a name, an IP address (IPv6 in brackets), or a socket's directory"
            )
        hosts.append((host.strip("[]"), int(port)))
    return hosts


def _is_host(host: str) -> bool:
    if host.startswith("/"):
        # asyncpg also accepts the socket itself, whose name ends with the port.
        return re.search(r"\x00|\.s\.PGSQL\.(?![0-9]+$)", host) is None
    if host.startswith("[") != host.endswith("]"):
        return False
    return is_address(host) or _HOST_NAME.fullmatch(host) is not None
