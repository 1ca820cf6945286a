import pytest
from bleepstore.testing.s3.areas import listing
from bleepstore.testing.s3.areas.listing import *

# It writes more than a thousand objects.
pytest.mark.ci(listing.test_keys_beyond_the_first_page_are_on_the_next)
