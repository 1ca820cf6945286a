import secrets
from collections.abc import Callable, Iterator

import pytest
from azure.storage.blob import BlobServiceClient, ContainerClient
from bleepstore_backend_azure.backend import AzureBackend
from bleepstore_backend_azure.settings import AzureSettings

from tests.support.emulators.azurite import azurite, connection_string


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"


@pytest.fixture(scope="session")
def emulator() -> Iterator[str]:
    """Start the emulator and return its endpoint."""
    with azurite() as endpoint:
        yield endpoint


@pytest.fixture
def container(emulator: str) -> Iterator[ContainerClient]:
    """A new container."""
    with BlobServiceClient.from_connection_string(connection_string(emulator)) as service:
        container = service.get_container_client(f"c{secrets.token_hex(8)}")
        container.create_container()
        yield container
        container.delete_container()


@pytest.fixture(autouse=True)
def environment(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Use the credentials of the emulator."""
    if "container" in request.fixturenames:
        endpoint = request.getfixturevalue("emulator")
        monkeypatch.setenv("AZURE_STORAGE_CONNECTION_STRING", connection_string(endpoint))


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """On a busy machine, calls may wait longer for a free thread."""
    monkeypatch.setattr("bleepstore.storage.threads.START_TIMEOUT", 120.0)


@pytest.fixture
def make(container: ContainerClient) -> Callable[..., AzureBackend]:
    """Create a backend that is not started."""

    def make(**settings: object) -> AzureBackend:
        place = {"container": container.container_name, "prefix": "some/where"}
        settings = place | {"timeout": 60} | settings  # the emulator may be slow
        return AzureBackend(AzureSettings(**settings))

    return make
