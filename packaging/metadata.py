"""Metadata of the distribution ``bleepstore``: its README, and its dependencies by version or by folder.

``backend.py`` says when they are folders. The distributions of a release are tested together, so each
requires the version that it has itself.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface

SERVER = {
    "bleepstore-core": "core",
    "bleepstore-backend-local": "plugins/backend-local",
    "bleepstore-backend-files": "plugins/backend-files",
    "bleepstore-features": "plugins/features",
    "bleepstore-console": "plugins/console",
    "bleepstore-minio-compat": "plugins/minio-compat",
    "bleepstore-transfer": "plugins/transfer",
}
EXTRAS = {
    "aws": {"bleepstore-backend-aws": "plugins/backend-aws"},
    "gcp": {"bleepstore-backend-gcp": "plugins/backend-gcp"},
    "azure": {"bleepstore-backend-azure": "plugins/backend-azure"},
    "raft": {"bleepstore-metadata-raft": "plugins/metadata-raft"},
    "select": {"bleepstore-select": "plugins/select"},
    # Client libraries for the notification targets.
    "amqp": {"bleepstore-core[amqp]": "core"},
    "nats": {"bleepstore-core[nats]": "core"},
    "sqs": {"bleepstore-core[sqs]": "core"},
    # Inventory reports in the format Parquet.
    "inventory": {"bleepstore-core[inventory]": "core"},
}


class Metadata(MetadataHookInterface):
    """Sets the dependencies, the extras and the README."""

    def update(self, metadata: dict[str, Any]) -> None:
        """Called by hatchling for each build. A source distribution has the metadata in ``PKG-INFO``."""
        extras = {
            **EXTRAS,
            "all": {name: folder for parts in EXTRAS.values() for name, folder in parts.items()},
        }
        metadata["dependencies"] = self._requirements(SERVER, metadata["version"])
        metadata["optional-dependencies"] = {
            name: self._requirements(parts, metadata["version"]) for name, parts in extras.items()
        }
        metadata["readme"] = {"content-type": "text/markdown", "text": self._readme()}

    def _requirements(self, distributions: dict[str, str], version: str) -> list[str]:
        if os.environ.get("BLEEPSTORE_DEPENDENCIES") != "folders":
            return [f"{name}=={version}" for name in distributions]
        root = Path(self.root)
        return [f"{name} @ {(root / folder).as_uri()}" for name, folder in distributions.items()]

    def _readme(self) -> str:
        """The README. ``REPOSITORY_FILES`` is a URL that completes its relative links for package indexes."""
        text = Path(self.root, "README.md").read_text(encoding="utf-8")
        url = os.environ.get("REPOSITORY_FILES")
        return re.sub(r"\]\((?!https?:|#)", lambda _: f"]({url}/", text) if url else text
