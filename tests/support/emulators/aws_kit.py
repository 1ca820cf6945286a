"""The tests of the contract for the AWS backend. Each ``test_over_*.py`` runs them with another service."""

import asyncio
import functools
import threading
from collections.abc import Callable, Collection

import pytest
from bleepstore.storage import Capabilities, Layout, StorageBackend
from bleepstore.storage.native import NativeBackend
from bleepstore.testing.storage import StorageFactory
from bleepstore_backend_aws import names
from bleepstore_backend_aws.backend import AwsBackend
from bleepstore_testing.kits.native_storage import NativeStorageKit, listings
from bleepstore_testing.kits.native_storage import names as keys

THREADS = 8


class AwsKit(NativeStorageKit):
    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    keeps_case = False

    def may_refuse(self, key: str) -> bool:
        """The 1,024 bytes include the prefix and the bucket."""
        return len(names.name_of("kit", key, 10_000).encode()) > 1024 - len("some/where/1000/")

    # Keys that an emulator cannot store. It must store all others.

    def spoils(self, key: str) -> bool:
        """Whether this service cannot store a key that AWS can store."""
        return False

    @pytest.fixture(autouse=True)
    def without_what_is_spoilt(self, monkeypatch: pytest.MonkeyPatch) -> None:
        for module, name in ((keys, "PATHS"), (keys, "TEXTS"), (listings, "KEYS")):
            monkeypatch.setattr(module, name, self.together(getattr(module, name)))

    def together(self, some: tuple[str, ...]) -> tuple[str, ...]:
        """The keys that this service can store at the same time."""
        return tuple(key for key in some if not self.spoils(key))

    async def check(self, native: NativeBackend, key: str) -> None:
        if not self.spoils(key):
            await super().check(native, key)

    @pytest.fixture
    def make_backend(self, make: Callable[..., AwsBackend], quick_start: None) -> StorageFactory:
        return functools.partial(make, threads=THREADS)

    async def connect(self, storage: StorageBackend) -> None:
        """Open one connection for each thread."""
        assert isinstance(storage, AwsBackend)
        met = threading.Barrier(THREADS)

        def connect() -> None:
            answer = storage.upstream.client.get_object(**storage.upstream.at(names.STORE))
            met.wait(120)
            answer["Body"].read()

        await asyncio.gather(*(storage.calls.run("a connection", connect) for _ in range(THREADS)))

    def traces(self, storage: StorageBackend) -> Collection[str]:
        """All objects except the store marker, and all uploads."""
        assert isinstance(storage, AwsBackend)
        place = {"Bucket": storage.upstream.bucket, "Prefix": storage.upstream.prefix}
        client = storage.upstream.client
        objects = client.list_objects_v2(**place).get("Contents", ())
        uploads = client.list_multipart_uploads(**place).get("Uploads", ())
        keys = [found["Key"] for found in objects if not found["Key"].endswith(names.STORE)]
        return [*keys, *(found["UploadId"] for found in uploads)]
