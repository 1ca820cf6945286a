"""Buckets.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/buckets.py``.
"""

from bleepstore_testing.kits.s3.areas.buckets import *
