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

If your cloud cannot do something, declare it with the class attributes of :class:`CloudKit`.
"""

from bleepstore_testing.kits.native_storage import CloudKit, NativeStorageKit

__all__ = ["CloudKit", "NativeStorageKit"]
