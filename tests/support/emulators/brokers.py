"""Message brokers for tests of notification targets: nats-server, RabbitMQ, and moto's server for SQS.

nats-server is a Python package of the test environment. ``make emulators`` installs the others.
"""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.support.emulators.aws import program
from tests.support.ports import free_port
from tests.support.waiting import wait_for

PASSWORD = "pass-word@"
"""The password of the user ``kit``. URLs must escape it."""


def _has_running_threads(group: int) -> bool:
    """Whether a thread of a process group is neither stopped nor dead. Without /proc, the answer is no."""
    for process in filter(str.isdigit, os.listdir("/proc") if Path("/proc").is_dir() else ()):  # noqa: PTH208
        with suppress(OSError):
            if os.getpgid(int(process)) == group:
                stats = [path.read_text() for path in Path(f"/proc/{process}/task").glob("*/stat")]
                if any(stat.rpartition(") ")[2][0] in "RS" for stat in stats):
                    return True
    return False


class BrokerProcess:
    """A program with one port, which can be stopped and started again."""

    def __init__(
        self, folder: Path, command: Sequence[str], port: int, environ: Mapping[str, str] | None = None
    ) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.port = port
        self._folder = folder
        self._command = command
        self._environ = {
            **{name: value for name, value in os.environ.items() if not name.startswith("AWS_")},
            **(environ or {}),
        }
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Return when the port accepts connections. Does nothing if the program runs."""
        if self._process is not None:
            return
        log = self._folder / "log"
        with log.open("ab") as file:
            self._process = subprocess.Popen(
                self._command,
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                cwd=self._folder,
                env=self._environ,
                start_new_session=True,
            )
        process = self._process

        def output() -> str:
            return log.read_text(errors="replace")[-4000:]

        wait_for(lambda: self._accepts() or process.poll() is not None, output)
        assert process.poll() is None, f"{self._command[0]} ended:\n{output()}"

    def stop(self) -> None:
        """Kill the program with the processes that it has started. Idempotent."""
        process = self._process
        self._process = None
        if process is None:
            return
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        # a process that a script has started may end later than the script
        wait_for(lambda: not self._accepts())

    @contextmanager
    def hanging(self) -> Iterator[None]:
        """The broker's connections stay open, but it does not answer."""
        assert self._process is not None
        os.killpg(self._process.pid, signal.SIGSTOP)
        os.waitid(os.P_PID, self._process.pid, os.WSTOPPED)  # until then some of its threads may still run
        try:
            pid = self._process.pid  # RabbitMQ is a child of its script
            wait_for(lambda: not _has_running_threads(pid), "the broker to stop")
            yield
        finally:
            os.killpg(self._process.pid, signal.SIGCONT)

    def _accepts(self) -> bool:
        try:
            socket.create_connection(("127.0.0.1", self.port), timeout=1).close()
        except OSError:
            return False
        return True


@contextmanager
def nats(folder: Path) -> Iterator[BrokerProcess]:
    """A server with JetStream and the user ``kit``, who may not publish on the subject ``forbidden``.

    The users ``publisher`` and ``deaf`` may publish only on ``kit.*``, and ``deaf`` may not subscribe.
    """
    folder.mkdir(parents=True, exist_ok=True)
    port = free_port()
    configuration = folder / "nats.conf"
    user = {"user": "kit", "password": PASSWORD, "permissions": {"publish": {"deny": "forbidden"}}}
    publisher = {"user": "publisher", "password": PASSWORD, "permissions": {"publish": "kit.*"}}
    deaf = {**publisher, "user": "deaf", "permissions": {"publish": "kit.*", "subscribe": {"deny": ">"}}}
    users = [user, publisher, deaf]
    streams = {"store_dir": str(folder / "streams")}
    options = {"listen": f"127.0.0.1:{port}", "jetstream": streams, "authorization": {"users": users}}
    configuration.write_text(json.dumps(options))
    server = BrokerProcess(
        folder, [str(Path(sys.executable).with_name("nats-server")), "-c", str(configuration)], port
    )
    with _running(server):
        yield server


@contextmanager
def rabbitmq(folder: Path) -> Iterator[BrokerProcess]:
    """A node with the user ``kit`` only. It finds itself by an epmd of its own, which ends with it."""
    folder.mkdir(parents=True, exist_ok=True)
    port = free_port()
    names_port = free_port()
    (folder / "rabbitmq.conf").write_text(
        f"listeners.tcp.1 = 127.0.0.1:{port}\ndefault_user = kit\n"
        f"default_pass = {PASSWORD}\n"
        "max_message_size = 1000000\n"
    )
    (folder / "plugins").write_text("[].")
    local = {
        "PATH": f"{Path(program('rabbitmq', 'erl')).parent}:{os.environ['PATH']}",
        "HOME": str(folder),  # for the cookie
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "ERL_EPMD_PORT": str(names_port),
        "RABBITMQ_NODENAME": "kit@localhost",
        "RABBITMQ_DIST_PORT": str(free_port()),
        "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
        "RABBITMQ_MNESIA_BASE": str(folder / "data"),
        "RABBITMQ_LOG_BASE": str(folder / "logs"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": (
            "-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}"
        ),
    }
    names = BrokerProcess(
        folder / "names", [program("rabbitmq", "epmd"), "-address", "127.0.0.1"], names_port, local
    )
    server = BrokerProcess(folder, [program("rabbitmq", "rabbitmq-server")], port, local)
    with _running(names), _running(server):
        yield server


@contextmanager
def moto(folder: Path) -> Iterator[BrokerProcess]:
    """moto's server. Its queues are gone after a restart."""
    port = free_port()
    command = [program("moto", "moto_server"), "-H", "127.0.0.1", "-p", str(port)]
    with _running(BrokerProcess(folder, command, port)) as server:
        yield server


@contextmanager
def _running(server: BrokerProcess) -> Iterator[BrokerProcess]:
    try:
        server.start()
        yield server
    finally:
        server.stop()
