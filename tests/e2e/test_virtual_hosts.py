"""Virtual-hosted-style requests.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/virtual_hosts.py``.
"""

from bleepstore_testing.kits.s3.areas.virtual_hosts import *
