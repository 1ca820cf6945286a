"""Runs ``aws s3api`` against a server of a test, and reads the examples of its manual."""

from __future__ import annotations

import json
import os
import subprocess
from importlib.resources import files
from pathlib import Path
from typing import Any

from tests.support.accounts import FIRST
from tests.support.server import ServerProcess


def example_text(command: str) -> str:
    """The examples of ``aws s3api COMMAND``. Call it in a test: `make test` does not install AWS CLI."""
    return (files("awscli") / "examples" / "s3api" / f"{command}.rst").read_text()


class AwsCli:
    """``aws s3api`` for one bucket."""

    def __init__(self, program: Path, server: ServerProcess, folder: Path, bucket: str) -> None:
        self.program = program
        self.url = server.url
        self.folder = folder
        self.bucket = bucket
        self.environment = {
            **os.environ,
            "HOME": str(folder),
            "AWS_ACCESS_KEY_ID": FIRST.access_key,
            "AWS_SECRET_ACCESS_KEY": FIRST.secret_key,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
        }

    def run(self, operation: str, *options: str) -> subprocess.CompletedProcess[str]:
        command = [str(self.program), "--endpoint-url", self.url, "s3api", operation, "--bucket", self.bucket]
        return subprocess.run(
            [*command, *options],
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=120,
        )

    def __call__(self, operation: str, *options: str) -> Any:
        """The reply of an operation that succeeds."""
        done = self.run(operation, *options)
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or "{}")
