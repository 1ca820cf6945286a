"""The image without a container engine: its entry point, command, user and scripts, from the Dockerfile.

A folder stands for the file system, and the ports 9000 and 9001 become free ports of 127.0.0.1. Only the
paths of ``_PATHS`` and of mounts are moved into the folder: **a command must not write to any other path**.
The build of the image is left to `make test-containers`.

If the tests run as root, processes and folders have their real users and owners. A process keeps the right to
read all files, because Python and the test's folder can be below folders that only root may enter. Otherwise
all processes run as the developer, and a folder that the container's user could not write is read-only.
"""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config

from tests.support.repository import ROOT
from tests.support.waiting import PATIENCE, wait_for

DOCKERFILE = (ROOT / "Dockerfile").read_text()
_PATHS = ("data", "export", "bitnami", "minio", "certs", "keys", "root/.minio", "usr/bin", "dev/shm")
_ADDRESS = re.compile(r"(?<![^\s=\"]):900[01]\b")
_ENDPOINT = re.compile(r"(?:endpoint +|API: )(https?)://\S+:(\d+)\n")
_FREE_PORTS = {"BLEEPSTORE_SERVER_PORT": "0", "MINIO_ADDRESS": ":9000", "MINIO_CONSOLE_ADDRESS": ":9001"}


def stages(target: str | None = None) -> str:
    """The instructions of a target, after those of the stages that it is built from. Default: the last."""
    texts: dict[str, str] = {}
    for base, name, text in re.findall(r"^FROM (\S+) AS (\S+)\n((?:(?!FROM ).*\n)*)", DOCKERFILE, re.M):
        texts[name] = texts.get(base, "") + text
    return texts[target or list(texts)[-1]]


def instruction(name: str, target: str | None = None) -> list[str]:
    """The command of ``ENTRYPOINT``, ``CMD`` or ``HEALTHCHECK``."""
    return list(json.loads(re.findall(rf"^{name} [^\[\n]*(\[.+)$", stages(target), re.MULTILINE)[-1]))


def _as_user(uid: int, gid: int) -> list[str]:
    ids = [f"--reuid={uid}", f"--regid={gid}", "--clear-groups"]
    reading = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
    return ["setpriv", *ids, *reading, "--securebits=+no_setuid_fixup"]  # the last one is for access(2)


@cache
def has_real_users() -> bool:
    """Whether processes can run as other users. Root in an unprivileged container lacks the capability."""
    if os.geteuid() != 0:
        return False
    return subprocess.run([*_as_user(1, 1), "true"], capture_output=True).returncode == 0


class Container:
    """The files and variables of a container, and the processes that run in it.

    ``target`` is a stage of the Dockerfile. ``user`` is ``UID`` or ``UID:GID``, as in a compose file.
    """

    def __init__(
        self,
        folder: Path,
        environment: Mapping[str, str] | None = None,
        *,
        target: str | None = None,
        user: str | None = None,
    ) -> None:
        self.root = folder / "root"
        self.url = ""
        self.target = target
        self.stdout = folder / "stdout"
        self.stderr = folder / "stderr"
        self._paths = list(_PATHS)
        self._environment = dict(environment or {})
        image = stages(target)
        uid, _, gid = (user or ["0", *re.findall(r"^USER (\S+)$", image, re.MULTILINE)][-1]).partition(":")
        self.uid = int(uid)
        self.gid = int(gid or 0)
        self._create_files(image)
        self.environ = {
            "PATH": f"{self.root / 'usr/bin'}:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "HOME": str(self.root / "root" if self.uid == 0 else self.root),
            "TMPDIR": str(self.root / "tmp"),
            "XDG_RUNTIME_DIR": str(self.root / "dev/shm"),
        }
        of_image = dict(re.findall(r"^ENV (\w+)=(\S+)$", image, re.MULTILINE))
        variables = {**of_image, **_FREE_PORTS, **self._environment}
        self.environ |= {name: self._local(value) for name, value in variables.items()}

    def _create_files(self, image: str) -> None:
        for name in ("dev/shm", "tmp", "usr/bin", "root"):
            (self.root / name).mkdir(parents=True)
        for name in ("dev/shm", "tmp"):
            (self.root / name).chmod(0o1777)
        ((scripts, programs),) = re.findall(r"install -m 755 /source/(\S+) /(\S+)", image)
        for script in ROOT.glob(scripts):
            copy = self.root / programs / script.name
            copy.write_text(self._local_paths(script.read_text()))
            copy.chmod(0o755)
        ((mode, uid, gid, paths),) = re.findall(r"install -d -m (\d+) -o (\d+) -g (\d+) (.+)", image)
        for path in paths.split():
            self.path(path).mkdir()
            self._set_owner(self.path(path), int(uid), int(gid), int(mode, 8))

    def _set_owner(self, folder: Path, uid: int, gid: int, mode: int) -> None:
        if has_real_users():
            os.chown(folder, uid, gid)
        elif self.uid not in (0, uid) and not (self.gid == gid and mode & 0o020):
            mode = 0o555
        folder.chmod(mode)

    def path(self, path: str) -> Path:
        """The place of an absolute path of the container."""
        return self.root / path.lstrip("/")

    def mount(self, path: str, *, bind: bool = False, owner: tuple[int, int] = (0, 0)) -> Path:
        """Mount a new named volume, or with ``bind`` a directory of the host, and return its folder.

        Docker creates both for root. A named volume takes the owner of the image's folder, if there is one:
        https://docs.docker.com/engine/storage/volumes/#populate-a-volume-using-a-container. ``owner`` is for
        a directory that the host already has.
        """
        folder = self.path(path)
        if bind or not folder.exists():
            folder.mkdir(parents=True, exist_ok=True)
            self._set_owner(folder, *owner, 0o755)
        self._paths.append(path.strip("/"))
        self.environ |= {name: self._local(value) for name, value in self._environment.items()}
        return folder

    def _local_paths(self, text: str) -> str:
        paths = "|".join(map(re.escape, self._paths))
        return re.sub(rf"(?<![^\s=\"'])/(?=(?:{paths})\b)", f"{self.root}/", text)

    def _local(self, word: str) -> str:
        return _ADDRESS.sub("127.0.0.1:0", self._local_paths(word)).replace("0.0.0.0", "127.0.0.1")

    def _words(self, command: Sequence[str]) -> list[str]:
        words = [self._local(word) for word in command]
        if has_real_users():
            return [*_as_user(self.uid, self.gid), *words] if self.uid or self.gid else words
        # Without capabilities, root cannot write a read-only folder.
        return ["setpriv", "--bounding-set=-all", "--inh-caps=-all", *words] if os.geteuid() == 0 else words

    def execute(self, *command: str, **environ: str) -> subprocess.CompletedProcess[str]:
        """Run a command without the entry point, like ``docker exec`` and health checks."""
        options: Any = {"cwd": self.root, "env": {**self.environ, **environ}, "stdin": subprocess.DEVNULL}
        words = self._words(command)
        return subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE, **options)

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        """Run a command that ends, like ``docker run``."""
        return self.execute(*self._with_entry_point(command))

    def _with_entry_point(self, command: Sequence[str]) -> list[str]:
        return [*instruction("ENTRYPOINT", self.target), *(command or instruction("CMD", self.target))]

    @contextmanager
    def serving(
        self, command: Sequence[str] = (), entrypoint: Sequence[str] = ()
    ) -> Iterator[subprocess.Popen[bytes]]:
        """Run a server, like ``docker run``. At the end, its processes are killed."""
        words = [*entrypoint, *command] if entrypoint else self._with_entry_point(command)
        with self.stdout.open("w") as stdout, self.stderr.open("w") as stderr:
            options: Any = {"cwd": self.root, "env": self.environ, "stdout": stdout, "stderr": stderr}
            process = subprocess.Popen(self._words(words), start_new_session=True, **options)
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
    """Signal only the first process, like ``docker stop``."""
    process.terminate()
    return process.wait(PATIENCE)
