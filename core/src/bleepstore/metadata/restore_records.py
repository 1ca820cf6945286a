"""What a store for tests knows about the restores of archived versions."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore import _time_units

HAS_RESTORES = "restores"
"""Name of an empty document of each bucket that ever had a restore."""
DAY = _time_units.DAY


class Restore(NamedTuple):
    """The temporary copy of an archived version."""

    ready: int
    """When it is finished, or when its period was last changed, in milliseconds since 1970."""
    days: int

    @property
    def expiry(self) -> int:
        """The first midnight UTC after its days.

        https://docs.aws.amazon.com/AmazonS3/latest/userguide/archived-objects.html
        """
        return (self.ready // DAY + self.days + 1) * DAY
