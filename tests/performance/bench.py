"""Runs a benchmark: parses its options, starts its servers on one disk, and records its results."""

from __future__ import annotations

import argparse
import math
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

import buckets
import machine
import peers
from figures import Figure, Results
from load import Load
from processes import cpu_seconds
from report import PUBLISHED, ROOT
from servers import BleepStore, Given, Program, Server, remove

from tests.support.shell import isolate

BUCKET = "benchmark"
MIB = 1024 * 1024
COMPARED = ("bleepstore", "garage", "minio", "seaweedfs")
SETTLE = 20.0
"""Maximum wait for idle servers before a run, in seconds."""
SERVER_CODE = ("core/src", "plugins/*/src/*", "constraints.txt")
"""A change of these files outdates the results."""


def positive_integer(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text} is not a whole number above 0")
    return int(text)


def positive_number(text: str) -> float:
    with suppress(ValueError):
        if 0 < float(text) < math.inf:
            return float(text)
    raise argparse.ArgumentTypeError(f"{text} is not a number above 0")


def arguments(description: str | None, servers: Sequence[str] = COMPARED) -> argparse.ArgumentParser:
    """The options of all benchmark programs."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--servers", nargs="*", default=servers, help="servers.py lists the names")
    parser.add_argument("--old", metavar="COMMIT", help="also run the first server with this commit's code")
    parser.add_argument(
        "--peer",
        action="append",
        default=[],
        metavar=peers.PEER_FORMAT,
        help="a server that is already running",
    )
    parser.add_argument("--rounds", type=positive_integer, default=3, help="runs of each row on each server")
    parser.add_argument("--seconds", type=positive_number, default=2.0, help="duration of one run")
    parser.add_argument("--directory", type=Path, help="for the servers' data (default: a temporary one)")
    parser.add_argument("--output", type=Path, default=ROOT / "build/benchmarks", help="for the results")
    return parser


def parse_for_any_endpoint(parser: argparse.ArgumentParser) -> argparse.Namespace:
    """Parse the options. Without ``--servers``, BleepStore is started unless ``--peer`` names a server."""
    parser.set_defaults(servers=None)
    options = parser.parse_args()
    if options.servers is None:
        options.servers = [] if options.peer else ["bleepstore"]
    if not options.servers and not options.peer:
        parser.error("no server to measure: name one with --servers or --peer")
    return options


def code_commit() -> str:
    """The last commit that changed the server's code, with ``-dirty`` if it has further changes."""

    def git(*words: str) -> str:
        line = ["git", *words, "--", *SERVER_CODE]
        return subprocess.check_output(line, text=True, cwd=ROOT, stderr=subprocess.DEVNULL).strip()

    try:
        suffix = "-dirty" if git("status", "--porcelain") else ""
        return git("log", "-1", "--format=%H")[:9] + suffix
    except (OSError, subprocess.CalledProcessError):  # git is missing, or this is not the user's clone
        return "unknown-dirty"


class Bench:
    """The servers of a benchmark and its results. Leaving the block stops them and writes the results."""

    def __init__(self, options: argparse.Namespace) -> None:
        commit = code_commit()
        if commit.endswith("-dirty") and options.output.resolve() == PUBLISHED:
            raise SystemExit("The server's code has changes: commit them before you publish results.")
        _check_folders(options)
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # clean up as after Ctrl-C
        isolate()  # the user's variables could send requests to another endpoint
        machine.allow_open_files()
        self.options = options
        self._stack = ExitStack()
        folder = tempfile.TemporaryDirectory(
            prefix="bleepstore-bench-", dir=options.directory, ignore_cleanup_errors=True
        )
        self.directory = Path(self._stack.enter_context(folder))
        self.results = Results(_command_line(), commit, machine.describe(self.directory))
        self.servers: list[Server] = []
        for name in _server_names(options):
            self.add(peers.server(name, self.directory))
        for text in options.peer:
            self.add(peers.given(text, self.directory))

    def __enter__(self) -> Bench:
        return self

    def __exit__(self, error_type: object, error: object, _: object) -> None:
        with self._stack:  # last, so that a failed cleanup hides neither the results nor an earlier error
            if error_type is None:
                self._write_results()
            elif isinstance(error, SystemExit):
                print(error, file=sys.stderr)
            elif isinstance(error, KeyboardInterrupt):
                print("The benchmark was interrupted, and has no results.", file=sys.stderr)
        if isinstance(error, (SystemExit, KeyboardInterrupt)):
            raise SystemExit(1) from None

    def _write_results(self) -> None:
        if code_commit() != self.results.commit:
            raise SystemExit("The server's code changed during the benchmark: run it again.")
        program = Path(sys.argv[0]).stem.removeprefix("bench_")
        self.results.write(self.options.output / f"{program}.json")
        print(f"\n## {program}\n\n{self.results.all_tables()}\n")

    def add(self, server: Server) -> None:
        """Add a server to the comparison."""
        if server.name in self.results.servers:
            raise SystemExit("--servers and --peer: each server needs its own name")
        if isinstance(server, Program):
            server.check_installed()
        self.servers.append(server)
        self.results.servers[server.name] = {"version": server.version(), "syncs": server.durability}
        self.stop_at_end(server)

    def stop_at_end(self, server: Server) -> None:
        """Stop a server and delete its data at the end of the benchmark."""
        self._stack.callback(remove, server.directory)
        self._stack.callback(server.stop)
        if isinstance(server, Given):
            self._stack.callback(buckets.clear, server)

    def start_servers(self, bucket: str = BUCKET) -> None:
        """Start all servers, and create the bucket in each."""
        for server in self.servers:
            try:
                server.start()
            except RuntimeError as error:
                raise SystemExit(f"{server.name}: {error}") from None
            buckets.make(server, bucket)

    def bleepstores(self) -> list[BleepStore]:
        """The servers, for a program that can measure only BleepStore."""
        stores = [server for server in self.servers if isinstance(server, BleepStore)]
        if len(stores) < len(self.servers):
            raise SystemExit("--servers: this program measures only BleepStore")
        return stores

    def rounds(self) -> range:
        """The numbers of the rounds. In each round, a row runs on all servers in turn (A B A B)."""
        return range(self.options.rounds)

    def run(
        self, server: Server, row: str, load: Callable[[], Load], *, size: int = 0, column: str = ""
    ) -> Load:
        """Run one load, and record it in the tables ``rate``, ``cpu`` and ``p99``.

        With the ``size`` of the objects, the rate is in MB/s.
        """
        column = column or server.name
        self.prepare_run()
        pids = server.pids()
        cpu_before = cpu_seconds(pids)
        done = load()
        cpu = cpu_seconds(pids) - cpu_before
        rate = done.requests / done.seconds if done.seconds else 0.0
        if size:
            self.record("rate", row, column, rate * size / 1e6, "MB/s", errors=done.errors)
        else:
            self.record("rate", row, column, rate, "/s", errors=done.errors)
        if done.errors:
            print(f"  {done.errors} errors: {done.told[:200]!r}", file=sys.stderr)
        if done.requests and done.latency:
            self.record("p99", row, column, done.latency["99"], "ms")
        if done.requests and pids:
            self.record("cpu", row, column, 1e6 * cpu / done.requests, "µs")
        return done

    def prepare_run(self) -> None:
        os.sync()  # otherwise this run would pay for writes of the previous one
        self.settle()

    def settle(self) -> None:
        """Wait at most SETTLE seconds until the servers have completed their background work."""
        pids = [pid for server in self.servers for pid in server.pids()]
        end = time.monotonic() + SETTLE
        while time.monotonic() < end:
            before = cpu_seconds(pids)
            time.sleep(0.1)
            if cpu_seconds(pids) - before < 0.03:
                return

    def record(self, table: str, row: str, column: str, value: float, unit: str, *, errors: int = 0) -> None:
        """Add the result of one round to a cell."""
        figure = self._figure(table, row, column, unit)
        figure.values.append(float(f"{value:.4g}"))
        figure.errors += errors
        if table not in ("cpu", "p95", "p99"):
            result = f"{value:10,.1f} {unit} ({table})"
            print(f"{time.strftime('%X')} {row:44} {column:22} {result}", file=sys.stderr)

    def record_failure(self, units: Mapping[str, str], row: str, column: str, load: Load) -> None:
        """Add the errors of a run to its cells, and no result. ``units`` has the unit of each table."""
        for table, unit in units.items():
            self._figure(table, row, column, unit).errors += load.errors
        errors = f"{load.errors:,} requests failed, first: {load.told!r}"
        print(f"{time.strftime('%X')} {row:44} {column:22} {errors}", file=sys.stderr)

    def exit_after_failures(self) -> None:
        """End the program with the status 1 if a run has had errors."""
        if failed := dict.fromkeys(figure.column for figure in self.results.figures if figure.errors):
            raise SystemExit(f"Requests to {', '.join(failed)} failed. Runs with errors have no result.")

    def _figure(self, table: str, row: str, column: str, unit: str) -> Figure:
        for figure in self.results.figures:
            if (figure.table, figure.row, figure.column) == (table, row, column):
                return figure
        self.results.figures.append(Figure(table, row, column, unit))
        return self.results.figures[-1]


def _check_folders(options: argparse.Namespace) -> None:
    """Fail before the first run, and not when the results are written."""
    if options.directory and not (options.directory.is_dir() and os.access(options.directory, os.W_OK)):
        raise SystemExit(f"--directory: {options.directory} is not a writable folder")
    with suppress(OSError):
        options.output.mkdir(parents=True, exist_ok=True)
    if not (os.access(options.output, os.W_OK) and options.output.is_dir()):
        raise SystemExit(f"--output: {options.output} is not a writable folder, so name another one")


def _server_names(options: argparse.Namespace) -> list[str]:
    names = list(options.servers)
    if options.old and names:
        program, colon, settings = names[0].partition(":")
        names.insert(1, f"{program}@{options.old}{colon}{settings}")
    return names


def _command_line() -> str:
    """The command line of this program without secrets."""
    words = [re.sub(r"(=https?://[^,]*,[^,]*),.*", r"\1,SECRET", word) for word in sys.argv[1:]]
    return shlex.join(["python", f"tests/performance/{Path(sys.argv[0]).name}", *words])
