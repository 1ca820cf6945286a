"""Tells the operator how to exclude files of a served folder, with patterns that can be copied."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Sequence
from unicodedata import normalize

from bleepstore.storage.file_names import OURS

MAX_CHARACTERS = 1500
"""Longer advice leaves out names, because the remedy of a problem would be cut."""
MACOS_PRIVACY = "macOS protects some folders unless the terminal has Full Disk Access in System Settings"


def pattern_for(name: str) -> str:
    """The entry of ``storage.files.exclude`` for one name. It has no markup and no control characters."""
    # Brackets make a character literal. Besides wildcards, this is needed for a variable in a configuration
    # file, a mention in an alert, and repeated spaces in the console.
    pattern = re.sub(r"[*?\[@<]|\$(?=\{)|(?<= ) ", r"[\g<0>]", normalize("NFC", name))
    if pattern.startswith("!"):  # it would lift a name
        pattern = r"[\!]" + pattern[1:]
    # A backtick would end the code in a remedy. This range has only the backtick and its two neighbors.
    pattern = pattern.replace("`", "[_-a]")
    return "".join(character if character.isprintable() else "[! -~]" for character in pattern)


def how_to_exclude(
    paths: Sequence[str], only_bucket: str | None, buckets: Iterable[str] = (), *, total: int = 0
) -> str:
    """A clause that says how to exclude these paths of a scan. It is empty if none can be excluded safely.

    ``total`` is the number of unreadable paths, if the scan has kept only the first ones.
    """
    readable = _readable_names(paths, only_bucket, buckets)
    patterns: list[str] = []
    covered = 0
    for path in paths:
        segments = path.removesuffix("/").split("/")
        is_served_folder = segments in ([""], [only_bucket])
        is_in_own_folder = any(name in ("", ".", "..") or name.startswith(OURS) for name in segments)
        if is_served_folder or is_in_own_folder or segments[-1].casefold() in readable:
            continue
        pattern = pattern_for(segments[-1])
        if pattern not in patterns and len(_advice([*patterns, pattern])) <= MAX_CHARACTERS:
            patterns.append(pattern)
        if pattern in patterns:
            covered += 1

    if not patterns:
        return ""
    total = total or len(paths)
    if covered < total:
        return f"{_advice(patterns)}. These names cover only {covered} of the {total:,} unreadable paths"
    return _advice(patterns)


def _readable_names(paths: Sequence[str], only_bucket: str | None, buckets: Iterable[str]) -> set[str]:
    """The names of the readable buckets and of the folders above the paths. No pattern may hide them."""
    names: set[str] = set()
    if only_bucket is None:  # otherwise the bucket is the served folder, which no pattern hides
        names.update(name for name in buckets if f"{name}/" not in paths)
    for path in paths:
        names.update(path.removesuffix("/").split("/")[1:-1])
    return {name.casefold() for name in names}  # the file system may ignore case


def exclude_options(patterns: Iterable[str]) -> list[str]:
    """The arguments of ``serve`` for these patterns."""
    words = []
    for pattern in patterns:
        words += [f"--exclude={pattern}"] if pattern.startswith("-") else ["--exclude", pattern]
    return words


def _advice(patterns: list[str]) -> str:
    options = shlex.join(exclude_options(patterns))
    entries = json.dumps(patterns, ensure_ascii=False)
    undo = shlex.join(exclude_options([f"!{patterns[0]}" if len(patterns) == 1 else "!NAME"]))
    return (
        f"restart the server with `{options}`, or add `{entries}` to the setting `storage.files.exclude`. "
        "This deletes nothing, but hides every file, folder and bucket with such a name. "
        f"The store remembers a name until you replace it with `{undo}`"
    )
