"""Prints the dependencies of the installed distributions of BleepStore whose version has an upper limit.

``make test-newest`` installs the newest version of each. A limit for another platform counts too.
"""

from __future__ import annotations

from collections.abc import Iterable
from importlib.metadata import distributions

from packaging.requirements import Requirement

LIMITING = {"<", "<=", "==", "===", "~="}


def limited(requirements: Iterable[str]) -> list[str]:
    """The names in the requirements that have an upper limit, without our own distributions."""
    return sorted(
        {
            requirement.name
            for requirement in map(Requirement, requirements)
            if any(part.operator in LIMITING for part in requirement.specifier)
            and not requirement.name.startswith("bleepstore")
        }
    )


def our_requirements() -> list[str]:
    ours = (installed for installed in distributions() if installed.name.startswith("bleepstore"))
    return [requirement for installed in ours for requirement in installed.requires or ()]


if __name__ == "__main__":
    print(*limited(our_requirements()))
