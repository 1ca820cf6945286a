"""A fault that pauses a node in mid-write. Its clients give up, and write again through another node."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import partial
from signal import SIGCONT, SIGSTOP

from tests.modes.cluster.faults import Scene
from tests.support.cluster.cluster_nodes import Node
from tests.support.waiting import wait_for
from tests.support.wire.s3_client import Answer, Lost, S3Client

BUCKET = "/abandoned"
CLIENTS = 16
PATIENCE = 1.0
"""Seconds after which a client gives up."""
AFTERMATH = 3.0
"""Seconds in which old writes would take effect once the node is ready again. Nothing signals their end."""
CLOUD_TIMEOUT = 120.0
"""Seconds for the newer write. In front of a cloud, the paused node holds the key for over a minute."""
STRONG = {"x-bleepstore-consistency": "strong"}
NEWER = b"newer"
SOURCE = f"{BUCKET}/source"
LARGE = b"older" * 20_000
REQUESTS = (
    ("PUT", b"older", {}),
    ("PUT", LARGE, {}),
    ("DELETE", b"", {}),
    ("PUT", b"", {"x-amz-copy-source": SOURCE}),
)


@contextmanager
def pause_in_mid_write(scene: Scene) -> Iterator[str]:
    """Pause a node, or one of its processes. No write that it has then may replace an acknowledged one."""
    node = scene.one()
    other = scene.chance.choice([one for one in scene.nodes if one is not node])
    everything = node.processes
    paused = scene.chance.choice((everything, everything, everything[:1], everything[1:] or everything))
    with abandoning(node, other, paused) as replaced:
        yield f"{node.name}, {len(paused)} of {len(everything)} processes"
    scene.load.traffic.faults += [f"an abandoned write on {node.name} replaced {key}" for key in replaced]


@contextmanager
def abandoning(node: Node, other: Node, processes: Sequence[int]) -> Iterator[list[str]]:
    """Pause ``processes`` of ``node`` during the block. Afterwards the list has the keys with old data."""
    keys = [f"{BUCKET}/{number}" for number in range(CLIENTS)]
    replaced: list[str] = []
    is_paused = threading.Event()
    writing: set[str] = set()
    _succeed(other, "PUT", BUCKET)
    _succeed(other, "PUT", SOURCE, LARGE)
    node.wait_until_ready()
    with ThreadPoolExecutor(CLIENTS) as pool:
        try:
            clients = [pool.submit(_write_until_pause, node, key, is_paused, writing) for key in keys]
            wait_for(lambda: len(writing) == CLIENTS, "writes of all clients")
            _signal(processes, SIGSTOP)
            is_paused.set()
            for client in clients:
                client.result()
            list(pool.map(partial(_succeed, other, "PUT", body=NEWER), keys))
            yield replaced
        finally:
            is_paused.set()
            _signal(processes, SIGCONT)

    _succeed(node, "PUT", f"{BUCKET}/last")
    time.sleep(AFTERMATH)
    replaced += [key for key in keys if _succeed(other, "GET", key, missing=True).body != NEWER]
    for key in (*keys, SOURCE, f"{BUCKET}/last"):
        _succeed(other, "DELETE", key)


def _write_until_pause(node: Node, key: str, is_paused: threading.Event, writing: set[str]) -> None:
    """Send one kind of request, with one version of HTTP. Both depend on the key."""
    number = int(key.rpartition("/")[2])
    method, body, headers = REQUESTS[number % len(REQUESTS)]
    node.enter()
    with S3Client(node.port, timeout=PATIENCE) as s3:
        if number >= CLIENTS // 2:
            s3.use_http_1_0()
        while not is_paused.is_set():
            with suppress(Lost, TimeoutError):
                s3.ask(method, key, body, headers)
            writing.add(key)


def _succeed(node: Node, method: str, target: str, body: bytes = b"", *, missing: bool = False) -> Answer:
    """Repeat a request until it succeeds. ``missing``: 404 is also an answer."""
    answers: list[Answer] = []

    def ask() -> bool:
        with suppress(Lost), S3Client(node.port) as s3:
            answers.append(s3.ask(method, target, body, STRONG))
            return answers[-1].status < 300 or (missing and answers[-1].status == 404)
        return False

    node.call(lambda: wait_for(ask, f"success of {method} {target}", CLOUD_TIMEOUT))
    return answers[-1]


def _signal(processes: Sequence[int], number: int) -> None:
    for pid in processes:
        with suppress(ProcessLookupError):
            os.kill(pid, number)
