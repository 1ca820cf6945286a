"""The code of ``bleepstore.testing.storage``, which describes its use."""

from bleepstore_testing.kits.storage.all_layouts import STORE, StorageFactory, StorageKit
from bleepstore_testing.kits.storage.opaque_layout import OpaqueStorageKit
from bleepstore_testing.kits.storage.reading import (
    KIB,
    MIB,
    MOST_AT_ONCE,
    SIZE,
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
