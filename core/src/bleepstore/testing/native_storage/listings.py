"""The public name of ``bleepstore_testing.kits.native_storage.listings``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.kits.native_storage.listings import *  # noqa: F403

forward(__name__, "bleepstore_testing.kits.native_storage.listings")
