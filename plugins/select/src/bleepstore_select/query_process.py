"""The program that answers one query. ``running_query`` starts it, and kills it at the timeout."""

from __future__ import annotations

import os
import resource
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

from bleepstore_select import event_stream
from bleepstore_select.query_error import QueryError, out_of_memory
from bleepstore_select.select_request import Limits, parse_request
from bleepstore_select.server_channel import ServerChannel
from bleepstore_select.sql.statement_parser import parse

NICENESS = 10
WATCH_INTERVAL = 0.05
PROGRESS_INTERVAL = 1.0
RESERVED_ADDRESSES = 1024**3
"""Stacks and allocators reserve memory that they do not use, and the kernel's limit counts it."""


def _restrict(memory: int) -> None:
    os.nice(NICENESS)
    limits = {
        resource.RLIMIT_CORE: 0,
        resource.RLIMIT_DATA: 2 * memory + RESERVED_ADDRESSES,
    }
    for kind, limit in limits.items():
        with suppress(ValueError, OSError):  # a lower limit is set already
            resource.setrlimit(kind, (limit, limit))
    with suppress(OSError):  # if the machine has no memory left, Linux ends this process first
        Path("/proc/self/oom_score_adj").write_text("1000")


def _resident_bytes() -> int:
    try:
        return int(Path("/proc/self/statm").read_text().split()[1]) * resource.getpagesize()
    except OSError:
        peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
        return peak if sys.platform == "darwin" else peak * 1024


def _watch(channel: ServerChannel, memory: int, server: int) -> None:
    """End the process if the server has ended, or at the memory limit: DuckDB counts only its buffers."""
    while os.getppid() == server:
        if _resident_bytes() > memory:
            channel.fail(out_of_memory(memory))
        time.sleep(WATCH_INTERVAL)
    os._exit(1)


def _report_progress(channel: ServerChannel) -> None:
    with suppress(OSError):
        while True:
            time.sleep(PROGRESS_INTERVAL)
            channel.send(channel.counters("Progress"))


def _answer(channel: ServerChannel, document: bytes, limits: Limits) -> None:
    request = parse_request(document)
    statement = parse(request.expression)
    # Imported after the checks, so that a wrong request gets its error without waiting for DuckDB.
    from bleepstore_select.execution import execute

    if request.progress:
        threading.Thread(target=_report_progress, args=(channel,), daemon=True).start()
    execute(request, statement, channel, limits)
    progress = channel.counters("Progress") if request.progress else b""
    channel.send(progress + channel.counters("Stats") + event_stream.event("End"), event_stream.LAST)


def main() -> None:
    reads, results, size, document_length, memory, record_bytes, threads = map(int, sys.argv[1:])
    _restrict(memory)
    channel = ServerChannel(socket.socket(fileno=reads), socket.socket(fileno=results), size)
    threading.Thread(target=_watch, args=(channel, memory, os.getppid()), daemon=True).start()
    limits = Limits(memory, record_bytes, threads)
    try:
        _answer(channel, channel.receive(document_length), limits)
    except QueryError as error:
        channel.fail(error)
    except MemoryError:
        channel.fail(out_of_memory(memory))
    except RecursionError:
        channel.fail(QueryError("UnsupportedSqlStructure", "The SQL expression is nested too deeply."))
    except ConnectionError:
        os._exit(1)  # the server has ended
    os._exit(0)  # without waiting for threads that still read the object


if __name__ == "__main__":
    main()
