"""The error of a gateway for a new bucket that would hide objects. Local stores import it too."""

from bleepstore.storage import Unsupported


class FolderInUse(Unsupported):
    """The cloud already has objects below the name of a new bucket."""
