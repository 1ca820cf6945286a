"""Runs the tests of the contract with an emulator, and the tests for plugins."""

import asyncio
import functools
import threading
from collections.abc import Callable, Collection
from typing import Any

import pytest
from bleepstore.storage import Capabilities, Layout, StorageBackend
from bleepstore.testing.native_storage import NativeStorageKit
from bleepstore.testing.plugin_hygiene import PluginHygiene
from bleepstore.testing.storage import StorageFactory
from bleepstore_backend_azure import names
from bleepstore_backend_azure.backend import AzureBackend
from bleepstore_backend_azure.settings import AzureSettings

THREADS = 8


@pytest.mark.full
class TestAzureBackend(NativeStorageKit):
    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    kept_headers = NativeStorageKit.kept_headers - {"expires"}

    def may_refuse(self, key: str) -> bool:
        """The 1,024 characters include the prefix and the bucket."""
        return len(names.order(names.name_of("kit", key, 10_000))) // 2 > names.MAX_LENGTH - len(
            "some/where/"
        )

    @pytest.fixture
    def make_backend(self, make: Callable[..., AzureBackend]) -> StorageFactory:
        return functools.partial(make, threads=THREADS)

    async def connect(self, storage: StorageBackend) -> None:
        """Open one connection for each thread."""
        assert isinstance(storage, AzureBackend)
        met = threading.Barrier(THREADS)

        def connect() -> None:
            marker = storage.blob(names.STORE)
            marker.download_blob(raw_response_hook=lambda _: met.wait(120)).readall()

        await asyncio.gather(*(storage.calls.run("a connection", connect) for _ in range(THREADS)))

    def traces(self, storage: StorageBackend) -> Collection[str]:
        """All blobs except the store marker, also those with uncommitted blocks only."""
        assert isinstance(storage, AzureBackend)
        found = storage.container.list_blobs(include=["uncommittedblobs"])
        return [blob.name for blob in found if not blob.name.endswith("/.bleepstore/store")]


class TestPlugin(PluginHygiene):
    name = "azure"

    def section(self, spec: Any) -> Any:
        return AzureSettings(container="objects", account="nobody")
