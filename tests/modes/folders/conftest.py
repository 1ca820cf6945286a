"""Servers that serve a temporary folder."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.modes.folders.folder_server import folder_server, share_of
from tests.support.server import ServerProcess


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerProcess]:
    """One running server for all tests of a module."""
    shared = folder_server(tmp_path_factory.mktemp("folders")).start()
    yield shared
    shared.kill()


@pytest.fixture
def folder(server: ServerProcess) -> Path:
    """The folder of a new bucket of ``server``. The bucket has the name of the folder."""
    path = share_of(server) / server.bucket()
    path.mkdir(exist_ok=True)
    return path


@pytest.fixture
def own_server(tmp_path: Path) -> Iterator[Callable[..., ServerProcess]]:
    """``own_server(**OPTIONS)``: a server for one test, on ``tmp_path/share``. The test starts it."""
    servers: list[ServerProcess] = []

    def create(**options: Any) -> ServerProcess:
        servers.append(folder_server(tmp_path, **options))
        return servers[-1]

    yield create
    for created in servers:
        created.kill()
