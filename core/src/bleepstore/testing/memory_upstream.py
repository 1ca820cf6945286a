"""The public name of ``bleepstore_testing.memory_backends.memory_upstream``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.memory_backends.memory_upstream import *  # noqa: F403

forward(__name__, "bleepstore_testing.memory_backends.memory_upstream")
