"""Reads the arguments of ``minio server``.

Authority: ``minio server --help``, and
https://docs.min.io/community/minio-object-store/reference/minio-server/minio-server.html. As in other Go
programs, an option has one dash or two, and a switch may have a value: ``--json=false``. argparse can parse
neither this nor directories between options.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from bleepstore.interprocess import system
from bleepstore.terminal import CommandFailed

PAGE = "docs/from-minio/compose.md"
OPTIONS = {
    "address": ("[HOST]:PORT", "address to listen on (default: :9000, on all interfaces)"),
    "console-address": ("[HOST]:PORT", "address of the console (default: port 9001)"),
    "certs-dir": ("DIR", "directory with public.crt and private.key for HTTPS (default: ~/.minio/certs)"),
    "config-dir": ("DIR", "the same as --certs-dir DIR/certs"),
    "config": ("FILE", "BleepStore configuration file"),
}
"""Options with a value: its form, and the help."""
SWITCHES = {
    "quiet": "do not print the startup banner",
    "json": "write the log as JSON, one object per line",
    "bitnami": "read ports and bucket policies from the Bitnami image's environment variables",
}
IGNORED_OPTIONS = frozenset(
    {"ftp", "sftp", "interface", "listeners", "memlimit", "crossdomain-xml", "dns-cache-ttl"}
    | {"shutdown-timeout", "idle-timeout", "read-header-timeout", "conn-user-timeout"}
    | {"max-idle-conns-per-host", "send-buf-size", "recv-buf-size", "log-dir", "log-size", "log-prefix"}
)
IGNORED_SWITCHES = frozenset({"anonymous", "compat", "no-compat", "log-compress"})
SHORT = {"S": "certs-dir", "C": "config-dir", "h": "help"}
_BOOLEANS = {"true": True, "t": True, "1": True, "false": False, "f": False, "0": False}
_ADDRESS = re.compile(r"(?:\[([^\s\[\]]+)\]|([^\s:/\[\]]*)):([0-9]{1,5})")


@dataclass
class CommandLine:
    drives: list[str] = field(default_factory=list)
    options: dict[str, str] = field(default_factory=dict)
    switches: dict[str, bool] = field(default_factory=dict)
    ignored: list[str] = field(default_factory=list)
    """Options without a meaning here, without their values."""


def parse(arguments: Sequence[str]) -> CommandLine:
    """Parse the command line.

    Raises CommandFailed. Like MinIO, it refuses an unknown option: the next word could be its value.
    """
    parsed = CommandLine()
    words = iter(arguments)
    for word in words:
        if not word.startswith("-"):
            parsed.drives.append(word)
            continue
        written, has_value, value = word.partition("=")
        name = written.removeprefix("-").removeprefix("-")
        name = SHORT.get(name, name)
        if name in OPTIONS or name in IGNORED_OPTIONS:
            if (argument := value if has_value else next(words, None)) is None:
                raise CommandFailed(f"{written}: needs a value")
            if name in OPTIONS:
                parsed.options[name] = argument
        elif name in SWITCHES or name in IGNORED_SWITCHES or name == "help":
            if has_value and value.lower() not in _BOOLEANS:
                raise CommandFailed(f"{written}: expected true or false")
            parsed.switches[name] = _BOOLEANS.get(value.lower(), True)
        else:
            raise CommandFailed(f"{written}: no such option; see `bleepstore server --help`")
        if name in IGNORED_OPTIONS | IGNORED_SWITCHES and f"--{name}" not in parsed.ignored:
            parsed.ignored.append(f"--{name}")
    return parsed


def only_drive(drives: Sequence[str], source: str) -> str:
    """The data directory. Raises CommandFailed for none, for several, and for one on another host."""
    if any("://" in drive for drive in drives):
        raise CommandFailed(
            system.not_on_windows("clusters")
            or f"{source}: remote drives are not supported: specify one local directory, or configure a "
            f"cluster; see docs/from-minio/compose.md#several-drives-or-hosts"
        )
    if len(drives) > 1 or any(re.search(r"\{\w+\.\.\.?\w+\}", drive) for drive in drives):
        raise CommandFailed(
            system.not_on_windows("stores with several disks")
            or f"{source}: multiple drives are not supported: specify one directory, and add the others with "
            "`bleepstore disks add DIR DISK`, which adds space but no redundancy; see "
            f"docs/from-minio/compose.md#several-drives-or-hosts"
        )
    if not drives or not drives[0]:
        raise CommandFailed("specify the data directory: bleepstore server DIR")
    return drives[0]


def host_and_port(address: str, source: str) -> tuple[str, int]:
    """Split an address. The host is empty for all interfaces. Raises CommandFailed."""
    match = _ADDRESS.fullmatch(address)
    if match is None or int(match[3]) > 65535:
        raise CommandFailed(f"{source}: expected HOST:PORT or :PORT, found {address!r}")
    return match[1] or match[2], int(match[3])
