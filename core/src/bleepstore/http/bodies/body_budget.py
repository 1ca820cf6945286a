"""Limits the memory that the request bodies of a process use together.

A *document*, such as the XML of a request, is in memory until its request is answered. Without a limit, many
clients could fill the memory by sending only the beginning of a document. If the limit is reached, the next
request that needs memory gets 503 SlowDown, and SDKs repeat it. Unsigned requests together get a quarter of
the memory, so that they cannot block signed ones. Some spare memory is only for accounts that use little, so
that no account can block the others.

An *object* is stored piece by piece. If the pieces of all objects reach their limit, all uploads continue
with small pieces, and a connection is read only after its previous piece is stored. So no upload fails, and
none waits for another client.
"""

from __future__ import annotations

from bleepstore.errors import S3Error

MAX_DOCUMENTS = 12
"""The memory for documents, in documents of maximum size."""
SPARE_DOCUMENTS = 2
"""Further memory for accounts whose documents together have at most the maximum size of one."""
UNSIGNED_SHARE = 4
"""Unsigned requests together can use this fraction (1/4) of the memory for documents."""
MAX_PIECES = 64 * 1024 * 1024
"""If the pieces of all objects use this many bytes, new pieces are small."""
SMALL_PIECE = 64 * 1024
"""A small piece is stored when it has at least this many bytes. One read can add more."""


class BodyBudget:
    """Counts the memory for request bodies of one process."""

    __slots__ = ("_by_account", "_largest", "held", "limit", "max_pieces", "pieces")

    def __init__(self, largest: int) -> None:
        """Create a budget for documents of at most ``largest`` bytes each."""
        self.limit = largest * MAX_DOCUMENTS
        self.max_pieces = MAX_PIECES
        self.pieces = 0
        """Number of bytes of objects that are received, or reserved, but not stored yet."""
        self.held = 0
        """Number of bytes of documents in memory."""
        self._by_account: dict[str, int] = {}
        self._largest = largest

    @property
    def scarce(self) -> bool:
        """Whether new pieces must be small."""
        return self.pieces >= self.max_pieces

    @property
    def ample(self) -> bool:
        """Whether a body may be received as one large piece.

        Its memory is reserved before it is received. Without this check, a few slow clients could make memory
        scarce for all.
        """
        return self.pieces < self.max_pieces // 2

    def take(self, size: int, account: str) -> None:
        """Add received bytes of a document. ``account``: its canonical id, or ``""`` without a signature.

        If they exceed the limit, raises S3Error SlowDown and adds none.
        """
        own = self._by_account.get(account, 0) + size
        spare = SPARE_DOCUMENTS * self._largest if own <= self._largest else 0
        if self.held + size > self.limit + spare or (not account and own > self.limit // UNSIGNED_SHARE):
            raise S3Error("SlowDown")
        self.held += size
        self._by_account[account] = own

    def give_back(self, size: int, account: str) -> None:
        """Subtract bytes of a document that are no longer in memory."""
        self.held -= size
        if own := self._by_account.pop(account, 0) - size:
            self._by_account[account] = own
