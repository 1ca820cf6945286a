import pytest

KITS = ("storage", "native_storage", "plugin_hygiene", "s3")
pytest.register_assert_rewrite(*(f"bleepstore.testing.{kit}" for kit in KITS))


@pytest.fixture(scope="module")
def mock_server():
    """End the server of ``mock_s3`` after a module, because other tests expect that none runs."""
    from bleepstore.testing.mock_uses import MOCK_SERVER

    yield MOCK_SERVER
    MOCK_SERVER._stop()
