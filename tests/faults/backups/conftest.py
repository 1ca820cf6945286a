import shutil

import pytest

from tests.faults.backups.saved_store import FILES, SavedStore


@pytest.fixture(scope="session")
def imported_store(tmp_path_factory):
    template = SavedStore(tmp_path_factory.mktemp("imported"))
    template.put(FILES)
    return template


@pytest.fixture
def store(imported_store, tmp_path):
    """A store with :data:`FILES` and no backup yet. No server runs. All these stores have the same id."""
    store = SavedStore(tmp_path / "store")
    shutil.copytree(imported_store.data, store.data)
    return store
