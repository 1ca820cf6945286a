"""The public name of ``bleepstore_testing.kits.native_storage``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.native_storage import *  # noqa: F403

    from bleepstore.testing.native_storage import claiming as claiming
    from bleepstore.testing.native_storage import cloud as cloud
    from bleepstore.testing.native_storage import copies as copies
    from bleepstore.testing.native_storage import listings as listings
    from bleepstore.testing.native_storage import multipart as multipart
    from bleepstore.testing.native_storage import names as names
    from bleepstore.testing.native_storage import objects as objects
    from bleepstore.testing.native_storage import publishing as publishing

mirror(__name__, "bleepstore_testing.kits.native_storage")
