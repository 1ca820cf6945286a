"""The public name of ``bleepstore_testing.mock.s3_mock``."""

from typing import TYPE_CHECKING

from bleepstore.old_names.forwarding import forward

if TYPE_CHECKING:
    from bleepstore_testing.mock.s3_mock import *  # noqa: F403

forward(__name__, "bleepstore_testing.mock.s3_mock")
