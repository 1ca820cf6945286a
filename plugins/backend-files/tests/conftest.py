import pytest

pytest.register_assert_rewrite(
    "bleepstore.testing.storage", "bleepstore.testing.native_storage", "bleepstore.testing.plugin_hygiene"
)


@pytest.fixture
def anyio_backend() -> str:
    return "asyncio"
