"""The interface of a replicated log."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from dataclasses import dataclass
from enum import Enum, auto

FULL = ("no space left on device", "disk quota exceeded")
"""Values of :attr:`Log.fault` for a full disk."""


class LogUnavailable(Exception):
    """The log did not answer. It may or may not contain the entry."""


class LogRisk(Enum):
    """A way in which a log on the user's own servers can expose or lose entries."""

    NOT_ENCRYPTED = auto()
    NO_SYNCHRONOUS_STANDBY = auto()


@dataclass(frozen=True, slots=True)
class LogStatus:
    """The state of the log, from its leader."""

    first: int
    """Index of the oldest entry."""
    last: int
    size: int
    """Bytes on the disk of one member."""
    leader: str
    """Name of the leader. Empty during an election."""
    members: tuple[str, ...]
    """Members that have a copy of the log and answer."""
    copies: int = 0
    """The intended number of copies. Writes need most of them. 0: the nodes do not keep the log."""
    keepers: tuple[str, ...] = ()
    """The leader, and the members from which it has just heard, even if they lack entries."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Generation:
    """Tells a log from the damaged ones that it has replaced. See ``log_recovery``."""

    number: int = 0
    first: int = 1
    """Index of its first entry."""
    seq: int = 0
    """The highest ``seq`` of the nodes when it began. A node with a higher one has writes that it lacks."""
    copies: int = 3
    """Maximum number of copies with which it begins."""


class Log(ABC):
    """Entries in the same order for all nodes, with indexes from 1. Each is stored on a majority of disks."""

    name = ""
    """See ``log_name``."""
    generation = Generation()
    inbox = ""
    """The address of this node for :meth:`send_to`. Empty if the log can only send to all nodes."""

    @abstractmethod
    async def start(self) -> None:
        """Start to connect. Does not wait for the log."""

    @abstractmethod
    async def stop(self) -> None:
        """Disconnect. Idempotent."""

    @property
    def fault(self) -> str:
        """The reason why the log cannot be written on this node. Empty if it can be."""
        return ""

    @property
    def outage(self) -> str:
        """The cause to report if the log takes no entries. Empty if a majority of the nodes keeps it."""
        return ""

    @property
    def servers_with_other_tls(self) -> Sequence[str]:
        """The addresses of the log servers that encrypt while this node does not, or the reverse."""
        return ()

    @property
    def unresolved_names(self) -> Sequence[str]:
        """The names in the certificates of other log servers that this node cannot resolve."""
        return ()

    @property
    def crash(self) -> str:
        """The error with which this node's log server ends after each start. Empty if it does not."""
        return ""

    @property
    def connections(self) -> int:
        """A number that changes whenever this node connects to a server of the log."""
        return 0

    async def risks(self) -> Sequence[LogRisk]:
        """The present risks, or the last known ones if the log does not answer at once."""
        return ()

    async def set_keeping(self, *, keeps: bool) -> None:  # noqa: B027 - optional
        """Stop this node's log server, or start it again. The node then uses other servers. Idempotent."""

    @property
    def has_server(self) -> bool:
        """Whether this node runs a server of the log."""
        return False

    def servers_to_renew(self, members: int) -> int:
        """The number of nodes with a server that a new generation needs, in a cluster of this size."""
        return 0

    @abstractmethod
    async def renew(self, generation: Generation) -> None:
        """Discard all entries, and continue with a later generation. Raises LogUnavailable."""

    @abstractmethod
    async def entry(self, index: int) -> bytes | None:
        """An entry as the leader has it. ``None``: it is deleted or damaged. Raises LogUnavailable."""

    @abstractmethod
    async def propose(self, name: str, entry: bytes) -> None:
        """Append an entry, and return when it is durable. Raises LogUnavailable.

        ``name`` is unique to the entry, so that the log can recognize a repeated one. It need not: nodes skip
        an entry that the log contains twice.
        """

    @abstractmethod
    def follow(self, after: int) -> AsyncIterator[Sequence[tuple[int, bytes]]]:
        """Yield all entries after the index ``after``, with their indexes and without gaps. Never ends.

        Raises LogTruncated if the next entry is deleted or damaged. May raise LogShortened if the log ends
        before ``after``; ``log_check`` finds this for all kinds of logs.
        """

    @abstractmethod
    async def send(self, message: bytes) -> None:
        """Send a message to all nodes. It may be lost."""

    async def send_to(self, inbox: str, message: bytes) -> None:
        """Send a message to the node with this :attr:`inbox`. It may be lost, or overtake other messages."""
        raise NotImplementedError

    @abstractmethod
    def set_receiver(self, receive: Callable[[bytes], None]) -> None:
        """Set the function that receives the messages of all nodes, including this one."""

    def expect(self, index: int) -> None:  # noqa: B027
        """Note that the log has an entry with this index. If it does not arrive, :meth:`follow` reads it."""

    @abstractmethod
    async def truncate(self, below: int) -> None:
        """Delete the entries below an index. Raises LogUnavailable."""

    async def adapt_copies(self, members: Collection[str]) -> None:  # noqa: B027 - optional
        """Adapt the number of copies to the members, and drop copies of other nodes. Raises LogUnavailable.

        ``members``: see ``Identity.full``. One of them calls this regularly.
        """

    async def move_copy(self, member: str) -> bool:
        """Begin to move the copy of a member to any other one. Raises LogUnavailable.

        ``member``: see ``Identity.full``. Returns whether the log has accepted the request.
        """
        return False

    @abstractmethod
    async def status(self) -> LogStatus:
        """The present state of the log. Raises LogUnavailable."""


class LogTruncated(Exception):
    """The requested entries were deleted or are damaged. The node must copy the database of another node."""


class LogShortened(Exception):
    """The log ends before an entry that this node has applied: it lost entries, or is another log."""
