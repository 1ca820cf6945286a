"""Two stopped clusters and a served folder of release 0.7.

| in ``stores/cca0934.tar.xz`` | |
|---|---|
| ``node-1/`` to ``node-3/``, ``cluster.yaml`` | ``node-3`` missed the last writes, and the others healed it |
| ``keeper/``, ``client/`` | two nodes with one copy of the log |
| ``bleepstore-data/`` | a node after ``cluster leave`` |
| ``target/``, ``single.yaml`` | two backups of the three nodes, and a configuration for a restored one |
| ``my-share/``, ``folder.yaml`` | a served folder, and a configuration without its recorded exclusions |
| ``lifting.yaml`` | a configuration that lifts an exclusion |
| ``state/``, ``state-backup/`` | the store that serves the folder, and its backup |
| ``manifest.json`` | what clients read from each store |

Backups and unfinished uploads are kept for a hundred years. All keys are test keys.
"""

from __future__ import annotations

import ctypes
import json
import socket
import struct
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import httpx

from tests.release.releases.snapshot_stores import SnapshotStores
from tests.release.releases.store_facts import Facts
from tests.support.cluster.cluster_nodes import PORT
from tests.support.cluster.loopback import loopback_network
from tests.support.commands import run_command
from tests.support.releases.archives import FIRST
from tests.support.server import ServerProcess
from tests.support.waiting import PATIENCE, wait_for

STATX_BTIME = 0x800


@contextmanager
def reserved(port: int) -> Iterator[None]:
    """Make a port refuse connections, so that a store reaches no other program. Tests can share the port."""
    with socket.socket() as bound:
        bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        bound.bind(("127.0.0.1", port))
        yield


def wait_for_readiness(server: ServerProcess) -> None:
    url = f"{server.url}/_bleepstore/health/ready"
    wait_for(lambda: httpx.get(url, timeout=PATIENCE, trust_env=False).is_success, "readiness")


def start(*nodes: ServerProcess) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()
        wait_for_readiness(node)


class ClusterStores(SnapshotStores):
    """An unpacked copy of the archive."""

    release = "cca0934"
    former_ports = range(27900, 27920)
    """The databases name these ports of 127.0.0.1, and the nodes may try them first."""

    @contextmanager
    def cluster(self, *names: str) -> Iterator[list[ServerProcess]]:
        """Yield stopped nodes for these data directories, with new addresses in this order."""
        loopback = loopback_network()
        peers = [f"{loopback}.{number}:{PORT}" for number in range(1, len(names) + 1)]
        nodes = [self._node(name, address, peers) for name, address in zip(names, peers, strict=True)]
        with ExitStack() as stack:
            for port in self.former_ports:
                stack.enter_context(reserved(port))
            for node in nodes:
                stack.callback(node.kill)
            yield nodes

    def _node(self, name: str, address: str, peers: list[str]) -> ServerProcess:
        settings = json.loads((self.folder / "cluster.yaml").read_text())
        settings["cluster"] |= {"node_id": name, "bind_addr": address, "peers": peers}
        configuration = self.folder / f"{name}.yaml"
        configuration.write_text(json.dumps(settings))
        places = (str(self.folder / name), "--config", str(configuration))
        arguments = ("serve", *places, "--port", "0", "--workers", "1")
        output = self.folder / "output" / name
        return ServerProcess(output, accounts=(FIRST,), arguments=arguments, settings=settings)

    def layout(self, *running: str) -> Facts:
        """Wait until exactly these nodes are in service. Returns the members and the copies of the log."""

        def settled_status() -> Facts | None:
            places = (self.folder / running[0], "--config", self.folder / f"{running[0]}.yaml")
            done = run_command("cluster", "status", *places, "--json")
            if not done.stdout:
                return None
            status = json.loads(done.stdout)
            in_service = {node["id"] for node in status["nodes"] if node["in_service"] and node["version"]}
            is_settled = status["log"] and in_service == set(running)
            return status if is_settled else None

        status = wait_for(settled_status, "all running nodes in service")
        return {
            "members": [node["id"] for node in status["nodes"]],
            "copies of the log": status["log"]["copies"],
            "other stores": status["other_stores"],
        }

    def copies_of(self, blob: str) -> int:
        return len(list(self.folder.glob(f"node-*/objects/blobs/*/{blob}")))

    def renew_note(self, path: str) -> None:
        """Write the note that 0.7 would write for this unpacked folder, which has a new inode."""
        folder = self.folder / "my-share" / path
        libc = ctypes.CDLL(None)

        status = ctypes.create_string_buffer(256)
        libc.statx(-1, bytes(folder), 0, STATX_BTIME, status)
        mask, seconds, nanoseconds = struct.unpack("=I76xqI164x", status.raw)
        birth_time = seconds + nanoseconds / 1e9 if mask & STATX_BTIME else 0

        buffer = ctypes.create_string_buffer(struct.pack("Ii", 128, 0), 136)
        has_handle = libc.name_to_handle_at(-1, bytes(folder), buffer, ctypes.byref(ctypes.c_int()), 0) == 0
        handle = buffer.raw.rstrip(b"\0").hex() if has_handle else ""

        notes = (self.folder / "state/made-folders").iterdir()
        [note] = [note for note in notes if note.read_text().endswith(f"\n{path}")]
        note.write_text(f"{folder.stat().st_ino} {birth_time} {handle}\n{path}")
