"""An emulator of S3 in which all nodes of a cluster store their objects."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from tests.support.cluster.virtual_network import Network
from tests.support.emulators import aws
from tests.support.relay import Relay

EMULATOR = "bleepstore"
"""Only this emulator honours all preconditions, which the promises of a cluster need."""


@dataclass(frozen=True)
class SharedCloud:
    """A running emulator."""

    endpoint: aws.Endpoint

    @property
    def store(self) -> dict[str, Any]:
        """The arguments of ``running`` for nodes that use it."""
        section = aws.settings(self.endpoint, EMULATOR, bucket=aws.BUCKET, region="us-east-1")
        return {"storage": {"backend": "aws", "aws": section}, "environ": aws.KEYS}

    def objects(self, bucket: str) -> list[str]:
        """The first names of the objects that it has for a bucket of the cluster."""
        page = self.endpoint.client().list_objects_v2(Bucket=aws.BUCKET, Prefix=f"{bucket}/")
        return [entry["Key"] for entry in page.get("Contents", ())]


@contextmanager
def shared_cloud(directory: Path, network: Network | None) -> Iterator[SharedCloud]:
    """Each machine reaches it at the same port of its own loopback, so faults of links do not affect it."""
    with aws.UPSTREAMS[EMULATOR](directory) as endpoint, ExitStack() as relays:
        endpoint.client().create_bucket(Bucket=aws.BUCKET)
        port = urlsplit(endpoint.url).port
        assert port is not None
        for machine in network.machines if network else ():
            listening = machine.run(partial(socket.create_server, ("127.0.0.1", port)))
            relays.callback(Relay(port, listening).close)
        yield SharedCloud(endpoint)
