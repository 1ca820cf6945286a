"""Requests for configurations that a bucket does not have.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/unconfigured.py``.
"""

from bleepstore_testing.kits.s3.areas.unconfigured import *
