"""Lifecycle configurations.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/lifecycle.py``.
"""

from bleepstore_testing.kits.s3.areas.lifecycle import *
