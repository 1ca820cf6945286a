"""Creates large stores of BleepStore."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

import buckets
import clients
from bench import BUCKET
from keyspace import PREFIXED
from servers import BleepStore

TINY = 200
"""The size of the objects of ``fill_database``, in bytes."""


def fill_database(server: BleepStore, count: int, *, is_random: bool = False) -> None:
    """Create a store with ``count`` tiny objects that have the keys of ``PREFIXED``. It is left stopped."""
    server.start()
    buckets.make(server, BUCKET)
    buckets.fill(server, BUCKET, [PREFIXED.key(0, count)], body=os.urandom(TINY))
    server.stop()
    words = [str(server.database), BUCKET, PREFIXED.name, str(count)]
    if is_random:
        words.append("--random")
    subprocess.run([sys.executable, Path(__file__).with_name("fill_store.py"), *words], check=True)


def put_random_objects(server: BleepStore, keys: Iterable[str], size: int) -> None:
    """Upload objects that can be neither compressed nor deduplicated."""
    sign = server.presigner().request
    requests = [clients.Sent(sign("PUT", f"{BUCKET}/{key}"), os.urandom(size)) for key in keys]
    done = clients.run(server.url, requests, connections=32, seconds=600, once=True)
    if done.errors:
        raise RuntimeError(f"{server.name}: {done.errors} PUTs failed: {done.told}")
