"""Comparing what a release read from its store with what today's server reads from it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

Path = tuple[str, ...]

NAMES = (
    *("Key", "Prefix", "Name", "PartNumber", "Arn", "UserName", "GroupName", "PolicyName", "AccessKeyId"),
    "name",
)
"""The first of these fields names an entry of a list, so that a list may get more entries."""
EMPTY = (None, [], {})
"""Values that may be left out as well."""
NOT_BUILT = {"NotImplemented", "InvalidAction"}
"""Errors in whose place a later release may have any answer."""


@dataclass(frozen=True)
class Comparison:
    """The differences between two documents of facts."""

    compared: int
    lost: Sequence[str]
    """A line for each kind of fact that differs."""
    wider: frozenset[str]
    """Where access was denied before, and is not any more."""


def compare(before: Mapping[str, Any], now: Mapping[str, Any]) -> Comparison:
    """Compare each fact of ``before``. Fields, headers and entries that are new are no difference."""
    old = dict(_leaves(before))
    new = dict(_leaves(now))
    kinds: dict[Path, list[str]] = defaultdict(list)
    wider = set()
    for path, value in old.items():
        answer = path[:-1]
        if old.get((*answer, "code")) in NOT_BUILT:
            continue
        if _is_denied(old, path) and not _is_denied(new, path):
            wider.add(" / ".join(path[:2]))
        elif new.get(path, "(missing)") != value and (path in new or value not in EMPTY):
            text = f"{' / '.join(path)[:200]}: {_short(value)} became {_short(new.get(path, '(missing)'))}"
            kinds[tuple("*" if part.startswith(("object ", "'")) else part for part in path[1:])].append(text)
    lost = [f"{len(texts)} x {' '.join(kind)}, first {texts[0]}" for kind, texts in kinds.items()]
    return Comparison(compared=len(old), lost=lost, wider=frozenset(wider))


def assert_unchanged(before: Mapping[str, Any], now: Mapping[str, Any], *, at_least: int) -> None:
    """No fact is lost, no access is wider, and at least this number of facts was compared."""
    comparison = compare(before, now)
    assert not comparison.lost, "\n".join(comparison.lost)
    assert not comparison.wider, f"no longer denied: {sorted(comparison.wider)}"
    assert comparison.compared >= at_least, f"only {comparison.compared} facts were compared"


def _leaves(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """The facts of a document by their paths."""
    if isinstance(value, dict) and value:
        for name, below in value.items():
            yield from _leaves(below, (*path, name))
    elif isinstance(value, list) and value and all(isinstance(below, dict) for below in value):
        for place, below in enumerate(value):
            name = next((below[field] for field in NAMES if below.get(field)), place)
            version = f" {below['VersionId']}" if "VersionId" in below else ""
            yield from _leaves(below, (*path, f"{name!r}{version}"))
        if "Key" in value[0]:
            yield (*path, "order"), [below.get("Key") for below in value]
    else:
        yield path, value


def _is_denied(facts: Mapping[Path, Any], path: Path) -> bool:
    """Whether a fact is a part of an answer 403; those about rights are the status itself."""
    return path[-1] != "order" and 403 in (facts.get(path), facts.get((*path[:-1], "status")))


def _short(value: Any) -> str:
    text = f"{len(value)} keys" if isinstance(value, list) else repr(value)
    return text[:160]
