#!/usr/bin/env python3
"""Measures the resident memory of an idle server on several Pythons, next to that of the bare interpreter.

Each argument is a virtual environment with BleepStore. The server has one worker and reads a YAML file. It is
measured after its start, and again after a health check, ``bleepstore status``, and one PUT and one GET of
10 MiB. A first run writes the bytecode files, and is not measured.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import tempfile
import time
from pathlib import Path
from urllib.request import urlopen

from bench import Bench, arguments
from processes import memory

from tests.support.server import ServerProcess

BODY = bytes(10 * 1024 * 1024)


def bare_interpreter(python: Path) -> tuple[str, int]:
    """The version of an interpreter, and its resident bytes while it waits for input."""
    program = "import sys; print(sys.version.split()[0], flush=True); sys.stdin.read()"
    pipe = subprocess.PIPE
    with subprocess.Popen([python, "-c", program], stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdout is not None
        version = process.stdout.readline().strip()
        return version, memory(process.pid)[0]


def use(server: ServerProcess) -> None:
    urlopen(f"{server.url}/_bleepstore/health/ready").close()
    server.run("status")
    server.s3.create_bucket(Bucket="bucket")
    server.s3.put_object(Bucket="bucket", Key="large", Body=BODY)
    server.s3.get_object(Bucket="bucket", Key="large")["Body"].read()


def idle_server(rest: float) -> tuple[int, int]:
    """The resident bytes of a new server, before and after its first use."""
    with tempfile.TemporaryDirectory(prefix="bleepstore-memory-") as directory:
        server = ServerProcess(Path(directory), workers=1, forked=False)
        try:
            server.start()
            assert server.process is not None
            time.sleep(rest)
            before = memory(server.process.pid)[0]
            use(server)
            time.sleep(rest)
            return before, memory(server.process.pid)[0]
        finally:
            server.kill()


def main() -> None:
    parser = arguments(__doc__, [])
    parser.add_argument("--environments", type=Path, nargs="+", required=True)
    parser.add_argument("--idle", type=float, default=4.0, help="seconds after which a server is idle")
    options = parser.parse_args()
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    with Bench(options) as bench:
        for environment in options.environments:
            programs = environment.absolute() / "bin"
            os.environ["BLEEPSTORE_COMMAND"] = shlex.quote(str(programs / "bleepstore"))
            idle_server(rest=0)
            version, bare = bare_interpreter(programs / "python")
            started, used = idle_server(options.idle)
            sizes = {"bare interpreter": bare, "after startup": started, "after the first use": used}
            for column, size in sizes.items():
                bench.record("resident", f"Python {version}", column, size / 1e6, "MB")


if __name__ == "__main__":
    main()
