"""Command-line clients without the time that their imports take: forked from a process that has them.

Tests start the AWS CLI and s3cmd hundreds of times, and each start would take a second or half of one. Each
command is a process of its own all the same, with its arguments, folder, environment, input and output.
"""

from __future__ import annotations

import gc
import importlib
import marshal
import os
import signal
import socket
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import CodeType

# `socket` would import so much that this takes twice as long.
CLIENT = """#!{python} -IS
import _socket, marshal, os, sys
connection = _socket.socket(_socket.AF_UNIX)
connection.connect({address!r})
files = b"".join(number.to_bytes(4, sys.byteorder) for number in (0, 1, 2))
connection.sendmsg([b"x"], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, files)])
connection.sendall(marshal.dumps([sys.argv, os.getcwd(), dict(os.environ)]))
connection.shutdown(_socket.SHUT_WR)
sys.exit(int(connection.recv(4) or 1))
"""
"""A program that is started as the client would be."""


@contextmanager
def warm_program(program: Path, *imported: str) -> Iterator[Path]:
    """A program of the same name that does as this one, a script with its interpreter beside it.

    ``imported``: the modules that take long.
    """
    assert program.exists(), f"{program} is missing"
    python = program.with_name("python")
    with tempfile.TemporaryDirectory() as folder:
        client = Path(folder, program.name)
        address = str(Path(folder, "socket"))
        client.write_text(CLIENT.format(python=python, address=address))
        client.chmod(0o755)
        with (
            socket.create_server(address, family=socket.AF_UNIX) as listening,
            subprocess.Popen(
                [python, __file__, str(listening.fileno()), program, *imported],
                env={},  # each command brings its own
                pass_fds=[listening.fileno()],
            ) as process,
        ):
            try:
                yield client
            finally:
                process.terminate()


def _run(connection: socket.socket, files: list[int], program: CodeType) -> None:
    """Be one command: with the arguments, folder, environment and files of the program that was started."""
    with connection.makefile("rb") as request:
        sys.argv, folder, environ = marshal.load(request)
    os.chdir(folder)
    os.environ.update(environ)
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)
    code: object = 0
    try:
        exec(program, {"__name__": "__main__"})
    except SystemExit as ended:
        code = ended.code
    sys.stdout.flush()
    connection.sendall(b"%d" % (code if isinstance(code, int) else code is not None))


def serve(listening: socket.socket, program: Path, *imported: str) -> None:
    """Fork for each connection, until a signal ends it."""
    compiled = compile(program.read_text(), program, "exec")
    for name in imported:
        importlib.import_module(name)
    gc.freeze()  # else each command looks through all that was imported
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # nobody waits for the commands here
    while True:
        connection, _ = listening.accept()
        with connection:
            _, files, _, _ = socket.recv_fds(connection, 1, 3)
            if not os.fork():
                try:
                    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                    _run(connection, files, compiled)
                except BaseException:
                    traceback.print_exc()
                finally:
                    os._exit(0)
            for file in files:
                os.close(file)


if __name__ == "__main__":
    serve(socket.socket(fileno=int(sys.argv[1])), Path(sys.argv[2]), *sys.argv[3:])
