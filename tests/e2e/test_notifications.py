"""Notification configurations.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/notifications.py``.
"""

from bleepstore_testing.kits.s3.areas.notifications import *
