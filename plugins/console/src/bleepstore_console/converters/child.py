"""The child's side of a converter: sets its limits, and answers requests until the server closes the socket.

Standard input is a socket. The server sends a length and that many bytes. The child sends a status, a length
and that many bytes: once when it is ready, and once for each request.

Authority: https://docs.python.org/3/library/resource.html. macOS does not enforce limits of memory.
"""

from __future__ import annotations

import os
import signal
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

REQUEST = struct.Struct("!Q")
REPLY = struct.Struct("!?Q")
"""Whether the content was converted, and the length of the result."""
MAX_MEMORY = 512 * 1024 * 1024
"""Bytes."""
NICENESS = 10


def serve(convert: Callable[[bytes], bytes], max_seconds: float) -> None:
    """Answer requests. The system ends this process if one of them needs more processor time."""
    _restrict()
    # The server reads standard error only if the start fails.
    os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
    with socket.socket(fileno=0) as server, server.makefile("rb") as requests, suppress(ConnectionError):
        server.sendall(REPLY.pack(True, 0))
        while len(header := requests.read(REQUEST.size)) == REQUEST.size:
            content = requests.read(*REQUEST.unpack(header))
            signal.setitimer(signal.ITIMER_PROF, max_seconds)
            try:
                result = convert(content)
                is_converted = True
            except Exception:
                is_converted = False
                result = b""
            server.sendall(REPLY.pack(is_converted, len(result)) + result)
            del content, result


def _restrict() -> None:
    import resource

    signal.signal(signal.SIGPROF, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    with suppress(OSError):
        os.nice(NICENESS)
    for kind, limit in ((resource.RLIMIT_CORE, 0), (resource.RLIMIT_DATA, MAX_MEMORY)):
        with suppress(ValueError, OSError):  # a lower limit is set already, or the system has none
            resource.setrlimit(kind, (limit, limit))
    with suppress(OSError):  # if the machine has no memory left, Linux ends this process first
        Path("/proc/self/oom_score_adj").write_text("1000")
