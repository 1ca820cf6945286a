"""Finds the address of the console in the settings."""

from __future__ import annotations

import re

from bleepstore.settings import Settings

DEFAULT_PORT = 9001
_ADDRESS = re.compile(r"(?:(?:\[([0-9A-Fa-f:.%\w]+)\]|([^\s:/\[\]]*)):)?([0-9]{1,5})")


def console_address(settings: Settings) -> tuple[str, int]:
    """Host and port, as for ``server.host`` and ``server.port``. Raises ValueError."""
    configured = settings.console.address
    server = settings.server
    if not configured:
        return server.host, DEFAULT_PORT if server.port else 0
    match = _ADDRESS.fullmatch(configured)
    if match is None or int(match[3]) > 65535:
        raise ValueError(f"expected HOST:PORT or :PORT, found {configured!r}")
    return match[1] or match[2] or server.host, int(match[3])
