"""Runs the tests of the contract with a stub and with an emulator, and the tests for plugins."""

import asyncio
import functools
import secrets
import threading
from collections.abc import Callable, Collection
from typing import Any, ClassVar

import pytest
from bleepstore.storage import Capabilities, Layout, StorageBackend
from bleepstore.testing.native_storage import NativeStorageKit
from bleepstore.testing.plugin_hygiene import PluginHygiene
from bleepstore.testing.storage import StorageFactory
from bleepstore_backend_gcp import names
from bleepstore_backend_gcp.backend import GcpBackend
from bleepstore_backend_gcp.settings import GcpSettings

from tests.support.emulators.gcp import BUCKET


class GcpKit(NativeStorageKit):
    cannot: ClassVar[dict[str, str]] = {}
    """Tests that an upstream cannot pass, with the reason."""
    capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
    kept_headers = NativeStorageKit.kept_headers - {"expires"}
    copies_parts = False
    """The service cannot copy ranges."""

    async def connect(self, storage: StorageBackend) -> None:
        """Open one connection for each thread."""
        assert isinstance(storage, GcpBackend)
        met = threading.Barrier(storage.section.threads)

        def connect() -> None:
            url = f"{storage.section.endpoint}/storage/v1/b/{BUCKET}/o?maxResults=1"
            with storage.session.get(url, stream=True) as answer:
                met.wait(120)
                answer.content  # noqa: B018 - read to its end, so that the connection is kept

        await asyncio.gather(
            *(storage.calls.run("a connection", connect) for _ in range(storage.section.threads))
        )

    def traces(self, storage: StorageBackend) -> Collection[str]:
        """All objects except the store marker."""
        assert isinstance(storage, GcpBackend)
        found = storage.bucket.list_blobs(prefix=storage.prefix)
        return [item.name for item in found if not item.name.endswith(f"/{names.STORE}")]

    def may_refuse(self, key: str) -> bool:
        """Keys that are too long with escapes, prefix and bucket."""
        return len(f"some/where/kit/{names._escape(key)}".encode()) > names.MAX_LENGTH


class TestGcpBackend(GcpKit):
    """The stub is the service."""

    most_memory = None
    """This process also has the stored data. The class below tests the memory."""

    @pytest.fixture
    def make_backend(self, make: Callable[..., GcpBackend]) -> StorageFactory:
        return functools.partial(make, threads=8)


@pytest.mark.full
class TestGcpBackendOverAnEmulator(GcpKit):
    """The service is fake-gcs-server, which honours only the preconditions of uploads and reads."""

    cannot: ClassVar = {
        "test_copy_over_another_state_is_refused_and_changes_nothing[]": "rewrites whatever is there",
        "test_deleting_another_state_is_refused": "deletes whatever is there",
        "test_discarding_leaves_what_another_has_published_since": "deletes whatever is there",
        "test_one_of_two_completing_on_the_same_state_wins": "composes over whatever is there",
        "test_source_that_is_another_meanwhile_is_missing[after the seal-replaced]": "copies what is there",
        "test_upload_that_lost_its_condition_can_be_completed_again[-asked again]": "composes over it",
        "test_upload_that_lost_its_condition_can_be_completed_again[-begun anew]": "composes over it",
    }
    """The tests that it fails, with the reason. The stub passes all of them."""

    @pytest.fixture
    def make_backend(self, emulator: str) -> StorageFactory:
        prefix = f"some/where/{secrets.token_hex(4)}"
        # A busy machine is slow.
        section = GcpSettings(bucket=BUCKET, prefix=prefix, endpoint=emulator, threads=8, timeout=60)
        return lambda: GcpBackend(section)

    def may_refuse(self, key: str) -> bool:
        """The prefix is longer here."""
        return super().may_refuse(f"/12345678{key}")


class TestPlugin(PluginHygiene):
    name = "gcp"

    def section(self, spec: Any) -> Any:
        return GcpSettings(bucket="objects")
