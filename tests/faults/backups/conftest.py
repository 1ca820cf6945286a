import shutil

import pytest

from tests.faults.backups.aging_store import AgingStore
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


@pytest.fixture(scope="module")
def service(request, tmp_path_factory):
    """A kind of target. Choose with ``parametrize("service", target_kinds.kinds(...), indirect=True)``."""
    from tests.faults.backups.target_kinds import started

    with started(request.param, tmp_path_factory.mktemp(request.param)) as running:
        yield running


@pytest.fixture
def aging(store, monkeypatch):
    """The fixture ``store`` with a clock that the test sets. It keeps backups for two days."""
    aging = AgingStore(store.folder, section={"keep": "2d"})
    aging.use_clock(monkeypatch)
    return aging
