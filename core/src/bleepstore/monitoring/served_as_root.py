"""The warning for a server that serves a folder as root. It is not a problem, and sends no alert."""

from __future__ import annotations

from bleepstore.interprocess import system

ROOT_WARNING = (
    "The server runs as root, so file owners and modes protect nothing: clients can read every user's files "
    "in the buckets, such as .ssh/id_ed25519, and replace them unless the folder is read-only. Run the "
    "server as a user who can access only the files to serve, and give that user the data directory and the "
    "key file."
)


def root_warning() -> dict[str, str]:
    """The member ``warning`` of a folder in the admin API. Empty for another user."""
    return {"warning": ROOT_WARNING} if system.is_root() else {}
