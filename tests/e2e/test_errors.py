"""Error codes, documents and headers.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/errors.py``.
"""

from bleepstore_testing.kits.s3.areas.errors import *
