"""The servers of a benchmark. They are started by the benchmark, or already running.

Names for ``--servers``:

- ``bleepstore`` (with ``server.workers: auto``), ``bleepstore:2`` (two workers), or with settings
  ``bleepstore:2:server.http=asgi:metadata.durability=relaxed``
- ``bleepstore@COMMIT``: the code of an earlier commit, with the same Python and libraries
- ``cluster``: three nodes on this machine. ``cluster:6`` has six, and ``cluster@COMMIT:6`` runs earlier code
- ``minio:4``: four nodes of MinIO on this machine
- ``garage``, ``minio``, ``seaweedfs``, ``rclone``: see ``peers.py``. ``make bench-tools`` installs them

Only ``bench_cluster.py`` sends requests to all nodes. The other programs use the first one.

``--peer NAME=URL[,ACCESS,SECRET[,REGION]]`` adds a running server. Its processes are those that listen on its
port.
"""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar
from urllib.parse import urlsplit

sys.path.append(str(Path(__file__).resolve().parents[2]))

from presigned import Presigner
from processes import listeners

from tests.support.accounts import FIRST
from tests.support.certificates import Authority
from tests.support.commands import command
from tests.support.ports import answers, free_port
from tests.support.releases.commit_code import export
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import PATIENCE

STOP = 10.0
"""Seconds after which a server that does not stop is killed."""


@dataclass
class Node:
    """A part of a server that has its own S3 endpoint."""

    url: str
    pids: list[int]


@dataclass
class Server(ABC):
    """A server. It can be started again after ``stop``, with the same data."""

    name: str
    directory: Path
    """The directory of its data. All servers of a run use the same disk."""
    durability: str = "unknown"
    """Which data is synced before a PUT returns."""
    access_key: str = FIRST.access_key
    secret_key: str = FIRST.secret_key
    region: str = "us-east-1"
    url: str = ""
    made: list[str] = field(default_factory=list)
    """Buckets that the benchmark has created."""
    tls: Authority | None = None
    """The certificate with which the next start serves HTTPS."""
    supports_tls: ClassVar[bool] = False

    @abstractmethod
    def start(self) -> None:
        """Start the server and wait until it answers a request."""

    @abstractmethod
    def stop(self) -> None:
        """Stop the server with all its children."""

    def discard(self) -> None:
        """Stop the server and delete its data."""
        self.stop()
        remove(self.directory)

    @abstractmethod
    def pids(self) -> list[int]:
        """The main processes of the server. Empty if it is stopped or runs on another machine."""

    @abstractmethod
    def version(self) -> str:
        """The version of the server."""

    def nodes(self) -> list[Node]:
        """The nodes of a running server."""
        return [Node(self.url, self.pids())]

    def timed_start(self) -> float:
        """Start the server, and return the seconds until its first response."""
        begun = time.perf_counter()
        self.start()
        return time.perf_counter() - begun

    @property
    def port(self) -> int:
        return urlsplit(self.url).port or 80

    def presigner(self) -> Presigner:
        return Presigner(self.url, self.access_key, self.secret_key, self.region)

    def aws_variables(self) -> dict[str, str]:
        """The variables with the keys and the region of this server, for a client."""
        return {
            "AWS_ACCESS_KEY_ID": self.access_key,
            "AWS_SECRET_ACCESS_KEY": self.secret_key,
            "AWS_DEFAULT_REGION": self.region,
        }


@dataclass
class BleepStore(Server):
    """The server of this checkout, or the command in ``BLEEPSTORE_COMMAND``."""

    workers: str = "auto"
    settings: dict[str, dict[str, object]] = field(default_factory=dict)
    commit: str = ""
    """The commit that runs instead of this checkout."""
    code: dict[str, str] = field(default_factory=dict)
    """The variables that select the code of ``commit``."""
    environ: dict[str, str] = field(default_factory=dict)
    """Further variables."""
    _process: ServerProcess | None = None
    supports_tls = True

    def __post_init__(self) -> None:
        self.durability = (
            "nothing"
            if self.settings.get("metadata", {}).get("durability") == "relaxed"
            else "data, directory entry and metadata"
        )

    @property
    def data(self) -> Path:
        """The data directory."""
        return self.directory / "data"

    @property
    def database(self) -> Path:
        return self.data / "metadata.db"

    def use_commit(self, commit: str) -> None:
        """Run the code of this commit instead of the checkout."""
        self.commit = commit
        self.code = _code_of(commit, self.directory)

    def start(self) -> None:
        settings = dict(self.settings)
        if self.tls:
            files = {"certificate": str(self.tls.certificate), "key": str(self.tls.key)}
            settings["server"] = {**settings.get("server", {}), "tls": files}
        self._process = ServerProcess(
            self.directory,
            workers=self.workers,  # type: ignore[arg-type] - goes to the command line as it is
            settings=settings,
            environ=self.environ,
            code=self.code,
            forked=False,
        ).start()
        self.url = self._process.url

    def stop(self) -> None:
        if self._process:
            self._process.stop()
            self._process = None

    def pids(self) -> list[int]:
        return [self._process.process.pid] if self._process and self._process.process else []

    def version(self) -> str:
        return self.commit or this_version()


@dataclass
class Given(Server):
    """A server that was started outside the benchmark."""

    durability: str = "depends on its configuration"

    def start(self) -> None:
        if not answers(self.url):
            raise SystemExit(f"{self.name}: no server answers at {self.url}")

    def stop(self) -> None:
        """Do nothing. The server continues to run."""

    def pids(self) -> list[int]:
        """The processes on this machine that listen on the port of the server."""
        local = urlsplit(self.url).hostname in ("127.0.0.1", "localhost", "::1")
        return listeners(self.port) if local else []

    def version(self) -> str:
        return ""


@dataclass
class Program(Server):
    """A server that one command starts. Subclasses define the command."""

    _child: subprocess.Popen[bytes] | None = None

    @abstractmethod
    def program(self) -> str:
        """The path of the program."""

    @abstractmethod
    def arguments(self) -> list[str]:
        """The arguments of the program, with ``self.url`` and ``self.directory``."""

    def variables(self) -> dict[str, str]:
        """Additional environment variables."""
        return {}

    def ready(self) -> bool:
        """Whether the server answers requests."""
        return answers(self.url)

    def start(self) -> None:
        self.launch(free_port())
        self.wait_until_ready()

    def check_installed(self) -> None:
        if not Path(self.program()).exists():
            raise SystemExit(f"{self.name} is not installed: run `make bench-tools`")

    def launch(self, port: int) -> None:
        """Start the program without waiting for it."""
        self.check_installed()
        self.directory.mkdir(parents=True, exist_ok=True)
        self.url = f"{'https' if self.tls else 'http'}://127.0.0.1:{port}"
        with (self.directory / "log").open("ab") as log:
            self._child = subprocess.Popen(
                [self.program(), *self.arguments()],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                env={**environment(), **self.variables()},
                cwd=self.directory,
                start_new_session=True,
            )

    def wait_until_ready(self) -> None:
        assert self._child is not None
        end = time.monotonic() + PATIENCE
        while not self.ready():
            if self._child.poll() is not None or time.monotonic() > end:
                self.stop()
                log_text = (self.directory / "log").read_text(errors="replace")
                raise RuntimeError(f"{self.name} did not start:\n{log_text[-4000:]}")
            time.sleep(0.002)

    def stop(self) -> None:
        """Send SIGTERM, and after STOP seconds SIGKILL to the remaining processes."""
        if self._child is None:
            return
        self._child.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._child.wait(STOP)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._child.pid, signal.SIGKILL)
        self._child.wait()
        self._child = None

    def discard(self) -> None:
        """Kill the program, because an orderly stop can take long."""
        if self._child is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._child.pid, signal.SIGKILL)
        super().discard()

    def pids(self) -> list[int]:
        return [self._child.pid] if self._child else []


@dataclass
class Cluster(Program):
    """``bleepstore cluster dev``: several nodes and their logs on this machine."""

    durability: str = "data on two nodes, and metadata in most copies of the log"
    count: int = 3
    commit: str = ""
    """The commit that runs instead of this checkout."""

    def program(self) -> str:
        return command()[0]

    def arguments(self) -> list[str]:
        options = [f"--nodes={self.count}", f"--port={self.port}"]
        return [*command()[1:], "cluster", "dev", f"{self.directory}/nodes", *options]

    def variables(self) -> dict[str, str]:
        return _code_of(self.commit, self.directory) if self.commit else {}

    def start(self) -> None:
        super().start()
        assert self._child is not None
        # The command asks all nodes for their status each second. Other clusters do not have this cost.
        self._child.send_signal(signal.SIGSTOP)

    def stop(self) -> None:
        if self._child is not None:
            self._child.send_signal(signal.SIGCONT)
        super().stop()

    def ready(self) -> bool:
        """Whether all nodes are in service. Also sets the URL of the first node."""
        nodes = self.nodes()
        if len(nodes) < self.count:
            return False
        self.url = nodes[0].url
        return True

    def nodes(self) -> list[Node]:
        """The nodes that have been in service, according to the log."""
        text = (self.directory / "log").read_text()
        pids = dict(re.findall(r"^node-\d +(\S+) +pid (\d+) +in service$", text, re.MULTILINE))
        return [Node(url, [int(pid)]) for url, pid in sorted(pids.items())]

    def version(self) -> str:
        return self.commit or this_version()


def _code_of(commit: str, directory: Path) -> dict[str, str]:
    """The variables that select the code of a commit, for the server with this directory."""
    code = export(commit, directory.with_name(f"{directory.name}-code"))
    if code is None:
        raise SystemExit(f"git cannot export {commit}: use a clone that has this commit")
    return code


def this_version() -> str:
    """The version of ``bleepstore`` in this checkout."""
    try:
        output = subprocess.check_output([*command(), "--version"], text=True)
    except (OSError, subprocess.CalledProcessError):
        raise SystemExit(
            f"`{shlex.join(command())}` does not run: install BleepStore with `pip install .`, or name a "
            "running server with --peer"
        ) from None
    return output.split()[-1]


def remove(directory: Path) -> None:
    """Delete the data of a server."""
    shutil.rmtree(directory, ignore_errors=True)
