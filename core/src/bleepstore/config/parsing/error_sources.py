"""Finds the setting that an error message is about, to add its file and line or its variable.

Plugins and the checks at the start have the values of settings, but not their sources. Their messages begin
with the name of a setting or section, or with a configured path. Only an error imports this module.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, get_args

from bleepstore.config.parsing.file import KeyPath
from bleepstore.config.parsing.setting_values import COMMAND_LINE, Place, RawValue, convert, entry_in, quotes
from bleepstore.settings import ConfigError

_NAME = r"[a-z_]\w*(?:\.[\w-]+|\[\d+\])*"


def with_source(text: str, raw: Mapping[KeyPath, RawValue], kinds: Mapping[KeyPath, Any]) -> str:
    """The message after the source of its setting; unchanged if that is not configured.

    ``raw``: the configured values. ``kinds``: the types of all settings.
    """
    given = {at: one for at, one in raw.items() if one.place.source(at) != COMMAND_LINE}
    first = re.match(rf"({_NAME})(?:: | (?=[a-z]))", text)
    at = _key_path(first[1]) if first else ()
    if first and any(known[: len(at)] == at[: len(known)] for known in kinds):
        if any(at[: len(one)] == one for one in raw.keys() - given.keys()):
            return text
        # A single word can also be a file, or the beginning of a sentence.
        is_name = at[1:] or (at in kinds and first[0].endswith(": "))
        for place in (_places if is_name else _quoted)(text.removeprefix(first[1]), at, given):
            return f"{place.source(place.at)}: {text}"
    # The sections of several backends can name the same bucket or folder.
    used = {at: one for at, one in given.items() if not _is_of_other_backend(at, raw)}
    subjects = {subject: one for subject, one in _subjects(used, kinds) if _is_about(text, subject)}
    return f"{subjects[max(subjects, key=len)].place}: {text}" if subjects else text


def _is_of_other_backend(at: KeyPath, raw: Mapping[KeyPath, RawValue]) -> bool:
    selected = raw.get(("storage", "backend"))
    is_in_backend_section = at[0] == "storage" and len(at) > 2
    return is_in_backend_section and selected is not None and at[1] != selected.value


def _key_path(name: str) -> KeyPath:
    return tuple(name.replace("[", ".[").split("."))


def _quoted(text: str, at: KeyPath, given: Mapping[KeyPath, RawValue]) -> Iterator[Place]:
    """The places of the values in a section that a message quotes."""
    for path, one in given.items():
        if path[: len(at)] == at and (
            (place := entry_in(one, text)) is not one.place or quotes(text, one.value)
        ):
            yield place


def _places(text: str, at: KeyPath, given: Mapping[KeyPath, RawValue]) -> Iterator[Place]:
    """The places for the message after the name ``at``. The first one is the most exact."""
    yield from _quoted(text, at, given)
    yield from (Place(at, one.place.source) for path, one in given.items() if at[: len(path)] == path)
    for name in map(_key_path, re.findall(_NAME, text)):
        yield from (given[path].place for path in (name, (*at, *name)) if path[1:] and path in given)
    # A setting that is missing belongs into the nearest section of the file.
    for length in range(len(at), 0, -1):
        for path, one in given.items():
            if path[:length] == at[:length] and (length == len(at) or one.place.folder is not None):
                yield Place(at[:length], one.place.source)


def _subjects(
    given: Mapping[KeyPath, RawValue], kinds: Mapping[KeyPath, Any]
) -> Iterator[tuple[str, RawValue]]:
    """The patterns with which a message about a value can begin: a path, or ``bucket NAME`` of a gateway."""
    for at, one in given.items():
        if isinstance(one.value, str) and Path in (kinds.get(at), *get_args(kinds.get(at))):
            with suppress(ConfigError):
                path = re.escape(str(convert(one.value, Path, one.place)))
                yield path + r"(?:-\w+)?" * (at[0] == "metadata"), one  # a database has files next to it
        elif at[0] == "storage" and at[2:] in (("bucket",), ("container",)):
            # Without the colon, it is a backup target or a bucket of the store.
            yield re.escape(f"{at[2]} {one.value}") + "(?=:)", one


def _is_about(text: str, subject: str) -> bool:
    """The text of an OSError has its file at the end, in quotes. A missing folder is in the remedy."""
    return re.search(rf"(?:^|\[Errno \d+\] [^:]*: '|`mkdir -p '?){subject}[:/ ']", text) is not None
