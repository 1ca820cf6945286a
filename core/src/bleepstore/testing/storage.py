"""The conformance kit of storage backends.

To test your backend, write one class with one fixture. It inherits all tests::

    from bleepstore.testing.storage import OpaqueStorageKit, StorageFactory

    class TestShelf(OpaqueStorageKit):
        capabilities = Capabilities(layout=Layout.OPAQUE, inline=True)

        @pytest.fixture
        def make_backend(self, tmp_path: Path) -> StorageFactory:
            return lambda: ShelfBackend(tmp_path)

``make_backend`` creates a backend that is not started. Each call creates another one with the same stored
data, as when a server restarts. For native layout, inherit
``bleepstore.testing.native_storage.NativeStorageKit``. For the capability ``scrub``, inherit
``bleepstore.testing.scrubbed_storage.ScrubbedStorageKit``. If tests can list everything that your backend
stores, override :meth:`StorageKit.traces`: then the kit finds remains of writes that no read would find.
Override :meth:`StorageKit.damage` too: then the kit tests whether the backend notices damage. Without
these methods, their tests are skipped, and the end of the report says what was not tested.

The kit needs pytest, hypothesis, and the pytest plugin of anyio, which the core installs.
"""

from bleepstore_testing.kits.storage import (
    KIB,
    MIB,
    MOST_AT_ONCE,
    SIZE,
    STORE,
    OpaqueStorageKit,
    StorageFactory,
    StorageKit,
    damage_file,
    new_name,
    open_files,
    patient,
    random_bytes,
)

__all__ = [
    "KIB",
    "MIB",
    "MOST_AT_ONCE",
    "SIZE",
    "STORE",
    "OpaqueStorageKit",
    "StorageFactory",
    "StorageKit",
    "damage_file",
    "new_name",
    "open_files",
    "patient",
    "random_bytes",
]
