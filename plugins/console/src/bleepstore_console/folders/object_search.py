"""Searches of the server: by words of the names in a bucket, and for the newest or biggest objects.

The server answers each call after a fraction of a second with the next part of the result.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import urlencode

from bleepstore.client import Client

SHOWN = 200
"""Maximum number of objects on a page."""
ORDERS = ("newest", "biggest")


class Found(NamedTuple):
    """An object in the result."""

    key: str
    size: int
    modified: datetime
    rank: int
    """Objects with higher ranks come first. 0 in the order of names."""

    @property
    def folder(self) -> str:
        """The prefix of the folder that contains the object."""
        return self.key[: self.key.rfind("/") + 1]


@dataclass(frozen=True)
class Search:
    """A search as it is in the query of a URL."""

    bucket: str
    folder: str = ""
    """The folder from which the person searches."""
    only: bool = False
    """Search only in this folder, and not in the whole bucket."""
    text: str = ""
    by: str = ""
    """One of :data:`ORDERS`, or by name."""
    root: str = ""
    """The folder that stands for the whole bucket, if the person may not list that. It is not in the URL."""

    @classmethod
    def of(cls, bucket: str, query: Mapping[str, str]) -> Search:
        by = query.get("by", "")
        return cls(
            bucket=bucket,
            folder=query.get("folder", ""),
            only="only" in query,
            text=query.get("text", ""),
            by=by if by in ORDERS else "",
        )

    def query(self, **changes: str | None) -> str:
        """The query of a URL with this search and some changes."""
        given = {"text": self.text, "folder": self.folder, "only": "1" if self.only else "", "by": self.by}
        return urlencode({name: value for name, value in {**given, **changes}.items() if value})

    async def part(self, client: Client, after: str) -> tuple[list[Found], str | None]:
        """The next part of the result, and the key after which the search continues."""
        path = ("buckets", self.bucket, "sorted" if self.by else "find")
        query: dict[str, Any] = {
            "prefix": self.folder if self.only else self.root,
            "after": after,
            "limit": SHOWN,
        }
        query |= {"by": self.by} if self.by else {}
        reply = await client.admin("GET", *path, words=self.text, **query)
        return [self._found(each) for each in reply["objects"]], reply["after"]

    async def parts(self, client: Client, after: str, seconds: float) -> tuple[list[Found], str | None]:
        """The parts that come within some seconds, joined to at most :data:`SHOWN` objects."""
        found = list[Found]()
        end = monotonic() + seconds
        while True:
            part, following = await self.part(client, after)
            found += part
            if self.by:
                found = sorted(found, key=lambda each: -each.rank)[:SHOWN]
            elif len(found) > SHOWN:
                return found[:SHOWN], found[SHOWN - 1].key
            if following is None or monotonic() >= end:
                return found, following
            after = following

    def _found(self, entry: Mapping[str, Any]) -> Found:
        modified = datetime.fromisoformat(entry["modified"])
        ranks = {"newest": int(modified.timestamp()), "biggest": entry["size"]}
        return Found(entry["key"], entry["size"], modified, ranks.get(self.by, 0))
