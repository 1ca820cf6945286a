"""DeleteObject and DeleteObjects.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/deletes.py``.
"""

from bleepstore_testing.kits.s3.areas.deletes import *
