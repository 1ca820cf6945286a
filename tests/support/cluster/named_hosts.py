"""Nodes on test hosts that have names, and that run the reference configuration.

Each host is a machine of ``virtual_network`` with its own host name and ``/etc/hosts``. So all nodes use the
same ports, as they do in production. ``reference.yaml`` is the configuration that BleepStore must accept.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.support.cluster.cluster_nodes import client
from tests.support.cluster.node_ports import is_encrypted
from tests.support.cluster.virtual_network import Machine, make_network
from tests.support.commands import run_command
from tests.support.forking import CHOSEN, fork, release_warm, shared_warm
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

REFERENCE = Path(__file__).with_name("reference.yaml")
PORT = 9001
SECRET = "a-long-random-text"
ENTER_HOST = """
{enter_network}
import socket
libc = ctypes.CDLL(None)
CLONE_NEWNS, CLONE_NEWUTS, MS_BIND, MS_REC, MS_PRIVATE = 0x20000, 0x4000000, 0x1000, 0x4000, 0x40000
assert libc.unshare(CLONE_NEWNS | CLONE_NEWUTS) == 0
assert libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None) == 0
assert libc.mount({hosts_file!r}, b"/etc/hosts", None, MS_BIND, None) == 0
socket.sethostname({name!r})
os.chdir({directory!r})
"""

HostsFile = Callable[["Host", Sequence["Host"]], Iterable[str]]
"""Returns the lines in ``/etc/hosts`` of a host, given all hosts."""


def plain_hosts(_: Host, hosts: Sequence[Host]) -> Iterable[str]:
    return (f"{host.ip} {host.name}" for host in hosts)


def debian_hosts(me: Host, hosts: Sequence[Host]) -> Iterable[str]:
    """The installer's line for the machine itself, and lines of the operator for the others."""
    return (f"127.0.1.1 {me.name}.example.org {me.name}", *plain_hosts(me, [h for h in hosts if h is not me]))


def docker_hosts(me: Host, hosts: Sequence[Host]) -> Iterable[str]:
    """Docker resolves only the names of containers that run."""
    return plain_hosts(me, [host for host in hosts if host is me or host.is_running])


class Host(ServerProcess):
    """A host with one node. Its working directory has the configuration and the data."""

    def __init__(self, directory: Path, machine: Machine, hosts: list[Host], hosts_file: HostsFile) -> None:
        super().__init__(directory)
        self.machine = machine
        self.name = directory.name
        self.ip = machine.address
        self.cluster: dict[str, Any] = {"node_id": self.name, "secret": SECRET}
        """The settings that differ from those of the reference."""
        self.is_running = False
        self._hosts = hosts
        self._hosts_file = hosts_file
        self._hosts_path = directory / "hosts"
        directory.mkdir(parents=True)
        self.prelude = ENTER_HOST.format(
            enter_network=machine.entering,
            hosts_file=bytes(self._hosts_path),
            name=self.name,
            directory=str(directory),
        )

    def write_hosts_file(self) -> None:
        lines = ["127.0.0.1 localhost", "::1 localhost ip6-localhost", *self._hosts_file(self, self._hosts)]
        # The file is mounted, so it must be changed in place.
        with self._hosts_path.open("r+" if self._hosts_path.exists() else "w") as file:
            file.write("\n".join(lines).ljust(1000) + "\n")

    def _set_running(self, is_running: bool) -> None:
        self.is_running = is_running
        for host in self._hosts:
            host.write_hosts_file()

    def configure(self) -> Path:
        configuration = yaml.safe_load(REFERENCE.read_text())
        configuration["metadata"]["engine"] = "raft"
        configuration["cluster"] |= self.cluster
        path = self.directory / "bleepstore.yaml"
        path.write_text(yaml.safe_dump(configuration))
        return path

    def launch(self) -> None:
        self._set_running(True)
        self.log.write_bytes(b"")
        arguments = ["serve", "--config", str(self.configure()), "--workers", str(self.workers)]
        warm = release_warm(self.code) if self.code else shared_warm(self.prelude)
        imported = () if self.code else CHOSEN["raft"]
        # The environment of the tests moves the console away from port 9001. Only earlier releases need that.
        environ = self.code or {"MINIO_CONSOLE_ADDRESS": ""}
        self.process = fork(self.log, arguments, environ, self.prelude, warm, imported)

    def wait_until_ready(self) -> None:
        self.machine.run(super().wait_until_ready)

    def stop(self) -> int:
        code = super().stop()
        self._set_running(False)
        return code

    def kill(self) -> None:
        super().kill()
        self._set_running(False)

    def is_encrypted(self) -> bool:
        """Whether its ports for other nodes use TLS. It must keep a copy of the log."""
        return self.machine.run(lambda: is_encrypted(self.ip, PORT))

    def lose_disk(self) -> None:
        shutil.rmtree(self.data)

    def wait_for_line(self, text: str) -> None:
        wait_for(lambda: text in self.log.read_text(), lambda: f"{text!r} in:\n{self.log_tail()}")

    def errors(self) -> list[str]:
        """The errors in its log, without the one that a stall of a busy machine causes."""
        lines = re.findall(r"(?m)^.*(?:\b(?:ERROR|CRITICAL)\b|Traceback).*", self.log.read_text())
        return [line for line in lines if "this node is out of service" not in line]

    def refusal(self) -> str:
        """The output of a node that ends at its start."""
        assert self.process is not None
        assert self.process.wait(PATIENCE) == 2, self.log_tail()
        return self.log.read_text()

    def command(self, *words: object) -> subprocess.CompletedProcess[str]:
        """Run a command of the current release on this host."""
        arguments = (*words, "--config", self.configure())
        return run_command(*arguments, cwd=self.directory, prelude=self.prelude)

    def cluster_status(self) -> Mapping[str, Any]:
        """The JSON of ``cluster status``. Empty if no node answers."""
        done = self.command("cluster", "status", "--json")
        return json.loads(done.stdout) if done.returncode != 2 else {}

    def problems(self) -> dict[str, Mapping[str, Any]]:
        return {problem["kind"]: problem for problem in self.cluster_status().get("problems", ())}

    def call(self, operation: str, **arguments: Any) -> Any:
        """Call an operation of S3 with retries. The body of the reply is read."""

        def call() -> Any:
            reply = getattr(client(self), operation)(**arguments)
            return reply["Body"].read() if "Body" in reply else reply

        return self.machine.run(call)


@contextmanager
def named_hosts(directory: Path, count: int = 3, hosts_file: HostsFile = plain_hosts) -> Iterator[list[Host]]:
    """The hosts ``node-1`` and so on, not started. Each node lists the others by name, like the reference."""
    network, why = make_network(count)
    if network is None:
        pytest.skip(f"test hosts need the permission to create namespaces: {why}")
    hosts: list[Host] = []
    for number, machine in enumerate(network.machines, 1):
        hosts.append(Host(directory / f"node-{number}", machine, hosts, hosts_file))
    for host in hosts:
        host.cluster["peers"] = [f"{other.name}:{PORT}" for other in hosts if other is not host]
        host.write_hosts_file()
    try:
        yield hosts
    finally:
        for host in hosts:
            host.kill()
        network.close()


def start_all(hosts: Sequence[Host]) -> None:
    for host in hosts:
        host.launch()
    for host in hosts:
        host.wait_until_ready()


def wait_for_one_store(hosts: Sequence[Host], *, log_copies: int) -> Mapping[str, Any]:
    """Wait until the hosts are the members of one store, and all are in service. Returns its status."""
    status: Mapping[str, Any] = {}

    def is_complete() -> bool:
        nonlocal status
        status = hosts[-1].cluster_status()
        serving = {node["id"] for node in status.get("nodes", ()) if node["in_service"] and node["version"]}
        copies = len((status.get("log") or {}).get("members", ()))
        return serving == {host.name for host in hosts} and copies == log_copies

    wait_for(is_complete, lambda: f"one store with {log_copies} copies of the log, not {status}")
    assert not status["other_stores"]
    return status


def write_objects(host: Host, bucket: str, prefix: str) -> dict[str, bytes]:
    """Write an object for the log and one that is a file, and return their bodies."""
    bodies = {f"{prefix}/small": prefix.encode(), f"{prefix}/large": prefix.encode() * 20_000}
    for key, body in bodies.items():
        host.call("put_object", Bucket=bucket, Key=key, Body=body)
    return bodies


def check_objects(hosts: Iterable[Host], bucket: str, bodies: Mapping[str, bytes]) -> None:
    for host in hosts:
        for key, body in bodies.items():
            assert host.call("get_object", Bucket=bucket, Key=key) == body, (host.name, key)
