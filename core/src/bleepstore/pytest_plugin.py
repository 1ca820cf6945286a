"""The public name of ``bleepstore_testing.fixtures.pytest_plugin``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.fixtures.pytest_plugin import *  # noqa: F403

forward(__name__, "bleepstore_testing.fixtures.pytest_plugin")
