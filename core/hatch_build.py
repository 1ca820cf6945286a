"""Adds the bundled plugins to the wheel and the source distribution of ``bleepstore-core``.

``dev-mode-dirs`` in ``pyproject.toml`` lists their folders. The interface is described at
https://hatch.pypa.io/latest/plugins/build-hook/reference/.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class BundledPlugins(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Called by hatchling for each build."""
        if version == "editable":
            return  # copies would hide the sources
        if Path(self.root, "PKG-INFO").exists():
            return  # a source distribution already has the plugins in its own src/

        for folder in self.build_config.dev_mode_dirs:
            if folder == "src":
                continue
            source = Path(self.root, folder).resolve()
            package = source / f"bleepstore_{source.parent.name}"
            if not package.is_dir():
                raise FileNotFoundError(f"{package} is missing: build in a complete clone")
            build_data["force_include"][str(package)] = f"src/{package.name}"
