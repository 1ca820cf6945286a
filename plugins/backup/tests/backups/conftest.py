import errno
from pathlib import Path

import pytest
from bleepstore_backup.targets.saving import run
from bleepstore_backup.targets.upkeep import after_run

from tests.support.encryption import key_file
from tests.support.memory_backups import MemoryBackups
from tests.support.stopped_store import StoppedStore
from tests.support.syncs import replace_syncs


@pytest.fixture
async def store(tmp_path, monkeypatch):
    """A store without blobs or backups. It keeps backups for two days."""
    store = MemoryBackups(tmp_path)
    monkeypatch.setattr(run, "time_ns", store.time_ns)
    monkeypatch.setattr(after_run, "time_ns", store.time_ns)
    await store.start()
    await store.put("inline", 30_000, inline=True)  # with a smaller database, few points share a base
    yield store
    await store.metadata.close()


@pytest.fixture
def target(store):
    return store.target


@pytest.fixture(autouse=True)
def no_syncs(monkeypatch):
    """They would take most of the time. test_backup_syncs.py checks them."""
    replace_syncs(monkeypatch, lambda _: None)


@pytest.fixture
def stopped(tmp_path):
    return StoppedStore(tmp_path)


@pytest.fixture
def place(request, stopped, tmp_path):
    """The arguments that name ``stopped.folder`` as a plain folder or as a URL."""
    if request.param == "folder":
        return [stopped.folder]
    return [stopped.folder.as_uri(), "--key-file", key_file(tmp_path / "backup.key")]


@pytest.fixture
def other_disk(monkeypatch):
    """Blobs cannot be linked, so they are copied."""
    link = Path.hardlink_to

    def link_unless_blob(path, source):
        if "blobs" in path.parts:
            raise OSError(errno.EXDEV, "Invalid cross-device link")
        link(path, source)

    monkeypatch.setattr(Path, "hardlink_to", link_unless_blob)
