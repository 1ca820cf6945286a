"""Uploads by HTML form.

The tests are in ``plugins/testing/src/bleepstore_testing/kits/s3/areas/post_forms.py``.
"""

from bleepstore_testing.kits.s3.areas.post_forms import *
