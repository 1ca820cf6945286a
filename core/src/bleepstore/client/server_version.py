"""Checks that a running BleepStore has the admin API that commands and console expect."""

from __future__ import annotations

import re

from bleepstore import __version__
from bleepstore.client.signed_client import Client
from bleepstore.client.transport import ClientError

MIN_VERSION = (0, 8)


async def version_fault(client: Client) -> str:
    """An error message if the server is too old. Empty if it is not, or if it does not report its version."""
    try:
        reply = await client.admin("GET", "server")
    except ClientError:
        return ""
    version = str(reply.get("version"))
    numbers = re.match(r"([0-9]+)\.([0-9]+)", version)
    if numbers is None or tuple(map(int, numbers.groups())) >= MIN_VERSION:
        return ""
    needed = ".".join(map(str, MIN_VERSION))
    return (
        f"The server runs BleepStore {version}, but version {__version__} of the commands and the console "
        f"needs {needed} or later. Upgrade the server, and restart it."
    )
