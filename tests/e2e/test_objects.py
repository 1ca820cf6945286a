"""Writing and reading objects.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/objects.py``.
"""

from bleepstore_testing.kits.s3.areas.objects import *
