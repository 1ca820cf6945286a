"""The present value of a setting in words. The summary and the tab of the setting show the same one."""

from __future__ import annotations

from collections.abc import Awaitable, Sequence
from typing import Literal, NamedTuple, TypeVar

from bleepstore.client import ClientError

from bleepstore_console.client_calls import SIGNED_OUT

MAX_LINES = 3
T = TypeVar("T")


class PresentValue(NamedTuple):
    kind: Literal["on", "off", "unknown", "unavailable", "public"]
    text: str
    """A few words."""
    notes: Sequence[str] = ()
    """Sentences about the effect of the setting, and its limits."""
    warnings: Sequence[str] = ()
    """Sentences that say why the setting does less than it seems to."""
    entries: Sequence[str] = ()
    """A line for each rule. Only the summary shows them, because a tab has its own list."""
    is_refused: bool = False
    """Whether the visitor may not read the setting. The summary says this once for all rows."""


async def or_unknown(read: Awaitable[T]) -> T | None:
    """The result of a read, or ``None`` if it is refused or fails. Never show ``None`` as off."""
    try:
        return await read
    except ClientError as error:
        if error.code in SIGNED_OUT:
            raise
        return None


def first_lines(lines: Sequence[str]) -> list[str]:
    """The beginning of a list, and a line that counts the rest."""
    if len(lines) <= MAX_LINES + 1:
        return list(lines)
    return [*lines[:MAX_LINES], f"And {len(lines) - MAX_LINES:,} more."]
