"""The version ``null`` in buckets without versioning.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/versions.py``.
"""

from bleepstore_testing.kits.s3.areas.versions import *
