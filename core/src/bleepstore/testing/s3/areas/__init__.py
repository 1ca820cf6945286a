"""The public name of ``bleepstore_testing.kits.s3.areas``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.s3.areas import *  # noqa: F403

mirror(__name__, "bleepstore_testing.kits.s3.areas")
