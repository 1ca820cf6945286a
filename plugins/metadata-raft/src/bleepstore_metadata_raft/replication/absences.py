"""The times at which a node may have missed that its clients gave up. All are of ``time.monotonic``."""

from __future__ import annotations

from time import monotonic

from bleepstore.sqlite.command_queue import OVERTAKEN

from bleepstore_metadata_raft.membership.roster import Roster


class Absences:
    """Notices pauses of this process by its clock, and pauses of the whole machine by the log."""

    def __init__(self, me: str, roster: Roster) -> None:
        self._me = me
        self._roster = roster
        self._last_beat = 0
        """Index of this node's last heartbeat, before the entries that were applied last."""
        self._awake_at = 0.0
        self._paused_until = 0.0
        self.absent_at = 0.0
        """When this node last found that the log had gone on without it."""

    def last_end(self) -> float:
        """When the last pause or absence ended. A long time between two calls counts as a pause."""
        now = monotonic()
        if now - self._awake_at > OVERTAKEN:
            self._paused_until = now
        self._awake_at = now
        return max(self._paused_until, self.absent_at)

    def check_log(self) -> bool:
        """Whether the entries that were just applied show an absence."""
        if (member := self._roster.members.get(self._me)) is None:
            return False
        was_absent = self._roster.is_outdated(self._me, self._last_beat)
        self._last_beat = member.beats[0]
        if was_absent:
            self.absent_at = monotonic()
        return was_absent
