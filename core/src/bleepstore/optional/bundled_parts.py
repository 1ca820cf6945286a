"""The plugins that the distribution of the core ships, so that the core can name one that was removed.

``core/tests/optional/test_parts.py`` compares the table with the plugins.
"""

from __future__ import annotations

from typing import NamedTuple

REINSTALL = "reinstall bleepstore-core"


class BundledPart(NamedTuple):
    """One plugin. It is missing only if its package was deleted."""

    name: str
    commands: tuple[str, ...] = ()
    routes: tuple[str, ...] = ()
    has_admin_calls: bool = False
    sections: tuple[str, ...] = ()
    """The plugin's sections of the configuration, by dotted path."""


BUNDLED_PARTS = (
    BundledPart(
        "admin",
        commands=("admin", "alerts", "find", "mv", "sql", "status", "trace"),
        routes=("/_bleepstore/openapi/s3.yaml",),
        has_admin_calls=True,
    ),
    BundledPart("iam", commands=("user",)),
    BundledPart("keys", commands=("key", "rekey"), has_admin_calls=True, sections=("encryption.transit",)),
    BundledPart(
        "monitoring",
        routes=("/_bleepstore/metrics", "/minio/v2/metrics/cluster", "/minio/v2/metrics/node"),
        sections=("alerts",),
    ),
    BundledPart("rehearsal", commands=("conformance", "plugin"), has_admin_calls=True),
    BundledPart("upkeep", commands=("scrub",)),
)


class RemovedParts(list[BundledPart]):
    """The bundled plugins that an installation lacks. It is in ``Services.shared``."""


def section_hint(section: str) -> str:
    """The end of the message about an unknown section. It is empty unless a bundled plugin has it."""
    for part in BUNDLED_PARTS:
        if section in part.sections:
            return f"; it needs the plugin {part.name}, which is disabled or not installed"
    return ""
