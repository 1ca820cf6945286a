"""``bleepstore`` commands without the time that imports take: forked like the servers of ``warm_server``."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path

from server_process import PATIENCE, command, environment
from warm_server import fork

PRELUDE = """
import os
os.environ.clear()
os.environ.update({environ!r})
os.chdir({folder!r})
os.dup2(os.open({errors!r}, os.O_WRONLY | os.O_APPEND), 2)
"""


def run_command(
    *arguments: object,
    env: Mapping[str, str] | None = None,
    cwd: Path | None = None,
    timeout: float = PATIENCE,
    prelude: str = "",
) -> subprocess.CompletedProcess[str]:
    """Run ``bleepstore ARGUMENTS`` in its own process, like ``subprocess.run`` with captured text.

    ``env`` is the whole environment. Variables that Python reads at its start have no effect.
    ``prelude`` is Python that the forked process runs first.
    """
    words, environ = [*map(str, arguments)], dict(environment() if env is None else env)
    if "BLEEPSTORE_COMMAND" in os.environ:
        line = [*command(), *words]
        return subprocess.run(line, env=environ, cwd=cwd, capture_output=True, text=True, timeout=timeout)
    with tempfile.TemporaryDirectory() as folder:
        output, errors = Path(folder, "output"), Path(folder, "errors")
        output.touch()
        errors.touch()
        prelude += PRELUDE.format(environ=environ, folder=str(cwd or Path.cwd()), errors=str(errors))
        process = fork(output, words, {}, prelude)
        try:
            status = process.wait(timeout)
        finally:
            process.kill()
            process.wait()
        return subprocess.CompletedProcess(words, status, output.read_text(), errors.read_text())
