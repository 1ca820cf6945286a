"""The real ``mc``, from `make emulators`. Tests that use it have the marker ``system``."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

from tests.support.accounts import FIRST
from tests.support.emulators.aws import program
from tests.support.waiting import PATIENCE


class Mc:
    """``mc`` with its own configuration in ``folder``. Its alias ``s3`` is the server at ``url``."""

    def __init__(
        self, folder: Path, url: str, access_key: str = FIRST.access_key, secret_key: str = FIRST.secret_key
    ) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder = folder
        self.path = program("minio", "mc")
        self.environ = {
            "PATH": f"{Path(self.path).parent}{os.pathsep}{os.environ['PATH']}",
            "HOME": str(folder),
            "MC_CONFIG_DIR": str(folder / ".mc"),
        }
        self("alias", "set", "s3", url, access_key, secret_key, "--api", "s3v4")

    def attempt(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run a command that may fail."""
        options: Any = {"cwd": self.folder, "env": self.environ, "stdin": subprocess.DEVNULL}
        command = [self.path, *arguments]
        return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, **options)

    def __call__(self, *arguments: str) -> str:
        """The output of a command that must succeed."""
        done = self.attempt(*arguments)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def json(self, *arguments: str) -> list[Any]:
        """The messages that a command prints with ``--json``."""
        return [json.loads(line) for line in self("--json", *arguments).splitlines()]
