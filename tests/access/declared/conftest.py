import pytest

from tests.access.declared.declared_store import DeclaredStore


@pytest.fixture
def store(tmp_path):
    store = DeclaredStore(tmp_path)
    yield store
    store.server.kill()
