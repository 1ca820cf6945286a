"""Servers and commands on a file system that ``simulation.c`` changes."""

from __future__ import annotations

import contextlib
from pathlib import Path

import pytest

from tests.faults.durability.preloaded import compiled
from tests.support.commands import run_command
from tests.support.forking import Warm
from tests.support.server import ServerProcess
from tests.support.shell import environment


class Simulation:
    """``at`` is the folder that behaves like the other file system."""

    def __init__(self, name: str, at: Path, warm: Warm, stack: contextlib.ExitStack, prelude: str) -> None:
        self.at = at
        self._warm = warm
        self._stack = stack
        self._prelude = prelude
        self.environ = {"FILE_SYSTEM": name, "FILE_SYSTEM_AT": str(at)}

    def server(self, folder: Path | None = None, **options) -> ServerProcess:
        server = ServerProcess(
            folder or self.at / "store",
            warm=self._warm,
            environ=self.environ,
            prelude=self._prelude,
            **options,
        )
        self._stack.callback(server.kill)
        return server

    def run(self, *arguments: object, status: int = 0) -> str:
        env = {**environment(), **self.environ}
        done = run_command(*arguments, env=env, warm=self._warm, prelude=self._prelude)
        assert done.returncode == status, done.stdout + done.stderr
        assert "Traceback" not in done.stderr
        return done.stdout + done.stderr


@pytest.fixture(scope="session")
def simulating(tmp_path_factory):
    library = compiled(Path(__file__).with_name("simulation.c"), tmp_path_factory.mktemp("simulation"))
    with contextlib.closing(Warm({"LD_PRELOAD": str(library)})) as warm:
        yield warm


@pytest.fixture
def simulate(simulating, tmp_path):
    with contextlib.ExitStack() as stack:

        def start(name: str, at: Path | None = None, prelude: str = "") -> Simulation:
            at = at or tmp_path / "drive"
            at.mkdir(parents=True, exist_ok=True)
            return Simulation(name, at.resolve(), simulating, stack, prelude)

        yield start
