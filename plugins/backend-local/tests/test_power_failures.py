"""A change that the backend or a command has acknowledged survives a power failure."""

import logging
from dataclasses import replace
from pathlib import Path

import pytest
from bleepstore.plugin import Context
from bleepstore.settings import Settings
from bleepstore.storage import Aside
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disk_commands.forgetting import forget_if_empty
from bleepstore_backend_local.disks.disk_list import read_list, write_list
from bleepstore_backend_local.plugin import LocalSettings, build

from tests.support.synced_files import SyncedFiles

from .conftest import new_name

pytestmark = [pytest.mark.anyio, pytest.mark.usefixtures("few_folders")]


@pytest.fixture
def synced(tmp_path, monkeypatch):
    return SyncedFiles(monkeypatch, tmp_path)


@pytest.fixture
async def storage(root, synced):
    """A new store with the default settings."""
    section = LocalSettings(root_dir=root)
    backend = build(Context(settings=Settings(), section=section, log=logging.getLogger(), clock=lambda: 0))
    await backend.start("store", fresh=True)
    yield backend
    await backend.stop()


@pytest.fixture
def second(storage, root):
    """The folder of a further disk."""
    folder = root.with_name("second")
    folder.mkdir()
    add_disk(root, folder)
    return folder


@pytest.fixture(params=["only disk", "further disk"])
def disk(request, storage, root):
    """The folder of the disk that gets new files."""
    if request.param == "only disk":
        return root
    folder = request.getfixturevalue("second")
    first, further = read_list(root)
    write_list(root, [replace(first, state="draining"), further])
    return folder


@pytest.mark.parametrize("kind", ["empty", "pieces", "whole", "direct"])
async def test_published_blob_is_durable(storage, disk, synced, kind):
    data = b"data" * 20_000
    storage.direct_size = int(kind == "direct")
    staged = await storage.stage(new_name())
    if kind in ("pieces", "direct"):
        await staged.write(data)
    if kind == "whole":
        await staged.publish_whole(data, lambda: None)
    else:
        await staged.publish()
    path = disk / "blobs/00" / staged.name
    assert synced.read(path) == path.read_bytes()


@pytest.mark.parametrize("where", Aside)
async def test_file_that_is_set_aside_is_durable(storage, disk, synced, where):
    staged = await storage.stage(new_name())
    await staged.publish()
    path = Path(disk, await storage.set_aside(staged.name, where))
    assert synced.read(path) == path.read_bytes()
    assert not synced.exists(disk / "blobs/00" / staged.name)


async def test_added_disk_is_durable(root, second, synced):
    for path in (root / "store-id", root / "disks.json", root / "disks-known.json", second / "disk-id"):
        assert synced.read(path) == path.read_bytes()


async def test_forgotten_disk_stays_forgotten(root, second, synced):
    assert forget_if_empty(root, read_list(root)[1].id)
    assert not synced.exists(root / "disks.json")
    assert not synced.exists(second / "disk-id")
