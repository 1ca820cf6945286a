"""Conditional reads and writes.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/conditions.py``.
"""

from bleepstore_testing.kits.s3.areas.conditions import *
