"""What the first process of a server does at SIGHUP.

Without a terminal (a service, a container, ``nohup``) the server reads certificate and key again, and logs
which changed settings need a restart. A server that was started in a terminal drains and exits, as at
SIGTERM.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from dataclasses import fields, is_dataclass
from typing import Any

from bleepstore.interprocess import system
from bleepstore.settings import Settings

log = logging.getLogger("bleepstore.server")


class HangUp:
    """Create this before a handler for SIGHUP is installed: it checks whether the signal is ignored."""

    def __init__(self, settings: Settings, configured: Callable[[], Settings]) -> None:
        # ``configured`` reads the configuration again. It may raise, with one line for the log.
        self._settings = settings
        self._configured = configured
        self.ends = system.ends_at_hang_up()
        """Whether the server exits at SIGHUP."""

    def report(self) -> None:
        try:
            names = ", ".join(changes(self._settings, self._configured()))
        except Exception as error:
            log.warning("cannot read the configuration, keeping the current settings: %s", error)
            return
        if names:
            log.warning("restart the server to apply changed settings: %s", names)
        else:
            log.info("no changed settings need a restart")


def changes(before: Any, after: Any, at: str = "") -> Iterator[str]:
    """The dotted names of the settings that differ."""
    if is_dataclass(before) and type(before) is type(after):
        for item in (item for item in fields(before) if item.compare):
            name = "" if item.name == "sections" else item.name  # its keys are whole paths
            path = f"{at}.{name}" if at and name else at or name
            yield from changes(getattr(before, item.name), getattr(after, item.name), path)
    elif isinstance(before, dict) and isinstance(after, dict):
        for key in sorted(before.keys() | after.keys()):
            yield from changes(before.get(key), after.get(key), f"{at}.{key}" if at else key)
    elif before != after:
        yield at
