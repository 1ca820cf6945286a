"""Each name belongs to one plugin. A third-party plugin with a name that is taken is unusable.

``name_claims`` lists the names in the configuration and the command line, and ``server_names`` those of a
running server. ``specs/plugin-api.md`` has the rule, under "Names".
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import zip_longest
from typing import NamedTuple

from bleepstore.app.plugins.hook_results import WrongContribution

CORE = "the core"
"""The owner of the names that no plugin returns from a hook."""
PATH = "path"
"""The kind of names that are patterns: ``*`` is one segment, and ``**`` at the end is any text."""


class Name(NamedTuple):
    """A name that must be unique among those of its kind. Case is ignored, as in the actions of policies."""

    kind: str
    text: str
    method: str = ""
    """The HTTP method of a path. It is empty if the path takes all methods."""

    def __str__(self) -> str:
        return " ".join(filter(None, (self.kind, self.method, self.text)))

    def equals(self, other: Name) -> bool:
        return str(self).lower() == str(other).lower()

    def overlaps(self, other: Name) -> bool:
        """Whether both are paths, and a request could match both."""
        if not (self.kind == other.kind == PATH):
            return False
        if self.method and other.method and self.method != other.method:
            return False
        for own, others in zip_longest(self.text.split("/"), other.text.split("/")):
            if own is None or others is None:
                return False
            if own.endswith("**") or others.endswith("**"):
                return _covers(own, others) or _covers(others, own)
            if own != others and "*" not in (own, others):
                return False
        return True


def _covers(rest: str, segment: str) -> bool:
    return rest.endswith("**") and (segment == "*" or segment.startswith(rest.removesuffix("**")))


class Owners:
    """The names that are taken. An owner is a text for messages, such as ``plugin s3 of bleepstore-core``."""

    def __init__(self) -> None:
        self._taken: list[tuple[Name, str]] = []

    def add(self, owner: str, names: Iterable[Name]) -> None:
        """Record built-in names. Add them before any claim."""
        self._taken += [(name, owner) for name in names]

    def claim(self, owner: str, names: Iterable[Name]) -> None:
        """Record the names of a third-party plugin. Raises WrongContribution, and then records none."""
        taken = list(self._taken)
        for name in names:
            for other, other_owner in taken:
                # A plugin orders its own paths, so they may overlap.
                if name.equals(other) or (other_owner != owner and name.overlaps(other)):
                    raise WrongContribution(
                        f"its {name} clashes with the {other} of {other_owner}: upgrade the plugin, or "
                        f"give it another {name.kind}"
                    )
            taken.append((name, owner))
        self._taken = taken

    def has(self, name: Name) -> bool:
        return any(name.equals(other) or name.overlaps(other) for other, _ in self._taken)
