"""The first lines of ``bleepstore status``: its verdict, and what protects the store."""

from __future__ import annotations

import time
from collections.abc import Iterator
from datetime import datetime

from bleepstore.cli.output import Json, Shown, styled
from bleepstore.terminal import format_bytes, format_duration, format_time

OBSTACLES = {"damaged-metadata", "disk-full", "metadata-unavailable"}
"""The kinds of problems that can keep rows from getting checksums."""


def verdict_without_problems(status: Json) -> Shown:
    """The summary line for a store without problems. Only a protected store is called safe."""
    if status["protected"]:
        return styled(("The store is safe: no known problems.", "bold green"))
    protection = status["protection"]
    if protection["empty"]:
        return styled(("The store has no problems, and no data to protect yet.", "bold green"))
    return styled((f"The store has no problems, but {protection['lack']}.", "bold yellow"))


def protection_rows(status: Json) -> Iterator[tuple[str, str]]:
    protection = status["protection"]
    yield "copies", protection["copies_text"]
    yield "last backup", _backup(protection["backup"])
    if protection["backup_elsewhere"] not in (None, protection["backup"]):
        yield "last backup elsewhere", _backup(protection["backup_elsewhere"])
    if "target" in protection:
        yield from _target_rows(protection["target"])
    if "folder" not in status:  # files have no checksums to check
        yield "last complete check", ago(status["last_scrub"])
    for node in status["nodes"]:
        if node["checksum_progress"] not in (None, 1):
            yield "checksums of rows", _checksums(node, status["problems"])


def _checksums(node: Json, problems: list[Json]) -> str:
    """How far a node is that adds checksums to rows that have none."""
    kinds = {problem["kind"] for problem in problems if problem["node"] == node["name"]}
    text = f"{node['checksum_progress']:.0%}" + (f" on {node['name']}" if node["name"] else "")
    if obstacles := sorted(kinds & OBSTACLES):
        return f"{text}; the others may have to wait until you fix {' and '.join(obstacles)}"
    return f"{text}; the server is adding the others"


def ago(text: str | None) -> str:
    """A time of the admin API with its age."""
    if text is None:
        return "none recorded"
    seconds = max(int(time.time() - datetime.fromisoformat(text).timestamp()), 0)
    return f"{format_time(text)} ({format_duration(seconds)} ago)"


def _target_rows(target: Json) -> Iterator[tuple[str, str]]:
    """The backups that the server makes. The list of problems has failures and findings in full."""
    every = format_duration(target["every_seconds"])
    pause = format_duration(target["pause_seconds"])
    longer = "" if every == pause else f", not {every}: copying the database is slow"
    at = f" at {target['at']} (server time)" if target["at"] else ""
    interval = "day" if pause == "1 d" else pause
    yield "backup target", f"{target['url']}, every {interval}{at}{longer}"
    if (newest := target["newest"]) is None:
        yield "  newest backup", "none yet"
    else:
        is_confirmed = newest["current_at"] > newest["time"]
        notes = [f"store unchanged as of {format_time(newest['current_at'])}"] * is_confirmed
        notes += ["metadata only"] * newest["metadata_only"]
        yield "  newest backup", ", ".join((ago(newest["time"]), f"number {newest['number']}", *notes))
    if running := target["running"]:
        node = f" on {running['node']}" if running["node"] else ""
        text = f"since {ago(running['began'])}{node}, {format_bytes(running['sent_bytes'])} sent"
        yield "  running" if newest else "  first upload", text
    if target["failure"]:
        yield "  failed", ago(target["failure"]["began"])
    if next_run := target["next_run"]:
        seconds = max(int(datetime.fromisoformat(next_run).timestamp() - time.time()), 0)
        yield "  next run", f"{format_time(next_run)} (in {format_duration(seconds)})"
    details = (target["findings"] and "found faults", target["check_summary"])
    yield "  last check", ", ".join((ago(target["checked"]), *filter(None, details)))


def _backup(backup: Json | None) -> str:
    if backup is None:
        return ago(None)
    node = f" of {backup['node']}" if backup["node"] else ""
    place = backup["place"] and f"in {backup['place']}{node}"
    notes = ["metadata only"] * backup["metadata_only"] + ["ended on purpose"] * backup["ended"]
    return ", ".join(filter(None, (ago(backup["began"]), place, backup["location"], *notes)))
