"""The plugin for stores for tests."""

from __future__ import annotations

from bleepstore.features import Feature


class RehearsalPlugin(Feature):
    name = "rehearsal"


plugin = RehearsalPlugin()
