"""Inventory, analytics, metrics and Intelligent-Tiering configurations.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/identified_configurations.py``.
"""

from bleepstore_testing.kits.s3.areas.identified_configurations import *
