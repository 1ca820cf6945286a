"""Collects the errors of a configuration, so that ``config check`` can report all of them.

A value with an error is *failed*: it is left out, and the rest is read without it. An error that could follow
from a failed value is not reported. All other commands use :data:`STRICT`, which raises the first error, so
they never see a partly read configuration.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from bleepstore.config.parsing.file import KeyPath
from bleepstore.settings import ConfigError
from bleepstore.terminal import CommandFailed


class AlreadyReported(ConfigError):
    """A value must be left out because of an error elsewhere. It has no lines."""


class Mistakes:
    """The errors that were found, and the paths of the values that they affect."""

    def __init__(self, *, collects: bool = True) -> None:
        self.collects = collects
        self.lines: list[str] = []
        self._failed: set[KeyPath] = set()
        self._doubted: set[KeyPath] = set()
        self._kept: dict[KeyPath, list[str]] = {}

    def add(self, at: KeyPath | None, error: CommandFailed, *causes: KeyPath) -> None:
        """Record an error, and fail the value ``at``. ``causes``: values whose errors can explain it."""
        if not self.collects:
            raise error
        is_repeated = at is not None and self.has_failed(at)
        if not is_repeated and not self.affect(*causes):
            self.lines += error.lines
        if at is not None:
            self._failed.add(at)

    @contextmanager
    def recording(self, at: KeyPath | None = None, *causes: KeyPath) -> Iterator[None]:
        """:meth:`add` the error of the block."""
        try:
            yield
        except CommandFailed as error:
            self.add(at, error, *causes)

    @contextmanager
    def rewriting(self, change: Callable[[str], str]) -> Iterator[None]:
        """Change each line that the block records or raises."""
        start = len(self.lines)
        try:
            yield
        except ConfigError as error:
            raise ConfigError(*map(change, error.lines)) from None
        finally:
            self.lines[start:] = map(change, self.lines[start:])

    def doubt(self, paths: Iterable[KeyPath]) -> None:
        """Note the settings that an unknown key may have meant. Their absence is not another error."""
        if self.collects:
            self._doubted.update(paths)

    def has_failed(self, at: KeyPath) -> bool:
        """Whether a value, or a section or list around it, has failed."""
        return bool(self._failed) and any(at[:length] in self._failed for length in range(len(at) + 1))

    def lie_in(self, at: KeyPath) -> bool:
        """Whether a value inside of this section or list has failed."""
        return any(one[: len(at)] == at for one in self._failed)

    def may_hide(self, at: KeyPath) -> bool:
        """Whether an error can be the reason why a value is absent."""
        return self.has_failed(at) or any(at[: len(one)] == one for one in self._doubted)

    def affect(self, *paths: KeyPath) -> bool:
        """Whether one of these values may be absent or incomplete because of an error."""
        affected = (*self._failed, *self._doubted)
        return any(one[: len(at)] == at[: len(one)] for one in affected for at in paths)

    def keep(self, at: KeyPath, indexes: Iterable[str]) -> None:
        """Note which items of a list were read, such as ``[0]`` and ``[2]``."""
        if self.collects:
            self._kept[at] = list(indexes)

    def as_written(self, at: KeyPath) -> KeyPath:
        """Convert a path in the settings, whose lists lack the failed items, to the path in the source."""
        written: KeyPath = ()
        for name in at:
            kept = self._kept.get(written)
            written += (kept[int(name[1:-1])] if kept and name.startswith("[") else name,)
        return written

    def in_order(self) -> list[str]:
        """Each error once, in the order of the file. Errors without a line are last."""
        return sorted(dict.fromkeys(self.lines), key=_line_number)


STRICT = Mistakes(collects=False)
"""Raises the first error, and so has no state."""


class Reporter:
    """Reports the errors in settings that were read. Its paths are those of the settings."""

    def __init__(self, where: Callable[..., str], mistakes: Mistakes = STRICT) -> None:
        """``where`` returns the source and the name of a setting."""
        self.where = where
        self.mistakes = mistakes

    def __call__(self, at: KeyPath, text: str, *causes: KeyPath) -> None:
        """See :meth:`Mistakes.add`. Raises ConfigError unless the errors are collected."""
        written = self.mistakes.as_written
        error = ConfigError(f"{self.where(*written(at))}: {text}")
        self.mistakes.add(written(at), error, *map(written, causes))


def _line_number(message: str) -> int:
    source = message.partition(": ")[0]
    found = re.search(r":(\d+)(?: \(.*\))?$", source)
    return int(found[1]) if found else sys.maxsize
