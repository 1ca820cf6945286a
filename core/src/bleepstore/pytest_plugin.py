"""The public name of ``bleepstore_testing.fixtures.pytest_plugin``."""

from importlib.util import find_spec
from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.fixtures.pytest_plugin import *  # noqa: F403

# pytest loads this module in every project, and must still run if the test tools were removed.
if find_spec("bleepstore_testing"):
    forward(__name__, "bleepstore_testing.fixtures.pytest_plugin")
