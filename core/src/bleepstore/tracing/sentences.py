"""The text of a cause."""

from __future__ import annotations

from typing import NamedTuple

from bleepstore.monitoring.client_text import BACKTICK
from bleepstore.terminal import printable
from bleepstore.tracing.details import scrubbed, shortened

MAX_CAUSE, MAX_QUOTE = 1000, 200
"""Characters of a cause, and of a client's text in it."""


class Cause(NamedTuple):
    """Why a request was refused, and the remedy. Both texts are empty if nothing is known."""

    text: str
    without_metadata: str
    """The same for readers who may not see details: it has no values of metadata and tags."""

    @staticmethod
    def of(text: str, without_metadata: str | None = None) -> Cause:
        return Cause(shortened(text, MAX_CAUSE), shortened(without_metadata or text, MAX_CAUSE))


def quoted(text: str) -> str:
    """A client's text in backticks. It has no secret, and cannot end the quotation or the line."""
    return f"`{shortened(printable(scrubbed(text)), MAX_QUOTE).replace('`', BACKTICK)}`"
