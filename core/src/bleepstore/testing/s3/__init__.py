"""The public name of ``bleepstore_testing.kits.s3``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.s3 import *  # noqa: F403

mirror(__name__, "bleepstore_testing.kits.s3")
