"""Refuses settings that cannot work without a bundled plugin that is disabled or was removed."""

from __future__ import annotations

from bleepstore.app.plugins.plugin_manager import Manager
from bleepstore.app.store_for_tests import OPTION
from bleepstore.config.data_directory import FILES
from bleepstore.optional.bundled_parts import REINSTALL
from bleepstore.settings import ConfigError, Settings


def check_needed_plugins(settings: Settings, manager: Manager) -> None:
    """Refuse settings that need a missing plugin. Raises ConfigError."""
    # Without scans, the listings of a served folder would be wrong.
    if settings.storage.backend == FILES and not manager.has_plugin("upkeep"):
        from bleepstore.config.served_folders.folder_layout import check_folder_settings

        check_folder_settings(settings)  # it has the message for a disabled plugin
        raise _not_installed("a served folder", "upkeep")

    # The plugin rehearsal imports these two for its faults and its request log, even if they are disabled.
    if settings.server.for_tests and manager.has_plugin("rehearsal"):
        for part in manager.removed_parts:
            if part.name in ("admin", "iam"):
                raise _not_installed(OPTION, part.name)


def _not_installed(subject: str, plugin: str) -> ConfigError:
    return ConfigError(f"{subject} needs the plugin {plugin}, which is not installed: {REINSTALL}")
