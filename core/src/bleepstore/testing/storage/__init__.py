"""The public name of ``bleepstore_testing.kits.storage``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.storage import *  # noqa: F403

    from bleepstore.testing.storage import all_layouts as all_layouts
    from bleepstore.testing.storage import opaque_layout as opaque_layout
    from bleepstore.testing.storage import reading as reading

mirror(__name__, "bleepstore_testing.kits.storage")
