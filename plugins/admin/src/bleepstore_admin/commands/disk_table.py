"""The table of disks in ``bleepstore status`` and ``bleepstore admin server``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from bleepstore.cli.output import Json, Shown, styled, table
from bleepstore.terminal import format_bytes

HEAD = ("DISK", "FREE SPACE", "USE", "STATE")


def disk_table(disks: Iterable[Json]) -> Iterator[Shown]:
    """Yield the table of disks; nothing for a server with one disk."""
    if rows := [_cells(disk) for disk in disks]:
        yield ""
        yield table(HEAD, rows, right=(2,))


def node_disk_table(nodes: Iterable[Json]) -> Iterator[Shown]:
    """The disks of the nodes that have several."""
    if rows := [(node["name"], *_cells(disk)) for node in nodes for disk in node.get("disks", ())]:
        yield ""
        yield table(("NODE", *HEAD), rows, right=(3,))


def _cells(disk: Json) -> Sequence[Shown]:
    if not disk["size"]:
        return disk["path"], "-", "-", _state(disk)
    space = f"{format_bytes(disk['free'])} of {format_bytes(disk['size'])}"
    return disk["path"], space, f"{disk['used'] / disk['size']:.0%}", _state(disk)


def _state(disk: Json) -> Shown:
    is_draining = disk["state"] == "draining"
    if disk["missing"]:
        return styled((f"missing{' while draining' if is_draining else ''}: {disk['fault']}", "bold red"))
    if disk["write_fault"]:
        return styled((f"{disk['state']}, but {disk['write_fault']}", "bold yellow"))
    if is_draining and disk["progress"] is not None:
        return f"draining, {int(disk['progress'] * 100)}% done"
    return str(disk["state"])
