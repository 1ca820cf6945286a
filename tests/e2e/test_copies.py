"""CopyObject.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/copies.py``.
"""

from bleepstore_testing.kits.s3.areas.copies import *
