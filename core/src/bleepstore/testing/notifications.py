"""The public name of ``bleepstore_testing.kits.notifications``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.kits.notifications import *  # noqa: F403
    from bleepstore_testing.kits.notifications import BODIES as BODIES
    from bleepstore_testing.kits.notifications import PARALLEL as PARALLEL

forward(__name__, "bleepstore_testing.kits.notifications")
