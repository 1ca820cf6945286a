"""Object lock.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/object_locks.py``.
"""

from bleepstore_testing.kits.s3.areas.object_locks import *
