"""The conformance kit of metadata engines: one class, one fixture, every test inherited.

Example::

    import pytest
    from bleepstore.testing.metadata import MetadataKit

    class TestMyEngine(MetadataKit):
        @pytest.fixture
        def make_engine(self, tmp_path):
            return lambda: MyEngine(tmp_path)

``make_engine`` returns a callable that makes an engine, not started, each time over *the same data*: the kit
calls it again to restart an engine. anyio's pytest plugin, which comes with the core, runs the tests on
asyncio. With ``pytest.register_assert_rewrite("bleepstore.testing.metadata")`` in a ``conftest.py``, failed
assertions show the compared values.
"""

from __future__ import annotations

from bleepstore.testing.metadata.annotation_tests import AnnotationTests
from bleepstore.testing.metadata.bucket_tests import BucketTests
from bleepstore.testing.metadata.copy_tests import CopyTests
from bleepstore.testing.metadata.encryption_tests import EncryptionTests
from bleepstore.testing.metadata.iam_tests import IamTests
from bleepstore.testing.metadata.inline_tests import InlineTests
from bleepstore.testing.metadata.job_tests import JobTests
from bleepstore.testing.metadata.kit_store import Store
from bleepstore.testing.metadata.listing_tests import ListingTests
from bleepstore.testing.metadata.native_layout_tests import NativeTests
from bleepstore.testing.metadata.object_lock_tests import LockTests
from bleepstore.testing.metadata.object_tests import ObjectTests
from bleepstore.testing.metadata.race_tests import RaceTests
from bleepstore.testing.metadata.rehearsal_tests import RehearsalTests
from bleepstore.testing.metadata.rename_tests import RenameTests
from bleepstore.testing.metadata.replication_tests import ReplicationTests
from bleepstore.testing.metadata.search_tests import SearchTests
from bleepstore.testing.metadata.upkeep_tests import UpkeepTests
from bleepstore.testing.metadata.upload_tests import UploadTests
from bleepstore.testing.metadata.usage_tests import UsageTests
from bleepstore.testing.metadata.version_tests import VersionTests
from bleepstore.testing.metadata.watch_tests import WatchTests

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
