"""The code of ``bleepstore.testing.metadata``, which describes its use."""

from __future__ import annotations

from bleepstore_testing.kits.metadata.annotation_tests import AnnotationTests
from bleepstore_testing.kits.metadata.bucket_tests import BucketTests
from bleepstore_testing.kits.metadata.copy_tests import CopyTests
from bleepstore_testing.kits.metadata.encryption_tests import EncryptionTests
from bleepstore_testing.kits.metadata.iam_tests import IamTests
from bleepstore_testing.kits.metadata.inline_tests import InlineTests
from bleepstore_testing.kits.metadata.job_tests import JobTests
from bleepstore_testing.kits.metadata.kit_store import Store
from bleepstore_testing.kits.metadata.listing_tests import ListingTests
from bleepstore_testing.kits.metadata.native_layout_tests import NativeTests
from bleepstore_testing.kits.metadata.object_lock_tests import LockTests
from bleepstore_testing.kits.metadata.object_tests import ObjectTests
from bleepstore_testing.kits.metadata.race_tests import RaceTests
from bleepstore_testing.kits.metadata.rehearsal_tests import RehearsalTests
from bleepstore_testing.kits.metadata.rename_tests import RenameTests
from bleepstore_testing.kits.metadata.replication_tests import ReplicationTests
from bleepstore_testing.kits.metadata.search_tests import SearchTests
from bleepstore_testing.kits.metadata.upkeep_tests import UpkeepTests
from bleepstore_testing.kits.metadata.upload_tests import UploadTests
from bleepstore_testing.kits.metadata.usage_tests import UsageTests
from bleepstore_testing.kits.metadata.version_tests import VersionTests
from bleepstore_testing.kits.metadata.watch_tests import WatchTests

__all__ = ["MetadataKit", "Store"]


class MetadataKit(
    BucketTests,
    ObjectTests,
    ListingTests,
    SearchTests,
    CopyTests,
    RenameTests,
    UploadTests,
    EncryptionTests,
    AnnotationTests,
    IamTests,
    InlineTests,
    NativeTests,
    LockTests,
    UpkeepTests,
    UsageTests,
    VersionTests,
    ReplicationTests,
    JobTests,
    WatchTests,
    RehearsalTests,
    RaceTests,
):
    """The tests that every metadata engine must pass. Inherit it and override ``make_engine``."""
