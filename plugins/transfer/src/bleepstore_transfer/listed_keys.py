"""The keys that one pass has found at the source. If there are many, they are in a temporary file."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping

from bleepstore_transfer.import_sources import Item


class ListedKeys:
    def __init__(self) -> None:
        self._db = sqlite3.connect("")
        self._db.execute(
            "CREATE TABLE listed (bucket, key, token, PRIMARY KEY (bucket, key, token)) WITHOUT ROWID"
        )
        self._db.execute("CREATE TABLE settled (bucket, key, token, PRIMARY KEY (bucket, key)) WITHOUT ROWID")

    def settle(self, bucket: str, tokens: Mapping[str, str]) -> None:
        """Note the keys for which the pass has nothing to do if the source lists them with these tokens."""
        self._db.executemany(
            "REPLACE INTO settled VALUES (?, ?, ?)", ((bucket, *one) for one in tokens.items())
        )

    def is_settled(self, item: Item) -> bool:
        query = "SELECT 1 FROM settled WHERE bucket = ? AND key = ? AND token = ?"
        return self._db.execute(query, (item.bucket, item.key, item.token)).fetchone() is not None

    def add(self, item: Item) -> bool:
        """Returns ``False`` if the listing has repeated the item."""
        query = "INSERT OR IGNORE INTO listed VALUES (?, ?, ?)"
        return self._db.execute(query, (item.bucket, item.key, item.token)).rowcount == 1

    def remove(self, bucket: str, key: str) -> None:
        self._db.execute("DELETE FROM listed WHERE bucket = ? AND key = ?", (bucket, key))

    def has(self, bucket: str, key: str) -> bool:
        query = "SELECT 1 FROM listed WHERE bucket = ? AND key = ?"
        return self._db.execute(query, (bucket, key)).fetchone() is not None

    def has_any(self, bucket: str) -> bool:
        return self._db.execute("SELECT 1 FROM listed WHERE bucket = ?", (bucket,)).fetchone() is not None

    def close(self) -> None:
        self._db.close()
