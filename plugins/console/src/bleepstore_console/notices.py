"""The short message after an action. The next page of the session shows it once.

Scripts show the same messages with ``static/notices.js``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

NOTICE = "notice"
"""Name of the session's note with a :class:`Notice`."""
MAX_TEXT = 2000
"""Characters."""


class Undo(NamedTuple):
    """The form that an Undo button posts."""

    path: str
    fields: Mapping[str, str]


class Notice(NamedTuple):
    text: str
    undo: Undo | None = None
