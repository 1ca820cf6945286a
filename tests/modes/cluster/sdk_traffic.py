"""boto3 as anybody uses it, through a load balancer, while nodes come and go."""

from __future__ import annotations

import random
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from typing import Any

import boto3

from tests.modes.cluster.balancer import balanced
from tests.support.accounts import FIRST
from tests.support.cluster.cluster_nodes import Node, running

CLIENTS = 3


def connect(url: str) -> Any:
    """A client with no settings but the endpoint and its keys."""
    return boto3.client(
        "s3",
        endpoint_url=url,
        region_name="us-east-1",
        aws_access_key_id=FIRST.access_key,
        aws_secret_access_key=FIRST.secret_key,
    )


@contextmanager
def traffic(
    url: str, objects: dict[str, bytes] | None = None, *, large: int = 0
) -> Iterator[list[tuple[float, float]]]:
    """Clients write, read and delete until the block ends; yields when writes were sent and answered.

    With ``objects``, they keep two of three objects, and add them to it. ``large``: the size in bytes of
    every eighth object. Raises what a client saw.
    """
    writes = list[tuple[float, float]]()
    seen = list[Exception]()
    ending = threading.Event()

    def write(request: Callable[..., object], **arguments: object) -> None:
        sent = time.monotonic()
        request(**arguments)
        writes.append((sent, time.monotonic()))

    def client() -> None:
        s3 = connect(url)
        try:
            for number in count():
                if ending.is_set():
                    return
                place = {"Bucket": "bucket", "Key": f"{threading.get_ident()}-{number}"}
                body = place["Key"].encode() * (1 + number % 2 * 3000)  # every other one is a file
                if large and number % 8 == 1:
                    body = random.Random(place["Key"]).randbytes(large)
                write(s3.put_object, **place, Body=body)
                assert s3.get_object(**place)["Body"].read() == body
                if objects is not None and number % 3:
                    objects[place["Key"]] = body
                else:
                    write(s3.delete_object, **place)
        except Exception as error:
            seen.append(error)

    clients = [threading.Thread(target=client) for _ in range(CLIENTS)]
    for one in clients:
        one.start()
    try:
        yield writes
    finally:
        ending.set()
        for one in clients:
            one.join()
    if seen:
        raise seen[0]


@contextmanager
def balanced_cluster(folder: Path, **options: Any) -> Iterator[tuple[list[Node], str]]:
    """Three nodes that keep their ports, and the endpoint before them, with a bucket.

    ``options``: those of ``running``.
    """
    with running(folder, None, **options) as nodes:
        for node in nodes:
            node.next_port = node.port
        with balanced(folder / "nginx", [node.port for node in nodes]) as url:
            connect(url).create_bucket(Bucket="bucket")
            yield nodes, url
