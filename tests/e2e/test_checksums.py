"""Checksums.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/checksums.py``.
"""

from bleepstore_testing.kits.s3.areas.checksums import *
