"""Finds the built-in engine by its entry point, to ask it about a store that is not open.

The configuration has no part in this. Clusters and engines of third parties can use the same database format,
and must recognize a test restore even if ``plugins.disabled`` names the built-in engine.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

from bleepstore.metadata._store_layout import trial_file
from bleepstore.optional.parts import CORE_PACKAGE, plugins_of
from bleepstore.settings import ConfigError

if TYPE_CHECKING:
    from bleepstore.metadata._built_in_contract import BuiltInEngine

PLUGIN = "sqlite"


def built_in_engine() -> BuiltInEngine:
    """Load the SQLite engine's checks. Raises ConfigError if they are missing: a guess could harm a store."""
    for point in plugins_of(CORE_PACKAGE):
        if point.name == PLUGIN:
            engine: BuiltInEngine = point.load()._built_in_engine()
            return engine
    raise ConfigError(f"the plugin {PLUGIN} is missing, so no store can be checked: reinstall {CORE_PACKAGE}")


def is_trial(database: Path) -> bool:
    """Whether a store is a test restore. A server may use the database, and it need not exist."""
    if os.path.lexists(trial_file(database)):
        return True
    # The database has a second mark, in case that file is lost.
    return os.path.lexists(database) and built_in_engine().is_trial(database)
