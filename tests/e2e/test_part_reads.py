"""Reading one part of an object.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/part_reads.py``.
"""

from bleepstore_testing.kits.s3.areas.part_reads import *
