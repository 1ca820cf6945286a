"""The tests for Windows import this fixture, and cannot import ``conftest.py``."""

import pytest


@pytest.fixture(scope="module")
def mock_server():
    """End the server of ``mock_s3`` after a module, because other tests expect that none runs."""
    from bleepstore_testing.mock.mock_uses import MOCK_SERVER

    yield MOCK_SERVER
    MOCK_SERVER._stop()
