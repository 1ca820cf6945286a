"""The code of ``bleepstore.testing.native_storage``, which describes its use."""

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
