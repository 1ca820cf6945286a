"""The accounts of a server in tests."""

from dataclasses import dataclass


@dataclass
class Account:
    """A key pair of the server."""

    access_key: str
    secret_key: str


FIRST = Account("bleepstore", "bleepstore-secret")
SECOND = Account("bleepstore-alt", "bleepstore-alt-secret")
THIRD = Account("bleepstore-third", "bleepstore-third-secret")
"""The first account administers the server. The two others have no rights over each other, as on AWS."""
