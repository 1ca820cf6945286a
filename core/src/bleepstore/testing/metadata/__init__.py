"""The public name of ``bleepstore_testing.kits.metadata``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.metadata import *  # noqa: F403

    from bleepstore.testing.metadata import annotation_tests as annotation_tests
    from bleepstore.testing.metadata import bucket_tests as bucket_tests
    from bleepstore.testing.metadata import copy_tests as copy_tests
    from bleepstore.testing.metadata import encryption_tests as encryption_tests
    from bleepstore.testing.metadata import iam_tests as iam_tests
    from bleepstore.testing.metadata import inline_tests as inline_tests
    from bleepstore.testing.metadata import job_tests as job_tests
    from bleepstore.testing.metadata import kit_store as kit_store
    from bleepstore.testing.metadata import listing_tests as listing_tests
    from bleepstore.testing.metadata import native_layout_tests as native_layout_tests
    from bleepstore.testing.metadata import object_lock_tests as object_lock_tests
    from bleepstore.testing.metadata import object_tests as object_tests
    from bleepstore.testing.metadata import race_tests as race_tests
    from bleepstore.testing.metadata import rehearsal_tests as rehearsal_tests
    from bleepstore.testing.metadata import rename_tests as rename_tests
    from bleepstore.testing.metadata import replication_tests as replication_tests
    from bleepstore.testing.metadata import search_tests as search_tests
    from bleepstore.testing.metadata import upkeep_tests as upkeep_tests
    from bleepstore.testing.metadata import upload_tests as upload_tests
    from bleepstore.testing.metadata import usage_tests as usage_tests
    from bleepstore.testing.metadata import version_tests as version_tests
    from bleepstore.testing.metadata import watch_tests as watch_tests

mirror(__name__, "bleepstore_testing.kits.metadata")
