"""The objects and folders that a visitor has selected on a page."""

from __future__ import annotations

from typing import NamedTuple
from urllib.parse import parse_qsl

from bleepstore_console.rendering import address
from bleepstore_console.visitor import Visitor

MAX_CHOSEN = 100_000
"""Objects that are selected or deleted at once."""


class Selection(NamedTuple):
    bucket: str
    keys: list[str]
    folders: list[str]
    prefix: str
    after: str
    search: str | None
    """The query of the search whose results were selected."""
    asks_first: bool
    """Whether the page wants a question before it deletes folders, or objects that cannot be restored."""
    expects_versioning: bool
    """Whether the visitor has answered a question that said that the bucket keeps deleted objects."""

    @classmethod
    async def of(cls, visitor: Visitor) -> Selection:
        """Read the posted form. Raises ClientError if it is too large."""
        form = await visitor.large_form(MAX_CHOSEN)
        return cls(
            bucket=visitor.bucket,
            keys=[str(key) for key in form.getlist("key")],
            folders=[str(folder) for folder in form.getlist("folder") if folder],
            prefix=str(form.get("prefix", "")),
            after=str(form.get("after", "")),
            search=str(form["search"]) if "search" in form else None,
            asks_first="ask" in form,
            expects_versioning=form.get("versioning") == "Enabled",
        )

    @property
    def names(self) -> list[str]:
        return self.folders + self.keys

    @property
    def origin(self) -> str:
        """The address of the page with the selection."""
        if self.search is None:
            return address(f"/buckets/{self.bucket}", prefix=self.prefix, after=self.after)
        return address(f"/buckets/{self.bucket}/search", **dict(parse_qsl(self.search)))
