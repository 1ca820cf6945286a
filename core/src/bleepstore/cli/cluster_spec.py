"""The questions that the core asks the metadata engine of a cluster, outside of the running engine."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol, runtime_checkable

from bleepstore.app.plugins.discovery import Plugins
from bleepstore.settings import Settings


@runtime_checkable
class ClusterSpec(Protocol):
    """A ``MetadataSpec`` with these methods. They are not a part of the plugin API."""

    def check(self, settings: Settings) -> Iterable[str]:
        """Check the cluster's settings, and return warnings. Raises ConfigError."""

    def complete_shared_file(self, settings: Settings) -> tuple[Settings, list[str]]:
        """For ``config check``: replace the missing settings that each node sets for itself by valid ones.

        Also returns notes that name the checks which this leaves out.
        """

    def port_conflict(self, settings: Settings, host: str, port: int, *, is_default: bool) -> str:
        """Why the server must not listen there; empty if it may. The settings have passed :meth:`check`.

        ``is_default``: the operator did not choose this port, so it gives way in case of doubt.
        """

    def banner_lines(self, settings: Settings) -> Iterable[str]:
        """The lines of the banner that name the node and its cluster. The server has started."""


def cluster_spec(settings: Settings, plugins: Plugins) -> ClusterSpec | None:
    """The spec of the selected engine, or ``None`` if it is not a cluster engine."""
    for specs in plugins.manager.hook.bleepstore_metadata_engines():
        for spec in specs:
            if spec.name == settings.metadata.engine and isinstance(spec, ClusterSpec):
                return spec
    return None
