"""A prefix in an emulated cloud that another program uses, and the gateways in front of it."""

from __future__ import annotations

import json
import re
import shlex
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.modes.gateways.foreign import Cloud, Held
from tests.support.commands import run_command
from tests.support.emulators.upstreams import BUCKET, Upstream
from tests.support.server import ServerProcess
from tests.support.shell import environment
from tests.support.waiting import wait_for

S3 = "aws(bleepstore)"
GOOGLE = "gcp(fake-gcs)"
AZURE = "azure(azurite)"
MARKER = ".bleepstore/store"
SCHEMES = {"aws": "s3", "gcp": "gs", "azure": "az"}
INTERVALS = """
from bleepstore.objects.gateway import ownership
from bleepstore_upkeep.rescanning import row_pruner
ownership.MARKER_INTERVAL = row_pruner.INTERVAL = {}
"""
OFTEN = INTERVALS.format(0.1)
ONCE = INTERVALS.format(3600)

in_each_cloud = pytest.mark.parametrize("emulator", [S3, GOOGLE, AZURE], indirect=True)


@dataclass
class UsedBucket:
    upstream: Upstream
    cloud: Cloud
    prefix: str
    directory: Path
    servers: list[ServerProcess] = field(default_factory=list)

    @property
    def backend(self) -> str:
        return self.upstream.storage["backend"]

    @property
    def url(self) -> str:
        return f"{SCHEMES[self.backend]}://{BUCKET}/{self.prefix}".rstrip("/")

    @property
    def endpoint_setting(self) -> str:
        return "endpoint_url" if self.backend == "aws" else "endpoint"

    @property
    def endpoint(self) -> str:
        return self.upstream.storage[self.backend][self.endpoint_setting]

    def put(self, name: str, body: bytes = b"theirs") -> None:
        self.cloud.put(self.prefix + name, Held(body, "text/plain"))

    def get(self, name: str) -> bytes:
        return self.cloud.get(self.prefix + name).body

    def remove(self, name: str) -> None:
        self.cloud.remove(self.prefix + name)

    def names(self) -> set[str]:
        return {name.removeprefix(self.prefix) for name in self.cloud.names(self.prefix)}

    def gateway(self, name: str = "gateway", prelude: str = OFTEN, **settings: object) -> ServerProcess:
        """A server whose configuration file names the cloud. It is not started."""
        section = {**self.upstream.storage[self.backend], "prefix": self.prefix, **settings}
        storage = {"backend": self.backend, self.backend: section}
        server = ServerProcess(
            self.directory / name,
            settings={"storage": storage},
            environ=self.upstream.environ,
            prelude=prelude,
        )
        self.servers.append(server)
        return server

    def served(
        self, *options: str, name: str = "gateway", prelude: str = OFTEN, endpoint: str = ""
    ) -> ServerProcess:
        """A server with ``--files URL``, whose configuration file does not name the cloud."""
        variables = f"BLEEPSTORE_STORAGE_{self.backend.upper()}_"
        environ = {
            **self.upstream.environ,
            variables + self.endpoint_setting.upper(): endpoint or self.endpoint,
            variables + "TIMEOUT": "60",
        }
        server = ServerProcess(self.directory / name, environ=environ, prelude=prelude)
        server.arguments = [
            *("serve", str(server.data), "--config", str(server.configure())),
            *("--port", "0", "--workers", "1", "--files", self.url, *options),
        ]
        self.servers.append(server)
        return server


def refusal(server: ServerProcess) -> str:
    """The output of a start that must fail."""
    server.launch()
    wait_for(lambda: server.process.poll() is not None or server.log_lines("Press Ctrl-C"))
    assert server.process.poll() == 2, server.log_tail()
    return server.log_tail()


def printed_command(text: str, name: str) -> list[str]:
    """The arguments of the last such command in a message."""
    return shlex.split(re.findall(rf"`\S*bleepstore ({name} [^`]+)`", text)[-1])


def status_of(server: ServerProcess) -> dict:
    arguments = ("--endpoint", server.url, "--config", server.configure())
    return json.loads(run_command("status", "--json", *arguments, env=environment()).stdout)


def keys_of(server: ServerProcess, bucket: str = BUCKET) -> set[str]:
    return {entry["Key"] for entry in server.s3.list_objects_v2(Bucket=bucket).get("Contents", ())}


def status_code(call, **arguments) -> int:
    try:
        response = call(**arguments)
    except ClientError as error:
        response = error.response
    if "Body" in response:
        response["Body"].close()
    return response["ResponseMetadata"]["HTTPStatusCode"]
