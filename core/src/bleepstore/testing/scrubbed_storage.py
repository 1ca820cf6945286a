"""The public name of ``bleepstore_testing.kits.scrubbed_storage``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.kits.scrubbed_storage import *  # noqa: F403

forward(__name__, "bleepstore_testing.kits.scrubbed_storage")
