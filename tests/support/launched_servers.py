"""The fixtures ``launch`` and ``shared_server``, for unit tests. A ``conftest.py`` imports them."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.support.forking import fork, shared_warm
from tests.support.waiting import PATIENCE, wait_for


class Server:
    """A running ``bleepstore serve``."""

    def __init__(self, process: Any, folder: Path) -> None:
        self.process = process
        self.folder = folder

    @property
    def out(self) -> str:
        """The standard output: the banner."""
        return (self.folder / "out").read_text()

    @property
    def err(self) -> str:
        """The standard error: the log."""
        return (self.folder / "err").read_text()

    @property
    def complaints(self) -> str:
        """The log without INFO lines."""
        return "".join(line for line in self.err.splitlines(keepends=True) if " INFO " not in line)

    @property
    def port(self) -> int:
        """The port in the banner."""
        found = re.search(r"endpoint +https?://\S+:(\d+)\n", self.out)
        assert found is not None, self.out
        return int(found[1])

    def wait_with_output(self, condition: Callable[[], Any], what: str) -> Any:
        """Call ``wait_for``, and add the output of the server to its error."""
        return wait_for(condition, lambda: f"no {what} in {PATIENCE} s: {self.out}{self.err}")

    def ready(self) -> "Server":
        """Wait for the whole banner."""
        self.wait_with_output(lambda: "Ctrl-C" in self.out or self.process.poll() is not None, "banner")
        assert self.process.poll() is None, self.err
        return self

    def end(self, number: int = signal.SIGTERM) -> int:
        """Send a signal and return the exit code."""
        self.process.send_signal(number)
        return self.process.wait(PATIENCE)


@pytest.fixture
def launch(tmp_path: Path) -> Iterator[Callable[..., Server]]:
    """``launch(*ARGUMENTS, environ={...})``: start a server on a free port without waiting for it.

    ``through``: a command that runs the server command in its arguments. Without it, the server is forked.
    ``prelude``: Python that a forked server runs before it starts.
    """
    with _servers_in(tmp_path) as start:
        yield start


@pytest.fixture(scope="module")
def shared_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """One server for all tests of a module. Each test must delete its data."""
    with _servers_in(tmp_path_factory.mktemp("shared")) as start:
        yield start().ready()


INSIDE = """
import os
os.chdir({folder!r})
os.dup2(os.open("err", os.O_WRONLY | os.O_APPEND), 2)
"""
"""Code that a forked server runs first: it sets the current directory and writes the log to a file."""


@contextlib.contextmanager
def _servers_in(place: Path) -> Iterator[Callable[..., Server]]:
    servers: list[Server] = []

    def start(
        *arguments: str,
        environ: Mapping[str, str] | None = None,
        port: int = 0,
        through: Sequence[str] = (),
        stdin: int = subprocess.DEVNULL,
        prelude: str = "",
    ) -> Server:
        folder = place / f"server-{len(servers)}"
        folder.mkdir()
        kept = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "MINIO_"))}
        kept["BLEEPSTORE_METADATA_DURABILITY"] = "relaxed"  # no test simulates a power failure
        command = ["serve", "--port", str(port), *arguments]
        variables = {**kept, **(environ or {})}
        with (folder / "out").open("w") as out, (folder / "err").open("w") as err:
            if not through:
                inside = INSIDE.format(folder=str(folder))
                process = fork(folder / "out", command, variables, inside + prelude, shared_warm(prelude))
            else:
                process = subprocess.Popen(
                    [*through, sys.executable, "-m", "bleepstore", *command],
                    cwd=folder,
                    env=variables,
                    stdin=stdin,
                    stdout=out,
                    stderr=err,
                    text=True,
                    start_new_session=True,  # so that the fixture can kill the whole process group
                )
        servers.append(Server(process, folder))
        return servers[-1]

    try:
        yield start
    finally:
        for server in servers:
            with contextlib.suppress(ProcessLookupError, PermissionError):  # macOS refuses it for zombies
                os.killpg(server.process.pid, signal.SIGKILL)
            server.process.wait()
