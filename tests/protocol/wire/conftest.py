"""A server by each of its entries, a signer for its first account, and one bucket for each test."""

from __future__ import annotations

import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.server import ServerProcess
from tests.support.wire.signed_wire import Wire


@pytest.fixture(
    scope="session", params=["fast", pytest.param("asgi", marks=[pytest.mark.full, pytest.mark.repeated])]
)
def server(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ServerProcess]:
    settings = {"server": {"http": request.param}}
    server = ServerProcess(Path(tmp_path_factory.mktemp("wire")), settings=settings)
    try:
        yield server.start()
        assert server.stop() == 0
    finally:
        server.kill()
    # Whatever came in, nothing took the server by surprise.
    assert "Traceback" not in server.log.read_text()


@pytest.fixture
def wire(server: ServerProcess) -> Iterator[Wire]:
    """The server, which must still answer after the test."""
    wire = Wire(server)
    yield wire
    assert wire.ask("GET", "/").status == 200


@pytest.fixture
def bucket(wire: Wire) -> str:
    """The path of a new bucket, with a slash before it and none after."""
    path = f"/wire-{uuid.uuid4().hex[:20]}"
    assert wire.ask("PUT", path, b"").status == 200
    return path
