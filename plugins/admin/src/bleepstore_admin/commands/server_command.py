"""``bleepstore admin server``: shows version, processes, engines and disks."""

from __future__ import annotations

from argparse import Namespace
from collections.abc import Iterator

from bleepstore.cli.output import Json, Shown, add_options, answer, bar, facts, table
from bleepstore.terminal import format_bytes, format_duration, format_time

from bleepstore_admin.commands.disk_table import disk_table

configure = add_options


def run(options: Namespace) -> int:
    return answer(options, lambda server: server.call("GET", "server"), _show)


def _show(reply: Json) -> Iterator[Shown]:
    metadata = reply["metadata"]
    storage = reply["storage"]
    rows: list[tuple[str, Shown]] = [("version", reply["version"])]
    if reply["node"]:
        rows.append(("node", reply["node"]))
    rows += [
        ("running for", format_duration(reply["uptime_seconds"])),
        ("metadata", f"{metadata['engine']}{_fault(metadata)}"),
        ("storage", f"{storage['backend']}{_fault(storage)}"),
    ]
    if reply["dialect"] != "aws":
        rows.append(("dialect", reply["dialect"]))
    if encryption := reply["encryption"]:
        rows.append(("root key", _root_key(encryption)))
    measures = {**metadata["measures"], **storage["measures"]}
    free = measures.pop("disk_free_bytes", None)
    disk = measures.pop("disk_bytes", None)
    if disk:
        rows.append(("all disks" if "disks" in reply else "disk", bar(disk - free, disk)))
        rows.append(("", f"{format_bytes(free)} free of {format_bytes(disk)}"))
    rows += [_measure(name, value) for name, value in measures.items()]
    yield facts(rows)
    yield from disk_table(reply.get("disks", ()))
    yield ""
    processes = (
        (
            str(process["pid"]),
            format_time(process["started"]),
            format_bytes(process["resident_bytes"]) if process["resident_bytes"] else "-",
        )
        for process in reply["processes"]
    )
    yield table(("PROCESS", "SINCE", "MEMORY"), processes, right=(0, 2))


def _measure(name: str, value: float) -> tuple[str, str]:
    """The name without its unit, and the value in this unit."""
    if name.endswith("_timestamp_seconds"):
        name, text = name.removesuffix("_timestamp_seconds"), format_time(int(value * 1000)) if value else "-"
    elif name.endswith("_seconds"):
        name, text = name.removesuffix("_seconds"), format_duration(value)
    elif name.endswith("_bytes"):
        name, text = name.removesuffix("_bytes"), format_bytes(value)
    else:
        text = f"{value:g}"
    return name.replace("_", " "), text


def _root_key(encryption: Json) -> str:
    if "fault" in encryption:
        return f"not usable: {encryption['fault']}"
    if encryption["root_key"] is not None:
        return f"from a {encryption['root_key']}; all new objects are encrypted"
    if encryption["unwrapped_data_keys"]:
        return "none: data keys are stored unwrapped, so anyone with the data directory can read the objects"
    return "none"


def _fault(engine: Json) -> str:
    return f" ({engine['fault']})" if "fault" in engine else ""
