"""An entry of the log: commands, and the node that proposed them.

Below feature level 4 an entry is a tuple that :mod:`~bleepstore.metadata.codec` has encoded. From level 4 on
it is packed: the byte 3, and a MessagePack array of writer, number, commands and note. From level
25 on, an entry with commands has the byte 4 instead, and its basis as a fifth item.

Most commands write or delete objects. In a packed entry msgspec encodes these, in a quarter of the codec's
time. Such a command is an array of the name of its class and a map of its fields. All other commands are an
array of an empty name and the bytes of the codec.

Readers ignore unknown fields, so a command that uses a new field needs a higher feature level.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from hashlib import sha256
from typing import Any, NamedTuple

import msgspec
from bleepstore.metadata.codec import Undecodable, decode, encode
from bleepstore.metadata.commands import Command, CommitObject, CommitPart, DeleteObject

PACKED_LEVEL = 4
"""The lowest feature level at which all nodes can read packed entries."""
_PACKED = b"\x03"
"""First byte of a packed entry. The codec uses the bytes below it."""
_WITH_BASIS = b"\x04"
_pack = msgspec.msgpack.Encoder().encode
_Commands = list[tuple[str, msgspec.Raw]]
_UNPACK: dict[bytes, Callable[[memoryview], Any]] = {
    _PACKED: msgspec.msgpack.Decoder(tuple[str, int, _Commands, bytes]).decode,
    _WITH_BASIS: msgspec.msgpack.Decoder(tuple[str, int, _Commands, bytes, tuple[str, int]]).decode,
}
_unpackers = {
    cls.__name__: msgspec.msgpack.Decoder(cls).decode for cls in (CommitObject, CommitPart, DeleteObject)
}


@dataclass(slots=True, kw_only=True)
class StoreTaskCommand(Command):
    """A command of a task that runs on one node for the whole store.

    It is refused if another node has been chosen for these tasks in the meantime.
    """

    command: Command
    choice: int
    """Index of the log entry that chose the node."""


def store_task_command(choice: int, command: Command) -> StoreTaskCommand:
    return StoreTaskCommand(id=command.id, at=command.at, choice=choice, command=command)


class Basis(NamedTuple):
    """What the proposer of commands knew. All nodes skip them if that is outdated: see ``Roster``."""

    node: str
    applied: int
    """Index of the last entry that the node had applied."""


@dataclass(frozen=True, slots=True)
class Entry:
    """The commands that a node proposes together."""

    writer: str
    """The run of the node that proposed the entry. It changes with each start of the node."""
    number: int
    """Counts the entries of a writer, from 1."""
    commands: tuple[Command, ...] = ()
    note: Mapping[str, Any] = field(default_factory=dict)
    """Information about a node for the others, such as a heartbeat: see ``in_service``."""
    basis: Basis | None = None
    """It needs the feature level ``BASIS_LEVEL``."""
    digest: bytes = field(default=b"", compare=False)
    """SHA-256 of the bytes in the log, if the entry was read from there."""

    def encode(self, level: int) -> bytes:
        """The bytes for the log of a cluster with this feature level."""
        if level < PACKED_LEVEL:
            return encode((self.writer, self.number, list(map(_bare, self.commands)), self.note))
        commands = list(map(_packed, self.commands))
        items = (self.writer, self.number, commands, encode(self.note))
        if self.basis is None:
            return _PACKED + _pack(items)
        return _WITH_BASIS + _pack((*items, self.basis))

    def logged(self, data: bytes) -> Entry:
        """Return this entry as :meth:`decode` would, with the digest of ``data``."""
        return replace(self, digest=sha256(data).digest())

    @classmethod
    def decode(cls, data: bytes) -> Entry:
        """Decode an entry. Raises Undecodable, for example for an entry of a newer release."""
        basis = None
        try:
            if unpack := _UNPACK.get(data[:1]):
                writer, number, packed, note, *further = unpack(memoryview(data)[1:])
                basis = Basis(*further[0]) if further else None
                commands = tuple([_unpacked(name, command) for name, command in packed])
                note = decode(note)
            else:
                writer, number, bare, note = decode(data)
                commands = tuple(map(_whole, bare))
        except (KeyError, TypeError, ValueError) as error:
            raise Undecodable(f"not a Raft log entry: {error}") from error
        return cls(writer, number, commands, note, basis, sha256(data).digest())


def _bare(command: Command) -> Command | tuple[int, Command]:
    """A command in the form that the codec can encode."""
    return (command.choice, command.command) if isinstance(command, StoreTaskCommand) else command


def _whole(command: Command | tuple[int, Command]) -> Command:
    return store_task_command(*command) if isinstance(command, tuple) else command


def _packed(command: Command) -> tuple[str, msgspec.Raw | bytes]:
    name = type(command).__name__
    if (unpack := _unpackers.get(name)) is not None:
        try:
            packed = _pack(command)
            unpack(packed)  # checks all types here, as nodes that cannot read an entry stop
        except (TypeError, ValueError, OverflowError):
            pass
        else:
            return name, msgspec.Raw(packed)
    return "", encode(_bare(command))


def _unpacked(name: str, command: msgspec.Raw) -> Command:
    return _unpackers[name](command) if name else _whole(decode(msgspec.msgpack.decode(command)))
