"""``bleepstore cluster dev``: runs a cluster on this machine, for tests.

DIR contains the configuration, the data and the log of each node: ``node-1.yaml``, ``node-1/``,
``node-1.log``. All nodes share ``users.key``, from which the secrets of users are derived. The first start
creates these files, and later starts use them again.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import secrets
import shlex
import signal
import socket
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml
from bleepstore import __version__
from bleepstore.interprocess import system
from bleepstore.secret import Secret
from bleepstore.settings import DEFAULT_ACCESS_KEY, DEFAULT_SECRET_KEY
from bleepstore.storage import StorageFault
from bleepstore.terminal import DONE, CommandFailed, LiveLines, print_result, table
from bleepstore.turns import cancel_all

from bleepstore_metadata_raft.log.nats.child_process import start_child
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.client import cluster_client
from bleepstore_metadata_raft.settings import ClusterSettings
from bleepstore_metadata_raft.startup.encryption_mode import encrypts
from bleepstore_metadata_raft.status.cluster_status import ClusterStatus, cluster_status

HOST = "127.0.0.1"
CONSOLE = 50
"""Distance between the ports for S3 and those of the consoles."""
INTERNAL = 100
"""Distance between the ports for S3 and those for internal HTTP."""
INTERVAL = 1.0
"""Seconds between two checks of the nodes."""
RESTART_DELAY = 5.0
"""Seconds before a node is restarted: long enough to see that the others continue."""


def configure(parser: ArgumentParser) -> None:
    parser.add_argument("directory", type=Path, metavar="DIR", help="directory for the nodes' data")
    parser.add_argument("-n", "--nodes", type=int, metavar="N", help="number of nodes (default: 3)")
    text = "S3 port of the first node (default: 9000); if it is in use, the next free ports are used"
    parser.add_argument("--port", type=int, default=9000, help=text)


def run(options: Namespace) -> int:
    """Run the nodes until SIGINT or SIGTERM. Raises CommandFailed."""
    folder: Path = options.directory
    files = sorted(folder.glob("node-*.yaml"))
    if files and options.nodes not in (None, len(files)):
        raise CommandFailed(
            f"{folder}: was created with -n {len(files)}; use another directory for -n {options.nodes}"
        )
    if not files:
        files = _make_nodes(folder, options.nodes or 3, options.port)
    asyncio.run(_run([Node(path) for path in files]))
    return DONE


def _make_nodes(folder: Path, count: int, port: int) -> list[Path]:
    """Write the configurations of the nodes. Raises CommandFailed."""
    if not 1 <= count <= 9:
        raise CommandFailed("--nodes: must be between 1 and 9")
    port = _free_ports(port, count)
    peers = [f"{HOST}:{port + INTERNAL + 3 * number}" for number in range(count)]
    secret = secrets.token_hex(16)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    key_file = folder / "users.key"
    key_file.touch(mode=0o600)
    key_file.write_text(f"{secrets.token_hex(32)}\n")
    files = []
    for number, address in enumerate(peers):
        configuration = {
            "server": {"host": HOST, "port": port + number, "workers": 1},
            "auth": {"key_file": key_file.name},
            "metadata": {"engine": "raft"},
            "cluster": {
                "node_id": f"node-{number + 1}",
                "bind_addr": address,
                "peers": peers,
                "secret": secret,
            },
        }
        files.append(folder / f"node-{number + 1}.yaml")
        files[-1].touch(mode=0o600)
        files[-1].write_text(yaml.safe_dump(configuration, sort_keys=False))
    return files


def _free_ports(first: int, count: int) -> int:
    """The first of ``count`` free ports for S3. The other ports of the nodes must also be free."""
    for port in range(first, 65_000, 10):
        with contextlib.ExitStack() as taken, contextlib.suppress(OSError):
            for offset in (
                *range(count),
                *range(CONSOLE, CONSOLE + count),
                *range(INTERNAL, INTERNAL + 3 * count),
            ):
                system.check_port(HOST, port + offset)
                taken.enter_context(socket.create_server((HOST, port + offset)))
            return port
    raise CommandFailed(
        f"--port: cannot find {count} consecutive free ports starting at {first}; choose a lower one"
    )


class Node:
    """One server. It is restarted if it ends."""

    def __init__(self, path: Path) -> None:
        self.name = path.stem
        self.settings: dict[str, Any] = yaml.safe_load(path.read_text())
        self.address: str = self.settings["cluster"]["bind_addr"]
        port = self.settings["server"]["port"]
        self.url = f"http://{HOST}:{port}"
        self.console = f"{HOST}:{port + CONSOLE}"
        self.log = path.with_suffix(".log")
        self._path = path
        self._process: asyncio.subprocess.Process | None = None

    @property
    def pid(self) -> str:
        """The id of its process. Empty if it does not run."""
        return "" if self._process is None or self._process.returncode is not None else str(self._process.pid)

    async def run(self) -> None:
        """Run the server until this task is cancelled, then stop it."""
        data = self._path.with_suffix("")
        options = ("--config", str(self._path), "--console-address", self.console)
        command = (sys.executable, "-m", "bleepstore", "serve", str(data), *options)
        others = {k: v for k, v in os.environ.items() if not k.startswith(("BLEEPSTORE_", "MINIO_"))}
        try:
            while True:
                self._process = await start_child(command, signal.SIGTERM, self.log, others)
                await self._process.wait()
                await asyncio.sleep(RESTART_DELAY)
        finally:
            if self._process is not None:
                with contextlib.suppress(ProcessLookupError):
                    self._process.terminate()
                await self._process.wait()


async def _run(nodes: Sequence[Node]) -> None:
    ending = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, ending.set)
    print_result(*_introduction(nodes))
    running = [asyncio.create_task(node.run(), name=node.name) for node in nodes]
    watching = asyncio.create_task(_watch(nodes), name="status")
    await ending.wait()
    watching.cancel()
    print_result("stopping the nodes")
    await cancel_all(running)


def _introduction(nodes: Sequence[Node]) -> Sequence[str]:
    auth = nodes[0].settings.get("auth", {})
    access_key = auth.get("access_key", DEFAULT_ACCESS_KEY)
    secret_key = auth.get("secret_key", DEFAULT_SECRET_KEY)
    folder = nodes[0].log.parent
    return (
        f"BleepStore {__version__}: {len(nodes)} nodes in {folder} form one store",
        f"  console     http://{nodes[0].console}",
        f"  access key  {access_key}",
        f"  secret key  {secret_key}",
        "",
        f"  AWS_ACCESS_KEY_ID={access_key} AWS_SECRET_ACCESS_KEY={secret_key} \\",
        f"    aws --endpoint-url {nodes[-1].url} s3 ls",
        f"  bleepstore cluster status --config {shlex.quote(str(folder / f'{nodes[0].name}.yaml'))}",
        "",
        "Clients can use any node. If you kill a node, it is restarted. Press Ctrl-C to stop all nodes.",
        "",
    )


async def _watch(nodes: Sequence[Node]) -> None:
    """Show the state of the nodes: continuously on a terminal, and otherwise after each change."""
    section = nodes[0].settings["cluster"]
    cluster = ClusterSettings(secret=Secret(section["secret"]), encrypt=section.get("encrypt"))
    is_encrypted = encrypts(cluster, nodes[0].log.with_suffix("") / "metadata.db")
    client = cluster_client(Membership(Member("cluster-dev", "")), cluster, is_encrypted=is_encrypted)
    known = [Member("", node.address) for node in nodes]
    shown = LiveLines()
    while True:
        try:
            status = await cluster_status(client, known)
        except StorageFault:
            status = ClusterStatus(nodes=(), log=None)
        shown.show(table([_row(node, status, with_entry=shown.in_place) for node in nodes]))
        await asyncio.sleep(INTERVAL)


def _row(node: Node, status: ClusterStatus, *, with_entry: bool) -> Sequence[str]:
    member = next((member for member in status.nodes if member.address == node.address), None)
    if not node.pid:
        state = f"exited, see {node.log.name}"
    elif member is None or not member.version:
        state = "starting"
    else:
        state = "in service" if member.in_service else "catching up"
    entry = f"entry {member.applied}" if with_entry and member is not None and member.version else ""
    return node.name, node.url, f"pid {node.pid or '-'}", state, entry
