"""The feature level of a store decides which releases can open it (``docs/operate/upgrading.md``).

A command that older releases would handle wrongly has a higher level. The store gets that level when the
first such command is applied, and never by a start alone.
"""

from __future__ import annotations

import logging

from bleepstore import __version__

RELEASES = {1: "0.1", 4: "0.2", 10: "0.3", 16: "0.4", 18: "0.5", 22: "0.6", 23: "0.8"}
"""Earlier releases by the highest feature level that they open."""

log = logging.getLogger("bleepstore.sqlite")


def oldest_release(level: int) -> str:
    """The oldest release that can open a store with this feature level."""
    return next((name for known, name in RELEASES.items() if known >= level), f"this one, {__version__}")


def log_level(level: int) -> None:
    """Log that older releases refuse to open the store from now on."""
    log.warning(
        "this store now has feature level %d, because a new feature is used: the oldest BleepStore that can "
        "open it is %s",
        level,
        oldest_release(level),
    )
