"""The two kinds of roles: one restricts requests by a policy, and one records their permissions."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from bleepstore.auth.policies.policy_language import Policy

MAX_REFUSALS = 1000
"""Maximum number of different refusals that a role keeps."""
MAX_FOLDERS = 10_000
"""A role with this many permissions records further ones for the whole bucket."""
MAX_PERMISSIONS = 20_000
"""A role with this many permissions only counts further ones."""


@dataclass(slots=True, kw_only=True)
class RestrictedRole:
    """Allows only what its policy allows, and keeps an explanation of each 403."""

    name: str
    """The names of its policies, for explanations."""
    policy: Policy
    refusals: Counter[str] = field(default_factory=Counter)
    dropped: int = 0

    def note_refusal(self, explanation: str) -> None:
        if explanation in self.refusals or len(self.refusals) < MAX_REFUSALS:
            self.refusals[explanation] += 1
        else:
            self.dropped += 1


class Needed(NamedTuple):
    """A permission that a request has needed."""

    action: str
    bucket: str | None
    """``None`` if the action is not about a bucket."""
    folder: str | None
    """The key up to its last slash. ``None`` if the action is not about an object."""


@dataclass(slots=True, kw_only=True)
class RecordingRole:
    """Refuses nothing, and records the permissions that requests need."""

    permissions: set[Needed] = field(default_factory=set)
    dropped: int = 0

    def note_permission(self, needed: Needed) -> None:
        if needed.folder and needed not in self.permissions and len(self.permissions) >= MAX_FOLDERS:
            needed = needed._replace(folder="")
        if needed in self.permissions or len(self.permissions) < MAX_PERMISSIONS:
            self.permissions.add(needed)
        else:
            self.dropped += 1
