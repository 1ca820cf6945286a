"""Multipart uploads.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/multipart.py``.
"""

from bleepstore_testing.kits.s3.areas.multipart import *
