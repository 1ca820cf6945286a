"""The local backend keeps the contract and the manners of plugins."""

from collections.abc import AsyncIterator, Collection
from pathlib import Path

import pytest
from bleepstore.storage import Blob, Capabilities, Layout, StorageBackend
from bleepstore.testing.plugin_hygiene import PluginHygiene
from bleepstore.testing.scrubbed_storage import ScrubbedStorageKit
from bleepstore.testing.storage import STORE, StorageFactory, damage_file
from bleepstore_backend_local.backend import LocalBackend
from bleepstore_backend_local.disk_commands.adding import add_disk
from bleepstore_backend_local.disks.disk_list import FIRST, ListedDisk, write_list


class TestLocalBackend(ScrubbedStorageKit):
    capabilities = Capabilities(layout=Layout.OPAQUE, inline=True, scrub=True)
    checks_ranges = True
    durable = True

    @pytest.fixture
    def make_backend(self, root: Path) -> StorageFactory:
        return lambda: LocalBackend(root, durable=self.durable)

    def traces(self, storage: StorageBackend) -> Collection[str]:
        assert isinstance(storage, LocalBackend)
        probe = "0" * 32
        folders = storage.temporary(probe).parent, storage.path(probe).parent.parent
        return [path.name for folder in folders for path in folder.rglob("*") if path.is_file()]

    def damage(self, storage: StorageBackend, blob: Blob) -> bool:
        assert isinstance(storage, LocalBackend)
        return damage_file(storage.path(blob.name))


@pytest.mark.full
class TestRelaxedLocalBackend(TestLocalBackend):
    durable = False


@pytest.mark.full
class TestSecondDisk(TestLocalBackend):
    """All files go to a second disk, because the first one is drained."""

    @pytest.fixture
    async def storage(self, make_backend: StorageFactory, root: Path) -> AsyncIterator[StorageBackend]:
        storage = make_backend()
        await storage.start(STORE, fresh=True)
        (second := root.with_name("second")).mkdir()
        added = add_disk(root, second)
        write_list(root, [ListedDisk(id=FIRST, state="drained"), added])
        yield storage
        await storage.stop()

    def traces(self, storage: StorageBackend) -> Collection[str]:
        return super().traces(self._second(storage))

    def damage(self, storage: StorageBackend, blob: Blob) -> bool:
        return super().damage(self._second(storage), blob)

    def _second(self, storage: StorageBackend) -> LocalBackend:
        assert isinstance(storage, LocalBackend)
        return LocalBackend(Path(storage.root).with_name("second"))


class TestPlugin(PluginHygiene):
    name = "local"
