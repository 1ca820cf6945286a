"""Prefixes of object keys."""

from collections.abc import Sequence


def common_prefix(prefixes: Sequence[str]) -> str:
    """Return the longest text that all start with. Python 3.15 deprecates ``os.path.commonprefix``."""
    first = min(prefixes, default="")
    last = max(prefixes, default="")
    differences = (index for index, character in enumerate(first) if character != last[index])
    return first[: next(differences, len(first))]
