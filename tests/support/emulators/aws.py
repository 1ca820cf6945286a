"""Services that replace AWS in tests: BleepStore itself, and MinIO, moto and SeaweedFS from `make emulators`.

Each differs from AWS, BleepStore the least:

- MinIO ignores the preconditions of deletes, and refuses names with `//` and segments of more than 255 bytes.
  It does not list `a/b` while there is an object `a`.
- moto checks neither signatures nor digests, and ignores the preconditions of copies and If-Match of
  CompleteMultipartUpload. Two conditional PUTs of a key at the same time can both succeed.
- SeaweedFS treats keys as paths: it joins slashes, has no object ``a/``, no ``a`` next to ``a/b``, and lists
  in the order of folders. If two uploads of a key are completed at the same time, both succeed.
"""

import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from tests.support.accounts import FIRST
from tests.support.certificates import Authority
from tests.support.ports import free_port
from tests.support.repository import ROOT
from tests.support.server import ServerProcess
from tests.support.waiting import wait_for

EMULATORS = ROOT / ".tools/emulators"
KEYS = {"AWS_ACCESS_KEY_ID": FIRST.access_key, "AWS_SECRET_ACCESS_KEY": FIRST.secret_key}
"""Credentials that all these services accept."""
BUCKET = "upstream"
"""The bucket upstream. Each store has its own prefix there."""


@dataclass(frozen=True)
class Endpoint:
    """A running service."""

    url: str
    pid: int
    ca: Path | None = None
    """The certificate of the authority, if the service has TLS."""

    def client(self, **config: Any) -> Any:
        """A client as other programs have it."""
        return boto3.client(
            "s3",
            endpoint_url=self.url,
            verify=self.ca and str(self.ca),
            region_name="us-east-1",
            aws_access_key_id=FIRST.access_key,
            aws_secret_access_key=FIRST.secret_key,
            config=Config(s3={"addressing_style": "path"}, **config),
        )


@contextmanager
def moto(directory: Path) -> Iterator[Endpoint]:
    """The server of moto. It stores objects in memory."""
    port = free_port()
    command = [program("moto", "moto_server"), "-H", "127.0.0.1", "-p", str(port)]
    with running(command, directory, port) as endpoint:
        yield endpoint


@contextmanager
def seaweedfs(directory: Path) -> Iterator[Endpoint]:
    """Master, volume server, filer and gateway in one process, each on a free port."""
    port = free_port()
    names = [f"-{name}.port{kind}" for name in ("master", "volume", "filer") for kind in ("", ".grpc")]
    identity = {
        "name": "first",
        "credentials": [{"accessKey": FIRST.access_key, "secretKey": FIRST.secret_key}],
        "actions": ["Admin", "Read", "Write", "List", "Tagging"],
    }
    (directory / "data").mkdir(parents=True)
    (directory / "s3.json").write_text(json.dumps({"identities": [identity]}))
    command = [
        *(program("seaweedfs", "weed"), "server", "-s3", "-master.telemetry=false", "-ip=127.0.0.1"),
        *(f"-dir={directory}/data", f"-s3.config={directory}/s3.json", f"-s3.port={port}"),
        *("-volume.max=200", "-master.volumeSizeLimitMB=64", "-volume.preStopSeconds=1"),
        *("-s3.port.iceberg=0", "-s3.port.lance=0", f"-s3.port.grpc={free_port()}"),
        *(f"-filer.localSocket={directory}/filer.sock", f"-s3.localSocket={directory}/s3.sock"),
        *(f"{name}={free_port()}" for name in names),
    ]
    with running(command, directory, port) as endpoint:
        yield endpoint


@contextmanager
def minio(
    directory: Path, environ: Mapping[str, str] | None = None, tls: Authority | None = None
) -> Iterator[Endpoint]:
    """MinIO with one folder, as in its documentation, but without its console."""
    port = free_port()
    command = [program("minio", "minio"), "server", f"{directory}/data", f"--address=127.0.0.1:{port}"]
    keys = {"MINIO_ROOT_USER": FIRST.access_key, "MINIO_ROOT_PASSWORD": FIRST.secret_key}
    if tls is not None:
        (directory / "certs").mkdir(parents=True)
        shutil.copy(tls.certificate, directory / "certs/public.crt")
        shutil.copy(tls.key, directory / "certs/private.key")
        command.append(f"--certs-dir={directory}/certs")
    environ = {**keys, "MINIO_BROWSER": "off", **(environ or {})}
    with running(command, directory, port, environ, tls and tls.ca) as endpoint:
        if tls is None:
            wait_for(lambda: _answers_admin_calls(endpoint), "MinIO's admin API")
        yield endpoint


@contextmanager
def bleepstore(directory: Path) -> Iterator[Endpoint]:
    """BleepStore with the local disk, without the plugins for clouds."""
    plugins = {"disabled": ["aws", "gcp", "azure"]}
    server = ServerProcess(directory, settings={"plugins": plugins}).start()
    assert server.process is not None
    try:
        yield Endpoint(server.url, server.process.pid)
    finally:
        server.kill()


UPSTREAMS: dict[str, Callable[[Path], AbstractContextManager[Endpoint]]] = {
    "minio": minio,
    "moto": moto,
    "seaweedfs": seaweedfs,
    "bleepstore": bleepstore,
}


def settings(endpoint: Endpoint, name: str, **more: object) -> dict[str, object]:
    """The settings of ``storage.aws`` for this service. Some services ignore preconditions."""
    conditions = "single_writer" if name in ("minio", "moto") else "upstream"
    return {"endpoint_url": endpoint.url, "conditions": conditions, "timeout": 60, **more}


# --- programs ---------------------------------------------------------------------------------------


def program(emulator: str, name: str) -> str:
    """The path of a program that `make emulators` has installed."""
    path = EMULATORS / emulator / "bin" / name
    assert path.exists(), f"{path} is missing: `make emulators` installs it"
    return str(path)


@contextmanager
def running(
    command: Sequence[str],
    directory: Path,
    port: int,
    environ: Mapping[str, str] | None = None,
    ca: Path | None = None,
) -> Iterator[Endpoint]:
    """Run a program until the block ends. The block begins when the program can create a bucket."""
    directory.mkdir(parents=True, exist_ok=True)
    path = directory / "log"
    with path.open("ab") as log:
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            cwd=directory,
            env={**_environment(), **(environ or {})},
        )
    try:
        endpoint = Endpoint(f"{'https' if ca else 'http'}://127.0.0.1:{port}", process.pid, ca)
        client = endpoint.client(retries={"total_max_attempts": 1})

        def output() -> str:
            return path.read_text(errors="replace")[-4000:]

        wait_for(lambda: _makes_bucket(client) or process.poll() is not None, output)
        assert process.poll() is None, f"{command[0]} ended with {process.returncode}:\n{output()}"
        yield endpoint
    finally:
        process.kill()  # its data is temporary
        process.wait()


def _environment() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}


def _answers_admin_calls(endpoint: Endpoint) -> bool:
    """MinIO creates buckets before it has loaded its users and policies."""
    from tests.support.minio_admin import admin_error, minio_admin

    return "NotInitialized" not in admin_error(minio_admin(endpoint.url).policy_list)


def _makes_bucket(client: Any) -> bool:
    try:
        client.create_bucket(Bucket="first-answer")
    except (BotoCoreError, ClientError):
        return False
    return True
