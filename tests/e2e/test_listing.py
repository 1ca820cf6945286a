"""Listings of objects.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/listing.py``.
"""

import pytest
from bleepstore_testing.kits.s3.areas.listing import *
from bleepstore_testing.kits.s3.areas.listing import test_keys_beyond_the_first_page_are_on_the_next

# It writes more than a thousand objects.
pytest.mark.ci(test_keys_beyond_the_first_page_are_on_the_next)
