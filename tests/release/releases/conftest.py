"""Servers over the stores of earlier releases."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.support.releases.archives import (
    FIRST,
    OTHERS,
    RELEASES,
    SETTINGS,
    archive_of,
    feature_level_of,
    unpack,
)
from tests.support.server import ServerProcess


class Opened(NamedTuple):
    """A recorded store that a server of today has open."""

    endpoint: str
    manifest: dict[str, Any]
    database: Path
    feature_level: int
    """The database's level before this server started. Releases that know a lower one cannot open it."""


@pytest.fixture(params=RELEASES)
def release(request: pytest.FixtureRequest) -> str:
    """The name of each recorded release."""
    name: str = request.param
    return name


@pytest.fixture
def open_store(tmp_path: Path) -> Iterator[Callable[[Path], Opened]]:
    """``open_store(FOLDER)``: serve the store in a folder."""
    servers = []

    def start(folder: Path) -> Opened:
        server = ServerProcess(folder, accounts=(FIRST, *OTHERS), settings=SETTINGS)
        servers.append(server)
        manifest = json.loads((folder / "manifest.json").read_text(encoding="utf-8"))
        database = folder / "data" / "metadata.db"
        level = feature_level_of(database)
        server.start()
        return Opened(server.url, manifest, database, level)

    yield start
    for server in servers:
        server.stop()


@pytest.fixture
def store(release: str, tmp_path: Path, open_store: Callable[[Path], Opened]) -> Opened:
    """The store of a release, served."""
    return open_store(unpack(archive_of(release), tmp_path / release, "data", "data.key", "manifest.json"))
