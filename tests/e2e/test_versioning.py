"""Buckets with versioning.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/versioning.py``.
"""

from bleepstore_testing.kits.s3.areas.versioning import *
