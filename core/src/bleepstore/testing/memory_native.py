"""The public name of ``bleepstore_testing.memory_backends.memory_native``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.memory_backends.memory_native import *  # noqa: F403

forward(__name__, "bleepstore_testing.memory_backends.memory_native")
