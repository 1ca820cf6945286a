"""Ranges of objects.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/ranges.py``.
"""

from bleepstore_testing.kits.s3.areas.ranges import *
