"""The public name of ``bleepstore_testing.kits.storage.all_layouts``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.kits.storage.all_layouts import *  # noqa: F403

forward(__name__, "bleepstore_testing.kits.storage.all_layouts")
