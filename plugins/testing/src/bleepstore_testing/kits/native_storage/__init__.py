"""The conformance kit of storage backends of native layout.

One class, one fixture, every test inherited, as in ``bleepstore.testing.storage``::

    from bleepstore.testing.native_storage import NativeStorageKit
    from bleepstore.testing.storage import StorageFactory

    class TestCloud(NativeStorageKit):
        capabilities = Capabilities(layout=Layout.NATIVE, inline=False)
        kept_headers = NativeStorageKit.kept_headers - {"expires"}

        @pytest.fixture
        def make_backend(self) -> StorageFactory:
            return lambda: CloudBackend("an-empty-container")

If your cloud cannot do something, declare it with the class attributes of :class:`~.cloud.CloudKit`. To see
the compared values of failed assertions, call
``pytest.register_assert_rewrite("bleepstore.testing.native_storage")`` in a ``conftest.py``.
"""

from __future__ import annotations

from bleepstore_testing.kits.native_storage._renames import RenameTests
from bleepstore_testing.kits.native_storage._watches import WatchTests
from bleepstore_testing.kits.native_storage.claiming import ClaimTests
from bleepstore_testing.kits.native_storage.cloud import CloudKit
from bleepstore_testing.kits.native_storage.copies import CopyTests
from bleepstore_testing.kits.native_storage.listings import ListingTests
from bleepstore_testing.kits.native_storage.multipart import MultipartTests
from bleepstore_testing.kits.native_storage.names import NameTests
from bleepstore_testing.kits.native_storage.objects import ObjectTests
from bleepstore_testing.kits.native_storage.publishing import PublishingTests

__all__ = ["CloudKit", "NativeStorageKit"]


class NativeStorageKit(
    PublishingTests,
    ObjectTests,
    NameTests,
    CopyTests,
    MultipartTests,
    ListingTests,
    ClaimTests,
    RenameTests,
    WatchTests,
):
    """Tests for backends of native layout. Inherit it and override ``make_backend``."""
