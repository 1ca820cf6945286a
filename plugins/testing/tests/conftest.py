import pytest

from core.tests.conftest import anyio_backend, distribution, empty_folder, run  # noqa: F401 - fixtures
from tests.support.launched_servers import launch, shared_server  # noqa: F401 - fixtures


@pytest.fixture(scope="module")
def mock_server():
    """End the server of ``mock_s3`` after a module, because other tests expect that none runs."""
    from bleepstore_testing.mock.mock_uses import MOCK_SERVER

    yield MOCK_SERVER
    MOCK_SERVER._stop()
