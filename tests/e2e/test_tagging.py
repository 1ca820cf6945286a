"""Tags of objects and buckets.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/tagging.py``.
"""

from bleepstore_testing.kits.s3.areas.tagging import *
