from collections.abc import Callable, Iterator

import pytest
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.settings import GcpSettings

from tests.support.emulators.gcp import BUCKET, fake_gcs
from tests.support.emulators.gcp_stub import Stub, strict


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Expect tests to fail that an upstream cannot pass. If one passes, pytest reports it."""
    for item in items:
        if why := getattr(getattr(item, "cls", None), "cannot", {}).get(item.name):
            item.add_marker(pytest.mark.xfail(reason=why, strict=True))


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, calls may wait longer for a free thread."""
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", 120.0)


@pytest.fixture(scope="session")
def emulator() -> Iterator[str]:
    """Start the emulator and return its endpoint."""
    with fake_gcs() as endpoint:
        yield endpoint


@pytest.fixture
def stub() -> Iterator[Stub]:
    """A service that honours all preconditions and simulates errors."""
    with strict(BUCKET) as stub:
        yield stub


@pytest.fixture
def make(stub: Stub) -> Callable[..., GcpBackend]:
    """Create a backend that is not started."""

    def make(**settings: object) -> GcpBackend:
        place = {"bucket": BUCKET, "prefix": "some/where", "endpoint": stub.endpoint}
        settings = place | {"timeout": 60} | settings  # a busy machine is slow
        return GcpBackend(GcpSettings(**settings))

    return make
