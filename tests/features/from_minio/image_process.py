"""The image without a container engine: its entry point, command and scripts, as the Dockerfile has them.

A folder stands for the file system, and the ports 9000 and 9001 become free ports of 127.0.0.1. The build of
the image and its user are left to `make test-containers`.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config

from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE, wait_for

DOCKERFILE = (ROOT / "Dockerfile").read_text()
_PATH = re.compile(r"(?<![^\s=])/(?=(?:data|minio|certs|usr/bin|dev/shm)\b)")
_ADDRESS = re.compile(r"(?<![^\s=\"]):900[01]\b")
_ENDPOINT = re.compile(r"(?:endpoint +|API: )(https?)://\S+:(\d+)\n")
_FREE_PORTS = {"BLEEPSTORE_SERVER_PORT": "0", "MINIO_ADDRESS": ":9000", "MINIO_CONSOLE_ADDRESS": ":9001"}


def instruction(name: str) -> list[str]:
    """The command of ``ENTRYPOINT``, ``CMD`` or ``HEALTHCHECK``."""
    (words,) = re.findall(rf"^{name} [^\[\n]*(\[.+)$", DOCKERFILE, re.MULTILINE)
    return list(json.loads(words))


class Container:
    """The files and variables of a container, and the processes that run in it."""

    def __init__(self, folder: Path, environment: Mapping[str, str] | None = None) -> None:
        self.root, self.url = folder / "root", ""
        self.stdout, self.stderr = folder / "stdout", folder / "stderr"
        for name in ("data", "dev/shm", "tmp", "usr/bin"):
            (self.root / name).mkdir(parents=True)
        ((scripts, target),) = re.findall(r"install -m 755 /source/(\S+) /(\S+)", DOCKERFILE)
        for script in ROOT.glob(scripts):
            Path(shutil.copyfile(script, self.root / target / script.name)).chmod(0o755)
        of_image = dict(re.findall(r"^ENV (\w+)=(\S+)$", DOCKERFILE, re.MULTILINE))
        variables = {**of_image, **_FREE_PORTS, **(environment or {})}
        self.environ = {
            "PATH": f"{self.root / target}:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(self.root),
            "TMPDIR": str(self.root / "tmp"),
            "XDG_RUNTIME_DIR": str(self.root / "dev/shm"),
            **{name: self._local(value) for name, value in variables.items()},
        }

    def _local(self, word: str) -> str:
        word = _ADDRESS.sub("127.0.0.1:0", _PATH.sub(f"{self.root}/", word))
        return word.replace("0.0.0.0", "127.0.0.1")

    def execute(self, *command: str, **environ: str) -> subprocess.CompletedProcess[str]:
        """As ``docker exec`` and health checks: without the entry point."""
        options: Any = {"cwd": self.root, "env": {**self.environ, **environ}, "stdin": subprocess.DEVNULL}
        words = [self._local(word) for word in command]
        return subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, **options)

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """As ``docker run`` with a command that ends."""
        return self.execute(*instruction("ENTRYPOINT"), *command)

    @contextmanager
    def serving(
        self, command: Sequence[str] = (), entrypoint: Sequence[str] = ()
    ) -> Iterator[subprocess.Popen[bytes]]:
        """As ``docker run`` with a server. At the end, its processes are killed."""
        words = [*entrypoint, *command]
        if not entrypoint:
            words = [*instruction("ENTRYPOINT"), *(command or instruction("CMD"))]
        with self.stdout.open("w") as stdout, self.stderr.open("w") as stderr:
            options: Any = {"cwd": self.root, "env": self.environ, "stdout": stdout, "stderr": stderr}
            process = subprocess.Popen(list(map(self._local, words)), start_new_session=True, **options)
        try:
            self.url = "{}://127.0.0.1:{}".format(*self.wait_for_output(process, _ENDPOINT).groups())
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def wait_for_output(
        self, process: subprocess.Popen[bytes], pattern: str | re.Pattern[str], *logs: Path
    ) -> Any:
        """The first match in streams of a running process; default: in both."""
        logs = logs or (self.stdout, self.stderr)

        def output() -> str:
            return self.stdout.read_text() + self.stderr.read_text()

        def find() -> re.Match[str] | None:
            match = re.search(pattern, "".join(map(Path.read_text, logs)))
            assert match or process.poll() is None, output()
            return match

        return wait_for(find, output)

    def client(self, access_key: str, secret_key: str) -> Any:
        """An S3 client of the running server."""
        keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
        config = Config(signature_version="s3v4")
        return boto3.client("s3", endpoint_url=self.url, region_name="us-east-1", config=config, **keys)


def stop(process: subprocess.Popen[bytes]) -> int:
    """As ``docker stop``: only the first process gets the signal."""
    process.terminate()
    return process.wait(PATIENCE)
