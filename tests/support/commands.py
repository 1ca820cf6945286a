"""Runs ``bleepstore`` commands. They are forked like servers, which saves the time for imports."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path

from tests.support.forking import Warm, fork, release_warm, shared_warm
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

PRELUDE = """
import os
os.environ.clear()
os.environ.update({environ!r})
os.chdir({folder!r})
os.dup2(os.open({errors!r}, os.O_WRONLY | os.O_APPEND), 2)
"""


def command() -> list[str]:
    """Return ``BLEEPSTORE_COMMAND``, or the ``bleepstore`` command of this environment."""
    named = os.environ.get("BLEEPSTORE_COMMAND")
    if named:
        return shlex.split(named)
    beside = Path(sys.executable).with_name("bleepstore")
    found = str(beside) if beside.exists() else shutil.which("bleepstore")
    return [found] if found else [sys.executable, "-m", "bleepstore"]


def run_command(
    *arguments: object,
    env: Mapping[str, str] | None = None,
    cwd: Path | None = None,
    timeout: float = PATIENCE,
    prelude: str = "",
    warm: Warm | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run ``bleepstore ARGUMENTS`` in its own process, like ``subprocess.run`` with captured text.

    ``env`` is the whole environment. Variables that Python reads at its start have no effect.
    ``prelude`` is Python that the forked process runs first, and ``warm`` the process that forks it.
    """
    words = [*map(str, arguments)]
    environ = dict(environment() if env is None else env)
    if "BLEEPSTORE_COMMAND" in os.environ and warm is None:
        line = [*command(), *words]
        return subprocess.run(line, env=environ, cwd=cwd, capture_output=True, text=True, timeout=timeout)
    with tempfile.TemporaryDirectory() as folder:
        output = Path(folder, "output")
        errors = Path(folder, "errors")
        output.touch()
        errors.touch()
        warm = warm or shared_warm(prelude)
        prelude += PRELUDE.format(environ=environ, folder=str(cwd or Path.cwd()), errors=str(errors))
        process = fork(output, words, {}, prelude, warm)
        try:
            status = process.wait(timeout)
        finally:
            process.kill()
            process.wait()
        return subprocess.CompletedProcess(words, status, output.read_text(), errors.read_text())


def run(*arguments, status=0, environ=None) -> str:
    """Run a command that must end with this status. Returns all its output."""
    done = run_command(*arguments, env={**environment(), **(environ or {})})
    assert done.returncode == status, done.stdout + done.stderr
    assert "Traceback" not in done.stderr
    return done.stdout + done.stderr


def run_release(code: Mapping[str, str], *arguments: object, status: int = 0) -> str:
    """Run a command of an earlier release. ``code`` is from ``release_code.environment_of``."""
    done = run_command(*arguments, env={**environment(), **code}, warm=release_warm(code))
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr
