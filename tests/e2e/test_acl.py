"""Access control lists.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/acls.py``.
"""

from bleepstore_testing.kits.s3.areas.acls import *
