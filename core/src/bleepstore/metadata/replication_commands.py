"""Commands with which the server records the progress of bucket replication.

Writes of clients need none of them: ``apply`` queues their versions. See
:mod:`bleepstore.metadata.replication`.
"""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.metadata.commands import REPLICATION_LEVEL, Command

REASON_LEVEL = 11
"""Feature level of :attr:`RecordAttempt.reason`."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class WalkExisting(Command):
    """Queue the existing versions of the next keys for a target. Result: bool, whether more keys follow.

    A new configuration starts the walk again. Refused: NO_SUCH_BUCKET.
    """

    is_short = True
    level = REPLICATION_LEVEL

    bucket: int
    target: str
    keys: int
    """Maximum number of keys. The command also ends with the key at which it has seen this many versions."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class QueueVersions(Command):
    """Queue versions for a target again, also replicas. Result: int, how many of them a rule matches.

    Refused: NO_SUCH_BUCKET.
    """

    is_short = True
    level = REPLICATION_LEVEL

    bucket: int
    target: str
    versions: tuple[tuple[str, int, int], ...]
    """Key, seq and :attr:`~bleepstore.metadata.replication.QueuedVersion.work` of each."""


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RecordAttempt(Command):
    """Record an attempt to send a queued version. Result: None. Refused: NO_SUCH_BUCKET.

    The version leaves the queue when all its work is done. Nothing happens if it was deleted.
    """

    is_short = True
    frees = True  # a full disk must not stop the copies
    raises_level = False  # the rules have raised it, and the reason in an event is valid at any level

    bucket: int
    key: str
    seq: int
    target: str
    changed: int
    """``changed`` of the queued version, as the caller read it. If it differs, only DATA counts as done."""
    done: int = 0
    """The work that is done, or that no rule requires any more."""
    tried: bool | None = None
    """``True``: a request with DATA is about to be sent. ``False``: the target has refused it."""
    copy: tuple[str, str] | None = None
    """Version id and ETag of the copy that the target has stored."""
    keeps_order: bool = True
    """``False``: the target makes each copy its latest version. If it has a newer version already, that one
    is queued again, so that it becomes the latest one again."""
    state: str | None = None
    """FAILED or UNSUPPORTED, if the rest of the work has failed with ``error``."""
    error: str = ""
    reason: str = ""
    """If it is set, the event of the failure has a :class:`~bleepstore.events.ReplicationFailure`."""

    @property
    def level(self) -> int:  # type: ignore[override]  # see Command.level
        """The feature level, which depends on ``reason``."""
        return REASON_LEVEL if self.reason else REPLICATION_LEVEL


@dataclass(slots=True, kw_only=True, eq=False, repr=False)
class RecordTarget(Command):
    """Record the state of a target. Result: None. Refused: NO_SUCH_BUCKET."""

    is_short = True
    frees = True
    level = REPLICATION_LEVEL

    bucket: int
    target: str
    state: str
    error: str = ""
    """``""`` keeps the last error."""
    identity: str = ""
    """If it replaces another identity, the bucket of the target is a new one, and gets all versions again."""
