"""Durations in words, such as ``3 days 4 hours``. The command line and the server write ``3 d 4 h``."""

from __future__ import annotations

import re

from bleepstore.terminal import format_duration

UNITS = {"d": "day", "h": "hour", "min": "minute", "s": "second"}
AMOUNT = r"(\d+(?:\.\d+)?) (d|h|min|s)"
IN_SENTENCE = re.compile(
    r"(?<!\S)(?:about|after|every|for|in|is|than|within)"
    rf"(?: {AMOUNT})+"
    r"(?=[.,:;)]*(?:\s|$))"
)
"""A duration follows one of these words. This keeps names such as ``models/3 d.stl`` from matching."""


def duration(seconds: float) -> str:
    """Format seconds in their two largest units."""
    return _with_full_units(format_duration(seconds))


def interval(seconds: float) -> str:
    """Format the time after "every" or "per": ``hour``, ``15 minutes``."""
    text = duration(seconds)
    unit = text.removeprefix("1 ")
    return unit if unit in UNITS.values() else text


def spell_out_durations(text: str, subject: str = "") -> str:
    """Write out the units in a sentence of the server. ``subject`` is a name in it that must not change."""

    def replace(match: re.Match[str]) -> str:
        return match[0] if match[0] in subject else _with_full_units(match[0])

    return IN_SENTENCE.sub(replace, text)


def _with_full_units(text: str) -> str:
    def replace(match: re.Match[str]) -> str:
        number, unit = match.groups()
        ending = "" if number == "1" else "s"
        return f"{number} {UNITS[unit]}{ending}"

    return re.sub(AMOUNT, replace, text)
