"""The backups that the manual promises to keep. This module uses no code of the product.

The target keeps all backups of the last day, and these for ``backup.keep``:

- the last one of each day. Only days with a new backup count;
- each one of whose objects or bytes the next one has more than a tenth deleted or replaced;
- the one before a take-over.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass

DAY = 86_400_000


@dataclass(frozen=True, kw_only=True)
class Backup:
    number: int
    objects: Mapping[str, bytes]
    time: int
    """The right time."""
    skew: int
    """How far the clock of the store was ahead."""
    takes_over: bool

    @property
    def day(self) -> int:
        """The store knows only its own clock."""
        return (self.time + self.skew) // DAY

    def is_lost_in(self, later: Backup) -> bool:
        sizes = [len(content) for content in self.objects.values()]
        lost = [len(content) for key, content in self.objects.items() if later.objects.get(key) != content]
        return 10 * len(lost) > len(sizes) or 10 * sum(lost) > sum(sizes)


class Promises:
    def __init__(self, keep_days: int) -> None:
        self.keep_days = keep_days
        self.backups: list[Backup] = []
        """All that were made and not given up, oldest first."""
        self.reasons: dict[int, str] = {}
        """Why the target must still have a backup, by its number. An ended promise does not return."""
        self._days: list[tuple[int, int]] = []
        """The number and the day of each backup, also of those that were given up."""

    def add(self, backup: Backup) -> None:
        assert backup.number not in self.reasons, f"the number {backup.number} was used again"
        self.give_up([backup.number])
        self.backups.append(backup)
        self._days.append((backup.number, backup.day))
        self.reasons[backup.number] = ""
        reasons = {one.number: self._reason(one) for one in self.backups if one.number in self.reasons}
        self.reasons = {number: reason for number, reason in reasons.items() if reason}

    def give_up(self, numbers: Collection[int]) -> None:
        """The operator has removed these backups, or was told that they are lost."""
        self.backups = [backup for backup in self.backups if backup.number not in numbers]
        self.reasons = {number: reason for number, reason in self.reasons.items() if number not in numbers}

    def kept(self) -> list[Backup]:
        return [backup for backup in self.backups if backup.number in self.reasons]

    def _reason(self, backup: Backup) -> str:
        if not (later := self.backups[self.backups.index(backup) + 1 :]):
            return "it is the newest"
        later_days = {day for number, day in self._days if number > backup.number} - {backup.day}
        if len(later_days) < self.keep_days:
            if later[0].day != backup.day:
                return "it is the last of its day"
            if later[0].takes_over:
                return "a take-over has followed it"
            if backup.is_lost_in(later[0]):
                return "a loss has followed it"
        is_recent = later[-1].time - backup.time < DAY and all(one.skew == backup.skew for one in later)
        return "it is of the last day" if is_recent else ""
