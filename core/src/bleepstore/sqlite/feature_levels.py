"""The feature level of a store decides which releases can open it (``docs/operate/upgrading.md``).

A command that code with a lower level would handle wrongly has a higher level. The store gets that level when
the first such command is applied, and never by a start alone.
"""

from __future__ import annotations

import logging

from bleepstore import __version__

RELEASES = {23: "0.8"}
"""The releases to which a store can be downgraded, by the highest feature level that they open."""

log = logging.getLogger("bleepstore.sqlite")


def oldest_release(level: int) -> str:
    """The oldest release to which a store with this feature level can be downgraded."""
    return next((name for known, name in RELEASES.items() if known >= level), f"this one, {__version__}")


def log_level(level: int) -> None:
    """Log the new level, because it limits downgrades."""
    log.warning(
        "this store now has feature level %d, because a new feature is used: the oldest BleepStore that you "
        "can downgrade to is %s",
        level,
        oldest_release(level),
    )
