"""Presigned URLs.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/presigned.py``.
"""

from bleepstore_testing.kits.s3.areas.presigned import *
