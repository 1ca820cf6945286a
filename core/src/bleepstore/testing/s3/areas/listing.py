"""The public name of an area of the S3 kit."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import mirror

if TYPE_CHECKING:
    from bleepstore_testing.kits.s3.areas.listing import *  # noqa: F403

mirror(__name__, "bleepstore_testing.kits.s3.areas.listing")
