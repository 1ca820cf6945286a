"""Cross-origin resource sharing.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/cors.py``.
"""

from bleepstore_testing.kits.s3.areas.cors import *
