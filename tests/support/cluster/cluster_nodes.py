"""Three real nodes: a server, the log's server beside it, and a machine where the system allows it."""

from __future__ import annotations

import asyncio
import hashlib
import os
import re
import shutil
import signal
import sqlite3
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any, TypeVar

from bleepstore.secret import Secret
from bleepstore.sqlite.checksums.verification import find_damaged_rows
from bleepstore.sqlite.ddl.checksum_tables import CHECKSUMMED
from bleepstore.sqlite.schema import connect
from bleepstore.storage import StorageFault
from bleepstore_metadata_raft.log.nats.nats_tls import NatsTls
from bleepstore_metadata_raft.membership.members import Member, Membership
from bleepstore_metadata_raft.network.internal_http.client import Client, cluster_client
from bleepstore_metadata_raft.settings import ClusterSettings, TlsSettings
from bleepstore_metadata_raft.startup.encryption_mode import encrypts
from bleepstore_metadata_raft.startup.node_tls import certificate_path
from bleepstore_metadata_raft.status.cluster_status import cluster_status

from tests.support.cluster import planted_faults, shifted_clock
from tests.support.cluster.loopback import loopback_network
from tests.support.cluster.node_disk import NodeDisk
from tests.support.cluster.virtual_network import Machine, Network
from tests.support.patient_clients import patient, waiting_for_service
from tests.support.repository import ROOT
from tests.support.server import ServerProcess

T = TypeVar("T")

PORT = 9100
"""Internal HTTP of each node; the log takes the next two."""
OWN_TABLES = ("notes", "seal_progress", *(f"{table}_seals" for table in CHECKSUMMED))
"""What nodes do not have in common."""
_BLOB = re.compile("[0-9a-f]{32}")
_KNOWN_LEVEL = """
from bleepstore_metadata_raft.engine import RaftEngine
RaftEngine.feature_level = {level}
"""
_OLD_CLUSTER = """
from bleepstore_metadata_raft.replication import writer
writer.FOUNDING_LEVEL = 0
"""
_ELECTED = re.compile(rb"(\d{4}/\d\d/\d\d [\d:.]+) .*new stream leader for '\$G > bleepstore'")


class Node(ServerProcess):
    """One node, which has an address of its own, and by that the same ports as the others."""

    def __init__(
        self,
        directory: Path,
        address: str,
        machine: Machine | None,
        settings: dict[str, Any],
        environ: Mapping[str, str],
        disk: NodeDisk | None,
    ) -> None:
        self.machine = machine
        self.disk = disk
        """Where it is not the machine's."""
        self.shared_environ = environ
        """The variables that all nodes have."""
        self.clock = directory / "clock"
        """How many seconds its clock is ahead."""
        cluster = {"bind_addr": f"{address}:{PORT}", "secret": "torture", **settings.pop("cluster")}
        super().__init__(
            directory,
            settings={"metadata": {"engine": "raft"}, "cluster": cluster, **settings},
            environ={
                **install_plugins(directory / "plugins"),
                shifted_clock.VARIABLE: str(self.clock),
                **environ,
            },
        )
        if machine is not None:
            self.prelude = machine.entering
        self.clock.write_text("0")
        self.earlier = directory / "earlier.log"
        """What it printed in its earlier lives."""
        self.known_level: int | None = None
        """From its next start on, it agrees to no higher feature level, like a node before its upgrade."""

    def set_site(self, **site: Any) -> None:
        """Have only these of the settings ``weight`` and ``zone`` from the next start on."""
        cluster: Any = self.settings["cluster"]
        others = {name: value for name, value in cluster.items() if name not in ("weight", "zone")}
        self.settings = {**self.settings, "cluster": {**others, **site}}

    def enter(self) -> None:
        """Put the calling thread where this node's S3 port can be reached."""
        if self.machine is not None:
            self.machine.enter()

    def call(self, function: Callable[[], T]) -> T:
        """Call a function there."""
        return function() if self.machine is None else self.machine.run(function)

    def launch(self) -> None:
        """Start and do not wait."""
        if self.log.exists():
            with self.earlier.open("ab") as earlier:
                earlier.write(self.log.read_bytes())
        prelude = self.prelude
        if self.known_level is not None:
            self.prelude += _KNOWN_LEVEL.format(level=self.known_level)
        super().launch()
        self.prelude = prelude

    def wait_until_ready(self) -> None:
        """Wait for the first answer."""
        self.call(super().wait_until_ready)

    def client(self, account: Any = None, *, service: str = "s3", https: bool = True) -> Any:
        """A boto3 client that waits until the node is in service, unlike ``client(node, attempts=1)``."""
        return patient(super().client(account, service=service, https=https))

    @property
    def has_ended(self) -> bool:
        """Whether it is not running, for whatever reason."""
        return self.process is None or self.process.poll() is not None

    @property
    def address(self) -> str:
        """``HOST:PORT`` for the other nodes."""
        cluster: Any = self.settings["cluster"]
        return str(cluster["bind_addr"])

    @property
    def name(self) -> str:
        """Short, for reports."""
        return self.directory.name

    @property
    def elected(self) -> bytes:
        """When its log's server last said that it leads the log: the highest of all nodes is the leader's."""
        log = self.directory / "data" / "metadata.db-log" / "server.log"
        return max(_ELECTED.findall(log.read_bytes()), default=b"") if log.exists() else b""

    @property
    def uses_postgres(self) -> bool:
        """Whether a database keeps its log."""
        cluster: Any = self.settings["cluster"]
        return bool(cluster.get("log") == "postgres")

    @property
    def processes(self) -> list[int]:
        """All of its own, the log's server among them."""
        assert self.process is not None
        return [self.process.pid, *_children(self.process.pid)]

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to all its processes."""
        for pid in self.processes:
            with suppress(ProcessLookupError):
                os.kill(pid, number)

    def lose_disk(self) -> None:
        """Have an empty one from the next start on."""
        if self.disk is None:
            shutil.rmtree(self.directory / "data")
        else:
            self.disk.wipe()

    def internal_client(self) -> Client:
        """A client for internal HTTP, like that of a command on this node."""
        section: Any = self.settings["cluster"]
        tls = section.get("tls", {})
        cluster = ClusterSettings(
            secret=Secret(section["secret"]),
            encrypt=section.get("encrypt"),
            tls=TlsSettings(certificate=tls.get("certificate"), log=tls.get("log", False)),
        )
        is_encrypted = encrypts(cluster, self.directory / "data" / "metadata.db")
        return cluster_client(Membership(Member("tests", "")), cluster, is_encrypted=is_encrypted)

    def nats_tls(self) -> NatsTls:
        """What a client of the NATS servers needs, from the certificate that this node has issued."""
        path = certificate_path(self.directory / "data" / "metadata.db")
        return NatsTls(TlsSettings(certificate=path, key=path), "", is_derived=True)

    def status(self) -> dict[str, Any]:
        """What ``bleepstore cluster status`` says; nothing where it gets no answer."""
        cluster: Any = self.settings["cluster"]
        known = [Member("", address) for address in (cluster["bind_addr"], *cluster["peers"])]

        async def ask() -> dict[str, Any]:
            asking = self.internal_client()
            try:
                return asdict(await cluster_status(asking, known))
            except StorageFault:
                return {}
            finally:
                asking.close()

        return self.call(lambda: asyncio.run(ask()))

    def tables(self) -> dict[str, str]:
        """A hash of each table that all nodes have in common. All rows must fit their seals."""
        with closing(connect(self.directory / "data" / "metadata.db", read_only=True)) as db:
            db.execute("BEGIN")
            assert find_damaged_rows(db) == [], self.name
            names = [name for (name,) in db.execute("SELECT name FROM sqlite_master WHERE type = 'table'")]
            return {name: _hash(db, name) for name in names if name not in OWN_TABLES}

    @property
    def tracebacks(self) -> list[str]:
        """What no server should print."""
        text = "".join(log.read_text() for log in (self.earlier, self.log) if log.exists())
        return re.findall(r"^Traceback .*\n(?: .*\n)*.*", text, re.MULTILINE)

    def files(self) -> list[str]:
        """The files of objects on its disk, relative to their folder, but for those in ``trash/``."""
        root = self.directory / "data" / "objects"
        names = [str(path.relative_to(root)) for path in root.rglob("*") if _BLOB.fullmatch(path.name)]
        return sorted(name for name in names if not name.startswith("trash/"))

    def in_flight(self) -> set[str]:
        """Blobs of writes that are not decided; where the log has not answered, the next start does it."""
        found = set[str]()
        for journal in (self.directory / "data" / "objects" / "journal").glob("*"):
            with suppress(FileNotFoundError):  # of a dead process: all is decided by now
                found.update(_BLOB.findall(journal.read_text()))
        return found


def _hash(db: sqlite3.Connection, table: str) -> str:
    digest = hashlib.sha256()
    rows = db.execute(f'SELECT * FROM "{table}"').fetchall()
    if table == "state":  # release 0.5 writes ``gains`` without its last space
        rows = [[value.rstrip() if isinstance(value, str) else value for value in row] for row in rows]
    for line in sorted(map(repr, rows)):
        digest.update(line.encode())
    return digest.hexdigest()[:16]


def _children(pid: int) -> Iterator[int]:
    for task in Path(f"/proc/{pid}/task").iterdir():
        children = ""
        with suppress(OSError):  # the thread has ended meanwhile
            children = (task / "children").read_text()
        for child in children.split():
            yield int(child)
            yield from _children(int(child))


def install_plugins(folder: Path) -> dict[str, str]:
    """Make plugins of this folder installed ones for who has the environment that is returned."""
    about = folder / "plugins_under_test-1.dist-info"
    about.mkdir(parents=True, exist_ok=True)
    (about / "METADATA").write_text("Metadata-Version: 2.1\nName: plugins-under-test\nVersion: 1\n")
    modules = {
        "service-header": "service_header",
        "shifted-clock": "shifted_clock",
        "planted-faults": "planted_faults",
    }
    lines = [f"{name} = {__package__}.{module}:plugin" for name, module in modules.items()]
    (about / "entry_points.txt").write_text("\n".join(["[bleepstore]", *lines, ""]))
    return {"PYTHONPATH": f"{folder}:{ROOT}"}


def client(node: ServerProcess, *, attempts: int = 20) -> Any:
    """boto3 as the first account, by default with patience for elections and for a node out of service."""
    import boto3
    from botocore.config import Config

    account = node.accounts[0]
    s3 = boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{node.port}",
        aws_access_key_id=account.access_key,
        aws_secret_access_key=account.secret_key,
        region_name="us-east-1",
        config=Config(retries={"total_max_attempts": attempts}),
    )
    return s3 if attempts == 1 else waiting_for_service(s3)


@contextmanager
def running(
    directory: Path,
    network: Network | None,
    *,
    count: int = 3,
    workers: int = 1,
    planted: str = "",
    own_disks: bool = False,
    environ: Mapping[str, str] | None = None,
    prelude: str = "",
    codes: Sequence[Mapping[str, str]] = (),
    known_levels: Sequence[int] = (),
    sites: Sequence[Mapping[str, Any]] = (),
    **settings: Any,
) -> Iterator[list[Node]]:
    """Started nodes of one new store, which end with the block.

    ``planted``: a name of ``planted_faults.FAULTS``. ``own_disks``: each node has a disk that can be full.
    ``workers``, ``environ``, ``prelude`` and ``settings`` are of all nodes. ``codes``: the first nodes run
    these earlier releases (``release_code.environment_of``). ``known_levels``: see
    :attr:`Node.known_level`, for the first nodes. ``sites``: weight and zone of the first nodes.
    """
    if network is None:
        loopback = loopback_network()
        places = [(f"{loopback}.{number}", None) for number in range(1, count + 1)]
    else:
        places = [(machine.address, machine) for machine in network.machines[:count]]
    environ = {planted_faults.VARIABLE: planted, **(environ or {})}
    cluster = {"peers": [f"{address}:{PORT}" for address, _ in places], **settings.pop("cluster", {})}
    folders = [directory / f"node-{number}" for number in range(1, len(places) + 1)]
    disks = [NodeDisk(folder / "data") if own_disks else None for folder in folders]
    nodes = [
        Node(folder, address, machine, {"cluster": cluster, **settings}, environ, disk)
        for folder, (address, machine), disk in zip(folders, places, disks, strict=True)
    ]
    for node, code in zip(nodes, codes, strict=False):
        node.code = code
    for node, level in zip(nodes, known_levels, strict=False):
        node.known_level = level
    for node, site in zip(nodes, sites, strict=False):
        node.set_site(**site)
    # Earlier releases found an unencrypted cluster.
    joining_old = [node.settings["cluster"] for node in nodes if any(codes) and not node.code]
    for section in joining_old:
        section["encrypt"] = False
    try:
        for node in nodes:
            node.prelude += prelude
            node.workers = workers
            usual = node.prelude
            if (known_levels or any(codes)) and not node.code:  # the cluster is as old as its oldest node
                node.prelude += _OLD_CLUSTER
            node.launch()
            node.prelude = usual
        for node in nodes:
            node.wait_until_ready()
        for section in joining_old:
            del section["encrypt"]  # a member keeps its mode, and earlier releases refuse the setting
        yield nodes
    finally:
        for node in nodes:
            node.kill()
        for disk in filter(None, (node.disk for node in nodes)):
            disk.close()
