#!/usr/bin/env python3
"""Compares benchmark results with the goals of the project.

    python tests/performance/summary.py [DIRECTORY]

It reads the JSON files that the other programs wrote to the directory, and prints a line for each goal.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from bench import ROOT
from figures import Figure, best_peer

PROGRAMS = (
    "throughput",
    "sdk",
    "large",
    "latency",
    "multipart",
    "listing",
    "scale",
    "disks",
    "cluster",
    "folders",
    "backups",
    "snapshots",
    "startup",
)
RATIOS = (
    ("GET 1 KB, 32 conn.", 3.0),
    ("PUT 1 KB, 32 conn.", 2.0),
    ("DELETE 1 KB, 32 conn.", 1.5),
    ("LIST 1,000 keys, 32 conn.", 3.0),
    ("GET 1 KB, 1 conn.", 3.0),
    ("PUT 1 KB, 1 conn.", 1.5),
    ("GET 64 KB, 32 conn.", 2.0),
    ("PUT 64 KB, 32 conn.", 1.0),
    ("GET 1 MB, 32 conn.", 2.0),
    ("PUT 1 MB, 32 conn.", 1.5),
)
"""Goals: the beginning of a case, and the ratio of the first server to REFERENCE."""
LARGE_RATIOS = (
    ("large", "PUT 100 MB, 1 client", 1.7, "PUT"),
    ("large", "GET 100 MB, 1 client, warm", 1.5, "GET"),
    ("multipart", "up, ", 1.7, "PUT"),
    ("multipart", "down, ", 1.5, "GET"),
)
"""Goals: the program, the beginning of a case, the ratio to REFERENCE, and the name of its ceiling."""
REFERENCE = "seaweedfs"
SDK_RATIOS = {" 4 KiB": 1.0, " 1 MiB": 1.2}
"""Goals for requests of SDKs: the size in a case, and the ratio of the first server to the best peer."""
STARTUP = (
    ("start, best", None, 1, "s"),
    ("resident, idle", None, 50, "MB"),
    ("resident, idle after the first large object", None, 50, "MB"),
    ("resident, idle after the load", "bleepstore:2", 160, "MB"),
)
"""Goals: the case, the server if it is not the first, and the limit with its unit."""
FOLDER_LIMITS = {"MB": 100, "%": 5}
"""Goals for a served folder, by unit: its memory, and the share of a processor when it is idle."""
BACKUP_LIMITS = {
    "sent after that base": (10, " 200 bytes"),
    "sent by an unchanged store": (1, ""),
    "maximum memory": (200, ""),
}
"""Goals for backups, by the beginning of the case: the limit, and the end of the names of its stores."""
FORK_SECONDS = {"small fork": 0.2, "large fork": 15}
"""Goals for forks on an idle server, by the beginning of the case."""
MB_PER_MIB = 1.048576


@dataclass(frozen=True)
class Goal:
    """A goal and the measured result."""

    case: str
    limit: str
    result: str
    reached: bool


class Found:
    """The results in the JSON file of one program."""

    def __init__(self, folder: Path, name: str) -> None:
        path = folder / f"{name}.json"
        content = json.loads(path.read_text()) if path.exists() else {"figures": [], "servers": []}
        self.figures = [Figure(**figure) for figure in content["figures"]]
        self.servers = [server["name"] for server in content["servers"]]

    def get(self, case: str, server: str | None = None) -> Figure | None:
        """The result of ``case`` or of the first case that begins with it, by default of the first server."""
        wanted = server or (self.servers[0] if self.servers else "")
        matches = [f for f in self.figures if f.case.startswith(case) and f.server == wanted]
        return next((f for f in matches if f.case == case), matches[0] if matches else None)


def goals(found: dict[str, Found]) -> Iterator[Goal]:
    """Compare all measured goals."""
    ratios = [("throughput", *goal) for goal in RATIOS] + [goal[:3] for goal in LARGE_RATIOS]
    for program, case, bound in ratios:
        part = found[program]
        ours = part.get(case)
        theirs = part.get(case, REFERENCE)
        ratio = ours.ahead(theirs) if ours and theirs else None
        if ours and ratio is not None:
            yield Goal(ours.case, f"at least {bound:g}x {REFERENCE}", f"{ratio:.2f}x", ratio >= bound)
    get = found["throughput"].get("GET 1 KB, 32 conn.")
    if get and get.cpu:
        yield Goal(f"{get.case}; CPU time", "under 150 µs", f"{get.cpu:.0f} µs", get.cpu < 150)
    for program, case, _, limit in LARGE_RATIOS:
        ours = found[program].get(case)
        ceiling = found["large"].get(f"ceiling: {limit}", "ceiling")
        if ours and ceiling and ours.value:
            times = ceiling.value / ours.value
            yield Goal(f"{ours.case}; ceiling divided by it", "at most 1.5x", f"{times:.2f}x", times <= 1.5)
    yield from _latency(found["latency"])
    yield from _pages(found["listing"])
    yield from _pages(found["scale"])
    yield from _sdk(found["sdk"])
    disk = found["large"].get("ceiling: direct write", "ceiling")
    yield from _large(found["large"], disk)
    yield from _direct_writes(found["large"])
    if (ours := found["multipart"].get("up, ")) and (minio := found["multipart"].get("up, ", "minio")):
        yield from _upload(ours, minio, disk)
    yield from _startup(found["startup"])
    yield from _drain(found["disks"])
    yield from _cluster(found["cluster"])
    yield from _folders(found["folders"])
    yield from _backups(found["backups"])
    yield from _snapshots(found["snapshots"])


def _goal(ours: Figure, limit: str, result: str, *, reached: bool) -> Goal:
    """A goal that a result with errors does not reach."""
    errors = f", {ours.errors} errors" if ours.errors else ""
    return Goal(ours.case, limit, result + errors, reached and not ours.errors)


def _sdk(part: Found) -> Iterator[Goal]:
    for ours in part.figures:
        if ours.server != part.servers[0]:
            continue
        if ours.case.startswith("aws s3 cp"):
            if (minio := part.get(ours.case, "minio")) and minio.cpu:
                ratio = (ours.cpu or 0.0) / minio.cpu
                yield _goal(ours, "at most 1x the CPU time of minio", f"{ratio:.2f}x", reached=ratio <= 1)
        elif peer := best_peer(part.figures, ours.case):
            yield from (_faster(ours, peer, bound) for size, bound in SDK_RATIOS.items() if size in ours.case)


def _faster(ours: Figure, theirs: Figure, bound: float) -> Goal:
    ratio = ours.ahead(theirs) or 0.0
    return _goal(ours, f"at least {bound:g}x {theirs.server}", f"{ratio:.2f}x", reached=ratio >= bound)


def _large(part: Found, disk: Figure | None) -> Iterator[Goal]:
    for ours in (figure for figure in part.figures if figure.server == part.servers[0]):
        if ours.case.endswith(", cold") and ours.from_disk is not None:
            share = ours.from_disk
            yield _goal(ours, "at least 95% from disk", f"{share:.0%}", reached=share >= 0.95)
        if ours.case.endswith(", warm"):
            if " 10 MiB" in ours.case and (peer := best_peer(part.figures, ours.case)):
                yield _faster(ours, peer, 1.2)
        elif minio := part.get(ours.case, "minio"):
            yield from (
                _upload(ours, minio, disk) if ours.case.startswith("PUT") else [_faster(ours, minio, 1)]
            )


def _upload(ours: Figure, minio: Figure, disk: Figure | None) -> Iterator[Goal]:
    if ours.cpu and minio.cpu:
        cost = ours.cpu / minio.cpu
        yield _goal(ours, "at most 0.8x the CPU time of minio", f"{cost:.2f}x", reached=cost <= 0.8)
    ratio = ours.ahead(minio) or 0.0
    share = ours.value / disk.value if disk else 0.0
    result = f"{ratio:.2f}x, {share:.0%} of the disk" if disk else f"{ratio:.2f}x"
    yield _goal(ours, "at least 1.2x minio or 90% of the disk", result, reached=ratio >= 1.2 or share >= 0.9)


def _direct_writes(part: Found) -> Iterator[Goal]:
    """Compare the first server with the one that has the other value of ``direct_write_size``."""
    for other in (f for f in part.figures if "direct_write_size=" in f.server and f.case.startswith("PUT")):
        first = part.get(other.case)
        if first and first is not other and first.cpu and other.cpu:
            direct, cached = (first, other) if other.server.endswith("write_size=0") else (other, first)
            rate = direct.value / cached.value
            cost = direct.cpu / cached.cpu
            limit = "direct writes have 1.2x the rate or 0.8x the CPU time of the page cache"
            result = f"{rate:.2f}x the rate, {cost:.2f}x the CPU time"
            yield _goal(direct, limit, result, reached=rate >= 1.2 or cost <= 0.8)


def _startup(part: Found) -> Iterator[Goal]:
    for case, server, limit, unit in STARTUP:
        if ours := part.get(case, server):
            value = ours.value * (MB_PER_MIB if unit == "MB" else 1)
            goal = f"under {limit:g} {unit} for {ours.server}"
            yield _goal(ours, goal, f"{value:.3g} {unit}", reached=value < limit)


def _pages(part: Found) -> Iterator[Goal]:
    for ours in part.figures:
        if ours.server == part.servers[0] and ours.case.startswith("prefixes"):
            page = ours.latency["50"]
            yield Goal(f"{ours.case}: a page at {ours.server}", "under 15 ms", f"{page:.1f} ms", page < 15)


def _latency(part: Found) -> Iterator[Goal]:
    for case in ("PUT 1 KB, 1,000", "GET 1 KB, 1,000"):
        if ours := part.get(case):
            yield Goal(ours.case, "no errors", f"{ours.errors} errors", not ours.errors)
            yield Goal(f"{ours.case}, memory", "under 200 MiB", f"{ours.peak:.0f} MiB", 0 < ours.peak < 200)


def _drain(part: Found) -> Iterator[Goal]:
    is_complete = part.get("drain with clients", "speed") is not None
    for during in (figure for figure in part.figures if figure.server == "during a drain"):
        if before := part.get(during.case, "before a drain"):
            ratio = during.latency["99"] / before.latency["99"]
            result = f"{ratio:.2f}x" if is_complete else "the drain ended too early"
            yield _goal(during, "p99 under 2x during a drain", result, reached=is_complete and ratio < 2)


def _cluster(part: Found) -> Iterator[Goal]:
    for ours in (figure for figure in part.figures if figure.server == "cluster:6"):
        if ours.case.endswith("all nodes"):
            reference = part.get(ours.case, "minio:4")
            limit = 1.0
        elif ours.case.endswith("1 MB, busiest node"):
            reference = part.get(ours.case, "bleepstore:1")
            limit = 0.6
        else:
            continue
        if reference and reference.value:
            ratio = ours.value / reference.value
            goal = f"at most {limit:g}x the CPU time of {reference.server}"
            yield _goal(ours, goal, f"{ratio:.2f}x", reached=ratio <= limit)


def _folders(part: Found) -> Iterator[Goal]:
    for ours in (figure for figure in part.figures if figure.server == part.servers[0]):
        theirs = part.get(ours.case, "rclone")
        if theirs and (": GET " in ours.case or ": LIST " in ours.case):
            ratio = ours.ahead(theirs) or 0.0
            yield _goal(ours, "at least 1x rclone", f"{ratio:.2f}x", reached=ratio >= 1)
        elif limit := FOLDER_LIMITS.get(ours.unit):
            result = f"{ours.value:.3g} {ours.unit}"
            yield _goal(ours, f"under {limit} {ours.unit}", result, reached=ours.value < limit)


def _backups(part: Found) -> Iterator[Goal]:
    for ours in part.figures:
        if ours.server == "during a backup" and (before := part.get(ours.case, "without a backup")):
            ratio = ours.latency["99"] / before.latency["99"]
            yield _goal(ours, "p99 under 2x during a backup", f"{ratio:.2f}x", reached=ratio < 2)
        for case, (limit, stores) in BACKUP_LIMITS.items():
            if ours.case.startswith(case) and ours.server.endswith(stores):
                goal = f"under {limit} {ours.unit} for {ours.server}"
                result = f"{ours.value:.3g} {ours.unit}"
                yield _goal(ours, goal, result, reached=ours.value < limit)


def _snapshots(part: Found) -> Iterator[Goal]:
    for ours in part.figures:
        if limit := FORK_SECONDS.get(ours.case.partition(":")[0]):
            yield _goal(ours, f"under {limit:g} s", f"{ours.value:.3g} s", reached=ours.value < limit)
        elif ours.server.startswith("during ") and (before := part.get(ours.case, "before")):
            added = ours.latency["99"] - before.latency["99"]
            yield _goal(
                ours, f"p99 at most 25 ms higher {ours.server}", f"{added:+.1f} ms", reached=added <= 25
            )


def main() -> None:
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else ROOT / "docs/benchmarks"
    found = {name: Found(folder, name) for name in PROGRAMS}
    for goal in goals(found):
        print(f"{'reached' if goal.reached else 'MISSED ':7}  {goal.case}: {goal.result}, goal: {goal.limit}")


if __name__ == "__main__":
    main()
