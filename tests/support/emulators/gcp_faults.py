"""The backend for Google Cloud Storage in front of a stub that adds faults."""

from collections.abc import AsyncIterator, Callable
from dataclasses import replace as replace_in
from typing import Any

import pytest
from bleepstore.storage import (
    Blob,
    Target,
)
from bleepstore.testing.storage import MIB, STORE, random_bytes
from bleepstore_backend_gcp.backend import GcpBackend

from tests.support.emulators.gcp import BUCKET
from tests.support.emulators.gcp_stub import Stub
from tests.support.emulators.native_writes import staged

SMALL = b"a small body"
LARGE = random_bytes(2 * MIB + 1)
"""Three buffers."""
NAME = "some/where/bucket/key"
bodies = pytest.mark.parametrize("body", [SMALL, LARGE], ids=["small", "large"])


@pytest.fixture
async def storage(
    make: Callable[..., GcpBackend], monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[GcpBackend]:
    """A backend with short pauses and buffers of 1 MiB."""
    monkeypatch.setattr("bleepstore_backend_gcp.client.MIN_DELAY", 0.01)
    monkeypatch.setattr("bleepstore_backend_gcp.client.MAX_DELAY", 0.02)
    monkeypatch.setattr("bleepstore_backend_gcp.client.SLOW_SECONDS", 1)
    storage = make(timeout=60, deadline=60, threads=4, buffer_mib=1)
    await storage.start(STORE, fresh=True)
    yield storage
    await storage.stop()


def hurry(storage: GcpBackend, *, timeout: int = 60, deadline: int = 1) -> None:
    """Shorten the time for retries. All other calls may take long on a busy machine."""
    storage.section = replace_in(storage.section, timeout=timeout, deadline=deadline)


def target(**metadata: str) -> Target:
    headers = {"content-type": "text/plain", "cache-control": "no-cache"}
    return Target(bucket="bucket", key="key", headers=headers, metadata={"a": "b", **metadata})


async def stage(storage: GcpBackend, body: bytes = SMALL) -> Any:
    return await staged(storage, body, target())


async def put(storage: GcpBackend, body: bytes = SMALL, expect: str | None = None) -> Blob:
    blob: Blob = await (await stage(storage, body)).publish(expect=expect)
    return blob


def stored(stub: Stub) -> list[str]:
    """Names of all objects except the store marker."""
    return [name for name in stub.service.names(BUCKET) if not name.endswith(".bleepstore/store")]


def replace(stub: Stub, body: bytes = b"by another", name: str = NAME) -> None:
    """Write an object as another program would."""
    stub.service.store(BUCKET, name, body, {}, {})
