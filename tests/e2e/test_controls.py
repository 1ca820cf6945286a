"""Object Ownership and Block Public Access.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/controls.py``.
"""

from bleepstore_testing.kits.s3.areas.controls import *
