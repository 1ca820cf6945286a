"""Object lock.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/object_locks.py``.
"""

from bleepstore.testing.s3.areas.object_locks import *
