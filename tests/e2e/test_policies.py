"""Bucket policies.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/policies.py``.
"""

from bleepstore_testing.kits.s3.areas.policies import *
