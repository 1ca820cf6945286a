"""The text of a cause."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import NamedTuple

from bleepstore.exchange import Exchange
from bleepstore.monitoring.client_text import BACKTICK
from bleepstore.monitoring.printed_commands import PROGRAM, PrintedCommands
from bleepstore.terminal import printable

from bleepstore_admin.request_log.link_secrets import redacted
from bleepstore_admin.tracing.details import shortened

MAX_CAUSE = 1000
"""Maximum characters of a cause."""
MAX_QUOTE = 200
"""Maximum characters of a client's text in a cause."""
MAX_LISTED = 5


class Cause(NamedTuple):
    """Why a request was refused, and the remedy. Both texts are empty if nothing is known."""

    text: str
    without_metadata: str
    """The text for readers who may not see details. It has no values of metadata and tags."""

    @staticmethod
    def of(text: str, without_metadata: str | None = None) -> Cause:
        return Cause(shortened(text, MAX_CAUSE), shortened(without_metadata or text, MAX_CAUSE))


def plain(text: str, length: int = MAX_QUOTE) -> str:
    """A client's text that has no secret, and cannot end a quotation or the line."""
    return shortened(printable(redacted(text)), length).replace("`", BACKTICK)


def quoted(text: str, length: int = MAX_QUOTE) -> str:
    """A client's text in backticks."""
    return f"`{plain(text, length)}`"


def listed(texts: Sequence[str]) -> str:
    """The first texts in backticks, and the number of the others."""
    more = f" and {len(texts) - MAX_LISTED} more" if len(texts) > MAX_LISTED else ""
    return ", ".join(quoted(text, 64) for text in texts[:MAX_LISTED]) + more


def command(x: Exchange, *words: str) -> str:
    """A command for this server, in backticks. It is empty if a word cannot be shown as it is."""
    if any(plain(word) != word for word in words):
        return ""
    return PrintedCommands.of(x.services.settings).complete(f"`{PROGRAM} {shlex.join(words)}`")


def joined(*sentences: str) -> str:
    """The sentences that fit into a cause. None is cut, because a part of a command must not be run."""
    text = ""
    for sentence in filter(None, sentences):
        if len(longer := f"{text} {sentence}".lstrip()) <= MAX_CAUSE:
            text = longer
    return text
