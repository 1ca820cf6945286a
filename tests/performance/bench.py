"""Runs a benchmark: parses its options, starts its servers on one disk, and alternates between them."""

from __future__ import annotations

import argparse
import os
import re
import shlex
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import buckets
import machine
import peers
import wrk
from figures import Figure, Run, taken_together
from load import Load
from processes import Peak, cpu_seconds, disk_reads, resident
from servers import Given, Server, remove

ROOT = Path(__file__).resolve().parents[2]
BUCKET = "benchmark"
SETTLE = 20.0
"""Maximum wait for idle servers before a run, in seconds."""


def arguments(description: str | None) -> argparse.ArgumentParser:
    """The options of all benchmark programs."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument(
        "--servers",
        nargs="*",
        default=["bleepstore", "garage", "minio", "seaweedfs", "rclone", "moto"],
        help="the servers. Ratios compare the first one with the others. servers.py lists the names",
    )
    parser.add_argument(
        "--peer",
        action="append",
        default=[],
        metavar="NAME=URL[,ACCESS,SECRET]",
        help="a server that is already running",
    )
    parser.add_argument(
        "--rounds", type=int, default=2, help="number of rounds. Each case runs on all servers once per round"
    )
    parser.add_argument("--seconds", type=float, default=2.0, help="duration of one run")
    parser.add_argument("--quick", action="store_true", help="one round with fewer cases")
    parser.add_argument(
        "--directory",
        type=Path,
        help="directory for the data of the servers (default: the temporary directory of the system)",
    )
    parser.add_argument(
        "--output", type=Path, default=ROOT / "docs/benchmarks", help="directory of the report"
    )
    return parser


class Bench:
    """The running servers of a benchmark, and its results."""

    def __init__(
        self, options: argparse.Namespace, *, start: bool = True, generator: str = "", medians: bool = False
    ) -> None:
        """``generator``: name and version of the load generator, if it is not wrk.

        ``medians``: results are the medians of the rounds, instead of the means of all requests.
        """
        machine.allow_open_files()
        if options.quick:
            options.rounds = 1
        self.options = options
        self.runs: list[Run] = []
        self.figures: list[Figure] = []
        self.notes: list[str] = []
        self._start = start
        self._generator = generator
        self._medians = medians
        self._stack = ExitStack()
        folder = tempfile.TemporaryDirectory(
            prefix="bleepstore-bench-", dir=options.directory, ignore_cleanup_errors=True
        )
        self.directory = Path(self._stack.enter_context(folder))
        self.machine = machine.describe(self.directory)
        self.servers: list[Server] = [peers.server(name, self.directory) for name in options.servers]
        self.servers += [peers.given(text, self.directory) for text in options.peer]
        if len({server.name for server in self.servers}) != len(self.servers):
            raise SystemExit("--servers and --peer: each server needs its own name")

    def __enter__(self) -> Bench:
        try:
            for server in self.servers if self._start else ():
                self.start(server)
        except BaseException:
            self._stack.close()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self._stack.close()

    def start(self, server: Server) -> None:
        """Start a server and stop it at the end of the benchmark."""
        self.will_end(server)
        server.start()

    def will_end(self, server: Server) -> None:
        """Stop a server and delete its data at the end of the benchmark."""
        self._stack.callback(remove, server.directory)
        self._stack.callback(server.stop)
        if isinstance(server, Given):
            self._stack.callback(buckets.clear, server)

    def turns(self) -> Iterator[int]:
        """The numbers of the rounds. In each round, every case runs on all servers in turn (A B A B)."""
        yield from range(self.options.rounds)

    def run(
        self, server: Server, case: str, round_: int, load: Callable[[], Load], *, size: int | None = None
    ) -> Load:
        """Run one load, and record the CPU time, memory and disk reads of the server."""
        os.sync()  # otherwise this run would pay for writes of the previous one
        self.settle()
        pids = server.pids()
        before = cpu_seconds(pids)
        read_before = disk_reads(pids)
        with Peak(lambda: resident(pids)) as peak:
            done = load()
        cpu = cpu_seconds(pids) - before if pids else None
        read = disk_reads(pids) - read_before if pids else None
        self.runs.append(Run(case, server.name, round_, done, cpu, peak.highest, size, read))
        rate = done.requests / done.seconds if done.seconds else 0.0
        cost = f"{1e6 * cpu / done.requests:7.0f} us" if cpu is not None and done.requests else ""
        wrong = f"  {done.errors} errors {done.told[:200]!r}" if done.errors else ""
        print(f"{round_} {case:34} {server.name:14} {rate:9.1f}/s {cost}{wrong}", file=sys.stderr, flush=True)
        return done

    def settle(self) -> None:
        """Wait at most SETTLE seconds until the servers have completed their background work."""
        pids = [pid for server in self.servers for pid in server.pids()]
        end = time.monotonic() + SETTLE
        while time.monotonic() < end:
            before = cpu_seconds(pids)
            time.sleep(0.1)
            if cpu_seconds(pids) - before < 0.03:
                return

    def figure(self, figure: Figure) -> None:
        """Add a result that is not a rate of requests."""
        self.figures.append(figure)
        print(
            f"  {figure.case:34} {figure.server:14} {figure.value:.4g} {figure.unit}",
            file=sys.stderr,
            flush=True,
        )

    def found(self) -> list[Figure]:
        """Return all results."""
        return [*taken_together(self.runs, os.cpu_count() or 1, medians=self._medians), *self.figures]

    def facts(self) -> dict[str, str]:
        """Return the machine and the load generator, for the report."""
        return {**self.machine, "load generator": self._generator or f"{wrk.version()} and Python"}

    @staticmethod
    def command() -> str:
        """Return the command line of this run without secrets."""
        words = [re.sub(r"(=https?://[^,]*,[^,]*),.*", r"\1,SECRET", word) for word in sys.argv[1:]]
        return shlex.join(["python", f"tests/performance/{Path(sys.argv[0]).name}", *words])
