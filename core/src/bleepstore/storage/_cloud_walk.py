"""Reads the keys of a served bucket in the order of S3, which compares UTF-8 bytes as Python compares text.

``sync --delete`` deletes objects if a listing is out of order, so each reply of the cloud is checked.

Azure compares UTF-16 code units. It lists the characters above U+FFFF, such as emoji, before those from
U+F900, such as full-width letters. So the walk keeps *spans* of names that it has not read yet, and holds a
name back until no span can have a lower one. MinIO gets a span for each folder level of a start.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import pairwise
from typing import NamedTuple

from bleepstore.storage._cloud_bucket import CloudBucket, Page, is_private
from bleepstore.storage.backend import Unavailable, Unordered
from bleepstore.storage.native import RESERVED, UpstreamObject

MAX_CALLS = 100
FIRST_HIGH = "\uf900"
LAST_HIGH = "\uffee"
"""The first and the last letter that UTF-16 sorts after :data:`FIRST_ASTRAL`. Azure refuses private ones."""
FIRST_ASTRAL = "\U00010000"
LAST_ASTRAL = "\U0010fffd"
AFTER_SLASH = "0"

Found = tuple[str, UpstreamObject | None]
"""A key and its object, or a common prefix and ``None``."""


class _Span(NamedTuple):
    """Names in the order of the cloud. No name in it is lower than ``start`` in the order of S3."""

    start: str
    end: str | None = None
    marker: str | None = None
    """The cloud's own position, if the span continues a page."""
    prefix: str = ""
    """A prefix that is longer than the listing's."""


def common_prefix(key: str, prefix: str, delimiter: str) -> str | None:
    at = key.find(delimiter, len(prefix)) if delimiter and key.startswith(prefix) else -1
    return None if at < 0 else key[: at + len(delimiter)]


class CloudWalk:
    """The keys and common prefixes after ``after``. It skips the whole common prefix of ``after``."""

    def __init__(self, cloud: CloudBucket, prefix: str, delimiter: str, after: str) -> None:
        self._cloud = cloud
        self._prefix = prefix
        self._delimiter = delimiter
        self._after = after
        self.truncated_replies = 0
        self._held: dict[str, UpstreamObject | None] = {}
        self._spans = self._first_spans()

    @property
    def is_done(self) -> bool:
        return not self._spans

    async def read(self, size: int) -> list[Found]:
        """Ask the cloud for ``size`` names. Returns those that are next, maybe none. Raises StorageFault."""
        if self.truncated_replies >= MAX_CALLS:
            raise Unavailable(f"{self._cloud.place}: {MAX_CALLS} list requests found no object to serve")
        span = self._spans.pop(0)
        start = span.start if span.marker else self._cloud.accepted_start(span.start)
        prefix = span.prefix or self._prefix
        page = await self._cloud.read_page(
            prefix, "" if span.marker else start, span.marker, size, by_folder=self._delimiter == "/"
        )
        self._check_order(start, [key for key, _ in page.objects])
        # Some services repeat the folder that contains the start.
        self._check_order(start, [folder for folder in page.folders if not start.startswith(folder)])
        if page.marker is not None and len(page.objects) >= size:
            # Some services count only the objects, and add folders that are beyond the page.
            page = page._replace(folders=[one for one in page.folders if one < page.objects[-1][0]])
        self._hold(page)

        last = max([start, *page.folders, *(key for key, _ in page.objects)], key=self._cloud.order)
        if page.marker is not None:
            self.truncated_replies += 1
            if self._is_before(last, span.end):
                self._spans += self._rest(_Span(last, span.end, page.marker, prefix), has_names=last != start)
        self._spans.sort(key=lambda other: other.start)
        return self._release()

    def _check_order(self, start: str, names: Iterable[str]) -> None:
        orders = map(self._cloud.order, (start, *names))
        if any(earlier > later for earlier, later in pairwise(orders)):
            raise Unordered

    def _hold(self, page: Page) -> None:
        served = [(key, found) for key, found in page.objects if found is not None]
        folders = [(folder, None) for folder in page.folders if self._cloud.may_have_keys(folder)]
        for key, found in (*served, *folders):
            group = common_prefix(key, self._prefix, self._delimiter)
            if key.startswith(self._prefix) and (group or key) > self._after:
                self._held[group or key] = None if group else found

    def _release(self) -> list[Found]:
        names = sorted(name for name in self._held if self.is_done or name <= self._spans[0].start)
        if names:
            self._after = names[-1]
        return [(name, self._held.pop(name)) for name in names]

    # --- spans --------------------------------------------------------------------------------------------

    def _first_spans(self) -> list[_Span]:
        after = self._after
        if not after.startswith(self._prefix):
            return [_Span("")] if after < self._prefix else []
        start = self._end_of_group(after) or after
        spans = self._by_folders(self._prefix, start) if self._cloud.needs_plain_starts() else [_Span(start)]
        if self._cloud.sorts_utf16:
            # These names follow `after` in S3, but the cloud has them before it.
            for at in range(len(self._prefix), len(after)):
                if "\ue000" <= after[at] < FIRST_ASTRAL:
                    spans.append(_Span(after[:at] + FIRST_ASTRAL, after[:at] + FIRST_HIGH))
        return sorted(spans, key=lambda span: span.start)

    def _rest(self, first: _Span, *, has_names: bool) -> list[_Span]:
        """The spans that continue a page. ``first`` begins at its last name, and has the cloud's marker."""
        end = first.end
        skip = self._end_of_group(first.start)
        if skip is not None and self._is_before(first.start, skip):
            first = first._replace(start=skip, marker=None)
        if has_names and self._cloud.needs_plain_starts():
            return self._by_folders(first.prefix, first.start)
        if not self._cloud.sorts_utf16:
            return [first]

        spans = []
        for at in range(len(self._prefix), len(first.start)):
            cut = first.start[:at] + FIRST_HIGH
            if first.start[at] >= FIRST_ASTRAL and self._is_before(cut, end):
                is_passed = first.start[:at] + FIRST_ASTRAL <= self._after
                spans.append(_Span(first.start[:at] + LAST_HIGH if is_passed else cut, end))
                end = cut
        return [first._replace(end=end), *spans]

    def _by_folders(self, prefix: str, start: str) -> list[_Span]:
        """The names after ``start``, in spans whose own starts have no slash after their prefix."""
        folders = [start[: at + 1] for at in range(len(prefix), len(start)) if start[at] == "/"]
        spans = []
        for parent, folder in pairwise((prefix, *folders)):
            successor = folder[:-1] + AFTER_SLASH
            # A listing omits its start, so a span of its own asks for that name.
            spans.append(_Span(folder + LAST_ASTRAL, successor, prefix=successor))
            spans.append(_Span(successor, prefix=parent))
        if not (folders and self._delimiter == "/"):  # that delimiter has grouped the rest of the folder
            spans.append(_Span(start, prefix=folders[-1] if folders else prefix))
        return spans

    def _end_of_group(self, key: str) -> str | None:
        """Where to continue if the listing needs no other key of the group that ``key`` is in."""
        if self._delimiter == "/":
            return None  # the cloud groups these itself
        group = f"{RESERVED}/" if is_private(key) else common_prefix(key, self._prefix, self._delimiter)
        if group is None:
            return None
        return self._cloud.accepted_start(group + (LAST_HIGH if self._cloud.sorts_utf16 else LAST_ASTRAL))

    def _is_before(self, name: str, other: str | None) -> bool:
        return other is None or self._cloud.order(name) < self._cloud.order(other)
