"""Searches for a text on which a regular expression is slow.

Such a text leads to a repetition of the pattern, repeats a piece that the pattern can read in several ways or
from many starts, and then fails. So the search writes *examples*, which the pattern would match, and repeats
their pieces. It finds the usual mistakes, and proves nothing.
"""

from __future__ import annotations

import gc
import re
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from re import _compiler, _parser  # type: ignore[attr-defined]
from typing import Any, NamedTuple

SHORT = 600
LONG = 30_000
"""All texts are tried at the short length, and the slowest of them at the long one."""
MAX_COST = 10
"""A pattern may cost this many times as much as one that matches at each character."""
_NEGLIGIBLE = 0.005
_TIMEOUT = 0.3
_ALPHABET = 'a0 A/.-\n"\\é'
_ENDS = ("", "\n\0(\n")
_MAX_PIECE = 3


class Text(NamedTuple):
    start: str
    repeated: str
    end: str

    def of_length(self, length: int) -> str:
        return self.start + self.repeated * (length // len(self.repeated)) + self.end


def processor_seconds(function: Callable[[Any], object], text: str | bytes) -> float:
    """The time of one call. It is interrupted after a timeout, because it could take years."""
    # Collecting the garbage of earlier tests can take longer than the timeout.
    gc.disable()
    try:
        started = time.thread_time()
        with suppress(TimeoutError):
            signal.setitimer(signal.ITIMER_VIRTUAL, _TIMEOUT)
            try:
                function(text)
            finally:
                signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        return time.thread_time() - started
    finally:
        gc.enable()


def interrupt(*_: object) -> None:
    """The handler of SIGVTALRM that :func:`processor_seconds` needs."""
    raise TimeoutError


def is_slow(function: Callable[[Any], object], text: str | bytes) -> bool:
    """Whether each of three calls is too slow. The limit is measured, so it fits a busy machine."""
    for _ in range(3):
        seconds = processor_seconds(function, text)
        if seconds < _NEGLIGIBLE:
            return False
        if seconds < MAX_COST * processor_seconds(re.compile(".").findall, "a" * len(text)):
            return False
    return True


def slow_text(pattern: re.Pattern[Any], method: str) -> Text | None:
    """A text on which a method of the pattern is slow, if one is found."""
    function = getattr(pattern, method if method in ("match", "fullmatch", "search") else "findall")

    def written(text: Text, length: int) -> str | bytes:
        characters = text.of_length(length)
        return characters.encode("latin-1") if isinstance(pattern.pattern, bytes) else characters

    seconds = {}
    for text in dict.fromkeys(_texts(pattern)):
        seconds[text] = processor_seconds(function, written(text, SHORT))
        if seconds[text] > _TIMEOUT / 10 and is_slow(function, written(text, LONG)):
            return text
    slowest = sorted(seconds, key=seconds.__getitem__, reverse=True)[:5]
    return next((text for text in slowest if is_slow(function, written(text, LONG))), None)


def _texts(pattern: re.Pattern[Any]) -> Iterator[Text]:
    for example in _Examples(pattern).all():
        for first in range(len(example)):
            start = "".join(example[:first])
            # A search begins again at each position, so all beginnings of an example are repeated.
            longest = _MAX_PIECE if first else len(example)
            for count in range(1, longest + 1):
                repeated = "".join(example[first : first + count])
                yield from (Text(start, repeated, end) for end in _ENDS)


class _Examples:
    """An example is a list of pieces: literal words, and one character for each class of characters."""

    def __init__(self, pattern: re.Pattern[Any]) -> None:
        self._tree = _parser.parse(pattern.pattern, pattern.flags)
        self._classes: dict[str, list[str]] = {}
        self._literals: set[str] = set()
        self._has_repetition = False

    def all(self) -> Iterator[list[str]]:
        self._of_sequence(self._tree, "a")  # collects the literals
        if self._has_repetition:
            # Classes overlap if they share a character, so each character is preferred once.
            for preferred in sorted({*_ALPHABET, *self._literals}):
                yield from self._of_sequence(self._tree, preferred)

    def _of_sequence(self, nodes: Any, preferred: str) -> list[list[str]]:
        """The usual example, and one for each alternative of each node."""
        choices: list[list[list[str]]] = []
        is_in_word = False
        for kind, value in nodes:
            if kind.name == "LITERAL" and is_in_word:
                choices[-1][0][0] += chr(value)
            else:
                choices.append(self._of_node(kind, value, preferred))
            is_in_word = kind.name == "LITERAL"
        examples: list[list[str]] = [[]]
        for usual, *others in choices:
            alternatives = [examples[0] + other for other in others]
            examples = [example + usual for example in examples] + alternatives
        return examples

    def _of_node(self, kind: Any, value: Any, preferred: str) -> list[list[str]]:
        match kind.name:
            case "LITERAL":
                self._literals.add(chr(value))
                return [[chr(value)]]
            case "IN" | "ANY" | "NOT_LITERAL":
                members = self._members((kind, value))
                return [[preferred] if preferred in members else members[:1]]
            case "BRANCH":
                return [example for branch in value[1] for example in self._of_sequence(branch, preferred)]
            case "SUBPATTERN":
                return self._of_sequence(value[-1], preferred)
            case "ATOMIC_GROUP":
                return self._of_sequence(value, preferred)
            case "ASSERT":
                return [*self._of_sequence(value[-1], preferred), []]
            case "ASSERT_NOT":
                return [[], *self._of_sequence(value[-1], preferred)]
            case "MAX_REPEAT" | "MIN_REPEAT" | "POSSESSIVE_REPEAT":
                least, most, body = value
                self._has_repetition |= most > 1
                examples = self._of_sequence(body, preferred)
                if least > 1:
                    return [["".join(example) * least] for example in examples if example] or [[]]
                return examples if least else [*examples, []]
        return [[]]  # anchors and references

    def _members(self, node: Any) -> list[str]:
        if repr(node) not in self._classes:
            pattern = _compiler.compile(_parser.SubPattern(self._tree.state, [node]))
            candidates = [*_ALPHABET, *map(chr, range(256))]
            self._classes[repr(node)] = list(filter(pattern.match, candidates))
        return self._classes[repr(node)]
