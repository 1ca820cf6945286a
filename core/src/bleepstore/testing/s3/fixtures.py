"""The public name of ``bleepstore_testing.kits.s3.fixtures``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.kits.s3.fixtures import *  # noqa: F403
    from bleepstore_testing.kits.s3.fixtures import LEDGER as LEDGER
    from bleepstore_testing.kits.s3.fixtures import NO_SECOND as NO_SECOND
    from bleepstore_testing.kits.s3.fixtures import TARGET as TARGET
    from bleepstore_testing.kits.s3.fixtures import Client as Client
    from bleepstore_testing.kits.s3.fixtures import MakeBucket as MakeBucket

forward(__name__, "bleepstore_testing.kits.s3.fixtures")
