"""Other S3 servers, which ``make bench-tools`` installs in ``.tools``.

Each runs with its default settings, except that Garage syncs its writes. Only the programs and their
documentation are used, never their source code.
"""

from __future__ import annotations

import http.client
import json
import os
import re
import secrets
import shutil
import ssl
import subprocess
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from servers import BleepStore, Cluster, Given, Node, Program, Server, free_port

TOOLS = Path(__file__).resolve().parents[2] / ".tools"
PROGRAMS = Path(os.environ.get("BLEEPSTORE_PEERS", TOOLS / "peers")) / "bin"
EMULATORS = TOOLS / "emulators"
FIRST_BUCKET = "first-answer"
PEER_FORMAT = "NAME=URL[,ACCESS,SECRET[,REGION]]"


@dataclass
class Garage(Program):
    """``garage server`` as a single node.

    The settings are from the page "Configuration file format" of its reference manual, and the commands are
    from ``garage --help``. It has no HTTPS.
    """

    durability: str = "data and metadata (`data_fsync` and `metadata_fsync`, which are off by default)"
    # It accepts only keys of this form.
    access_key: str = "GK" + "0123456789ab" * 2
    secret_key: str = "0123456789abcdef" * 4

    def program(self) -> str:
        return str(PROGRAMS / "garage")

    def arguments(self) -> list[str]:
        return ["--config", f"{self.directory}/garage.toml", "server"]

    def start(self) -> None:
        is_new = not (self.directory / "meta").exists()
        port = free_port()
        self._configure(port)
        self.launch(port)
        self.wait_until_ready()
        if is_new:
            self._assign_role_and_key()

    def _configure(self, port: int) -> None:
        rpc_address = f"127.0.0.1:{free_port()}"
        lines = [
            f'metadata_dir = "{self.directory}/meta"',
            f'data_dir = "{self.directory}/data"',
            "metadata_fsync = true",
            "data_fsync = true",
            "replication_factor = 1",
            f'rpc_bind_addr = "{rpc_address}"',
            f'rpc_public_addr = "{rpc_address}"',
            f'rpc_secret = "{secrets.token_hex(32)}"',
            "[s3_api]",
            f'api_bind_addr = "127.0.0.1:{port}"',
            's3_region = "us-east-1"',
        ]
        self.directory.mkdir(parents=True, exist_ok=True)
        (self.directory / "garage.toml").write_text("\n".join(lines))

    def _assign_role_and_key(self) -> None:
        node = self._command("node", "id", "--quiet").partition("@")[0]
        self._command("layout", "assign", "--zone=local", "--capacity=100GB", node)
        self._command("layout", "apply", "--version=1")
        self._command("key", "import", "--yes", self.access_key, self.secret_key)
        self._command("key", "allow", "--create-bucket", self.access_key)

    def _command(self, *words: str) -> str:
        line = [self.program(), "--config", f"{self.directory}/garage.toml", *words]
        done = subprocess.run(line, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"`garage {words[0]} {words[1]}` failed: {done.stderr[-2000:]}")
        return done.stdout

    def version(self) -> str:
        """The version of the package, because the program reports only a commit."""
        (record,) = PROGRAMS.parent.glob("conda-meta/garage-*.json")
        return json.loads(record.read_text())["version"]


@dataclass
class MinIO(Program):
    """``minio server`` with one directory."""

    # Seen with strace: files are opened with O_DSYNC or synced with fdatasync, directories are not synced.
    durability: str = "data and metadata, but not directory entries"
    supports_tls = True

    def program(self) -> str:
        return str(PROGRAMS / "minio")

    def arguments(self) -> list[str]:
        (self.directory / "data").mkdir(parents=True, exist_ok=True)
        arguments = ["server", f"{self.directory}/data", f"--address=127.0.0.1:{self.port}"]
        if self.tls:
            folder = self.directory / "certificates"
            folder.mkdir(exist_ok=True)
            shutil.copy(self.tls.certificate, folder / "public.crt")
            shutil.copy(self.tls.key, folder / "private.key")
            arguments.append(f"--certs-dir={folder}")
        return arguments

    def variables(self) -> dict[str, str]:
        """The keys, and no console, because it would use a second port."""
        return {
            "MINIO_ROOT_USER": self.access_key,
            "MINIO_ROOT_PASSWORD": self.secret_key,
            "MINIO_BROWSER": "off",
        }

    def ready(self) -> bool:
        return _makes_bucket(self)

    def version(self) -> str:
        text = subprocess.run([self.program(), "--version"], capture_output=True, text=True).stdout
        return text.split()[2].removeprefix("RELEASE.")


@dataclass
class MinIONode(MinIO):
    """A node of ``MinIOCluster``."""

    drives: list[str] = field(default_factory=list)
    """The URLs of the directories of all nodes."""

    def arguments(self) -> list[str]:
        return ["server", *self.drives, f"--address=127.0.0.1:{self.port}"]

    def variables(self) -> dict[str, str]:
        return {
            **super().variables(),
            "MINIO_UPDATE": "off",
            # Allows directories on the root disk, for tests: https://github.com/minio/minio/issues/20039
            "CI": "true",
            # In a container, a node must be told its address: https://github.com/minio/minio/pull/19453
            "_MINIO_SERVER_LOCAL": f"127.0.0.1:{self.port}",
        }

    def ready(self) -> bool:
        """A node can create a bucket before it reaches enough drives to store an object."""
        return _makes_bucket(self) and _accepts_put(self, f"{FIRST_BUCKET}/{self.port}")


@dataclass
class MinIOCluster(Server):
    """Several nodes of MinIO on this machine, each with one directory."""

    durability: str = "its default, with erasure coding"
    count: int = 4
    _nodes: list[MinIONode] = field(default_factory=list)

    def start(self) -> None:
        folders = {free_port(): self.directory / f"node-{number}" for number in range(self.count)}
        drives = [f"http://127.0.0.1:{port}{folder}/data" for port, folder in folders.items()]
        self._nodes = [MinIONode(self.name, folder, drives=drives) for folder in folders.values()]
        # A node becomes ready only after the others have started.
        for node, port in zip(self._nodes, folders, strict=True):
            node.launch(port)
        for node in self._nodes:
            node.wait_until_ready()
        self.url = self._nodes[0].url

    def stop(self) -> None:
        for node in self._nodes:
            node.stop()

    def pids(self) -> list[int]:
        return [pid for node in self._nodes for pid in node.pids()]

    def nodes(self) -> list[Node]:
        return [Node(node.url, node.pids()) for node in self._nodes]

    def version(self) -> str:
        return MinIO(self.name, self.directory).version()


@dataclass
class SeaweedFS(Program):
    """``weed server -s3``: master, volume server, filer and gateway in one process."""

    durability: str = "nothing (its default)"
    supports_tls = True

    def program(self) -> str:
        return str(EMULATORS / "seaweedfs/bin/weed")

    def arguments(self) -> list[str]:
        """All ports are free ones, so that several servers can run at once. Telemetry is off."""
        (self.directory / "data").mkdir(parents=True, exist_ok=True)
        if not (self.directory / "ports").exists():
            names = ["master", "volume", "filer"]
            ports = [f"-{name}.port{kind}={free_port()}" for name in names for kind in ("", ".grpc")]
            ports.append(f"-s3.port.grpc={free_port()}")
            (self.directory / "ports").write_text(json.dumps(ports))
        identity = {
            "name": "first",
            "credentials": [{"accessKey": self.access_key, "secretKey": self.secret_key}],
            "actions": ["Admin", "Read", "Write", "List", "Tagging"],
        }
        (self.directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
        tls = [f"-s3.cert.file={self.tls.certificate}", f"-s3.key.file={self.tls.key}"] if self.tls else []
        return [
            "server",
            "-s3",
            "-master.telemetry=false",
            f"-dir={self.directory}/data",
            f"-s3.config={self.directory}/s3.json",
            "-ip=127.0.0.1",
            # Each bucket needs several volumes, and the default is eight for the whole server.
            "-volume.max=200",
            "-master.volumeSizeLimitMB=1024",
            "-volume.preStopSeconds=1",
            "-s3.port.iceberg=0",
            "-s3.port.lance=0",
            f"-s3.port={self.port}",
            f"-filer.localSocket={self.directory}/filer.sock",
            f"-s3.localSocket={self.directory}/s3.sock",
            *json.loads((self.directory / "ports").read_text()),
            *tls,
        ]

    def ready(self) -> bool:
        return _makes_bucket(self)

    def version(self) -> str:
        text = subprocess.run([self.program(), "version"], capture_output=True, text=True).stdout
        return text.split()[2]


@dataclass
class Rclone(Program):
    """``rclone serve s3`` with one directory, or in front of another server."""

    durability: str = "nothing (its default)"
    upstream: Server | None = None
    upstream_bucket: str = ""
    lists_server_dates: bool = False
    """By default, a listing sends a HEAD for each object, to read the date in its metadata."""

    def program(self) -> str:
        return str(PROGRAMS / "rclone")

    def arguments(self) -> list[str]:
        (self.directory / "data").mkdir(parents=True, exist_ok=True)
        return [
            "serve",
            "s3",
            f"upstream:{self.upstream_bucket}" if self.upstream else f"{self.directory}/data",
            f"--addr=127.0.0.1:{self.port}",
            f"--auth-key={self.access_key},{self.secret_key}",
            f"--config={self.directory}/rclone.conf",
        ]

    def variables(self) -> dict[str, str]:
        """The remote ``upstream``: https://rclone.org/commands/rclone_serve_s3/ has its settings."""
        if self.upstream is None:
            return {}
        return {
            "RCLONE_USE_SERVER_MODTIME": str(self.lists_server_dates),
            "RCLONE_CONFIG_UPSTREAM_TYPE": "s3",
            "RCLONE_CONFIG_UPSTREAM_PROVIDER": "Other",
            "RCLONE_CONFIG_UPSTREAM_ENDPOINT": self.upstream.url,
            "RCLONE_CONFIG_UPSTREAM_ACCESS_KEY_ID": self.upstream.access_key,
            "RCLONE_CONFIG_UPSTREAM_SECRET_ACCESS_KEY": self.upstream.secret_key,
        }

    def version(self) -> str:
        text = subprocess.run([self.program(), "version"], capture_output=True, text=True).stdout
        return text.splitlines()[0].removeprefix("rclone v").removesuffix("-DEV")


KINDS: dict[str, type[Program]] = {
    "garage": Garage,
    "minio": MinIO,
    "seaweedfs": SeaweedFS,
    "rclone": Rclone,
}


def server(name: str, directory: Path) -> Server:
    """Create the server for a name on the command line."""
    if name.startswith("bleepstore"):
        program, workers, *more = [*name.split(":"), "auto"] if ":" not in name else name.split(":")
        settings: dict[str, Any] = {}
        for item in more:
            path, _, value = item.partition("=")
            *parents, key = path.split(".")
            section = settings
            for parent in parents:
                section = section.setdefault(parent, {})
            section[key] = int(value) if value.isdigit() else value
        store = BleepStore(name, directory / name.replace(":", "-"), workers=workers, settings=settings)
        if commit := program.partition("@")[2]:
            store.use_commit(commit)
        return store
    folder = directory / name.replace(":", "-")
    if match := re.fullmatch(r"cluster(?:@([^:]+))?(?::(\d+))?", name):
        return Cluster(name, folder, commit=match[1] or "", count=int(match[2] or 3))
    if match := re.fullmatch(r"minio:(\d+)", name):
        return MinIOCluster(name, folder, count=int(match[1]))
    if name not in KINDS:
        raise SystemExit(
            f"unknown server {name}, use bleepstore[@COMMIT][:WORKERS[:SETTING=VALUE...]], "
            f"cluster[@COMMIT][:NODES], minio:NODES, {', '.join(KINDS)}"
        )
    return KINDS[name](name, directory / name)


def given(text: str, directory: Path) -> Server:
    """Create the server for ``--peer``. Errors do not repeat the text, because it has a secret."""
    name, _, rest = text.partition("=")
    url, *values = rest.split(",")
    if not url or len(values) not in (0, 2, 3) or not all(values):
        raise SystemExit(f"--peer: use {PEER_FORMAT}")
    # The folder with this name is deleted at the end.
    if not re.fullmatch(r"\w[\w .:@-]*", name):
        raise SystemExit("--peer: NAME must start with a letter or digit, and can also have spaces and .:@-_")
    if not _is_endpoint(url):
        raise SystemExit(f"--peer {name}: the URL must be http://HOST[:PORT] or https://HOST[:PORT]")
    more = dict(zip(("access_key", "secret_key", "region"), values, strict=False))
    return Given(name, directory / name, url=url.rstrip("/"), **more)


def _is_endpoint(url: str) -> bool:
    match = re.fullmatch(r"https?://(?:[\w-]+(?:\.[\w-]+)*|\[[\da-fA-F:]+\])(?::(\d+))?/?", url)
    return match is not None and 0 < int(match[1] or 80) < 65536


def _makes_bucket(peer: Server) -> bool:
    """Whether the server can create a bucket. Before that, it answers with errors."""
    return _accepts_put(peer, FIRST_BUCKET)


def _accepts_put(peer: Server, path: str) -> bool:
    request = peer.presigner().request("PUT", path)
    connection = http.client.HTTPConnection("127.0.0.1", peer.port, timeout=5)
    if peer.tls:
        context = ssl.create_default_context(cafile=peer.tls.ca)
        connection = http.client.HTTPSConnection("127.0.0.1", peer.port, timeout=5, context=context)
    try:
        connection.request("PUT", request.target)
        return connection.getresponse().status in (200, 409)
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()
